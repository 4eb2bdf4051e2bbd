package removals

import (
	"strconv"
	"strings"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

func TestExpired(t *testing.T) {
	var h History
	remove := func(namespace uint32, service, id, address string, expiredMs int64) {
		change := &queryv1.InstanceEvent{Instance: &logv1.Instance{Service: service, Id: id, Address: address}, Removed: true, ExpiredMs: expiredMs}
		h.Record([]*queryv1.Event{{NamespaceId: namespace, Body: &queryv1.Event_Instance{Instance: change}}})
	}
	want := func(ids string) {
		t.Helper()
		var got []string
		for _, i := range h.Expired(1, "web", 10) {
			got = append(got, i.GetId())
		}
		if strings.Join(got, " ") != ids {
			t.Errorf("got %q, want %q", got, ids)
		}
	}
	remove(1, "web", "old", "old:1", 9)
	for _, id := range []string{"a", "b", "c"} {
		remove(1, "web", id, id+":1", 10)
	}
	remove(2, "web", "a", "a:1", 11)
	remove(1, "mail", "a", "a:1", 0)
	want("c b a")

	remove(1, "web", "b", "elsewhere:1", 0)
	remove(1, "web", "successor", "c:1", 0)
	want("a")

	for n := range kept {
		remove(1, "mail", strconv.Itoa(n), "", 12)
	}
	remove(1, "web", "d", "d:1", 13)
	want("d")
	h.Reset()
	want("")
}
