package apply

import (
	"slices"
	"strings"
	"testing"
)

func TestRightsAreRemovedLast(t *testing.T) {
	may := func(right string) []permission {
		return []permission{{Namespace: "*", Resource: "key", Rights: []string{right}}}
	}
	live := &state{manifest: manifest{Roles: map[name][]permission{"a": may("write")}, Users: map[name]user{"u": {Roles: []name{"a"}}}}}
	want := &manifest{Roles: map[name][]permission{"a": may("read"), "b": may("write")}, Users: map[name]user{"u": {Roles: []name{"a", "b"}}}}
	var got []string
	for _, c := range plan(want, live) {
		got = append(got, string(c.Name)+strings.TrimSuffix(c.New[strings.Index(c.New, "["):], "}"))
	}
	if !slices.Equal(got, []string{"a[read, write]", "b[write]", "u[a, b]", "a[read]"}) {
		t.Errorf("the order of the changes is %q", got)
	}
}

func TestAccessIsRemovedBeforeAQuotaCanReject(t *testing.T) {
	live := &state{manifest: manifest{Namespaces: map[name]namespace{"a": {}}, Users: map[name]user{"u": {}}}}
	want := &manifest{Prune: []kind{"users"}, Namespaces: map[name]namespace{"a": {Queues: map[name]policy{"q": {MaxRunning: 1}}}}}
	if changes := plan(want, live); len(changes) != 2 || changes[0].Kind != "user" {
		t.Errorf("the changes are %v", changes)
	}
}
