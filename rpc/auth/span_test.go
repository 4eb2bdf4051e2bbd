package auth

import (
	"fmt"
	"math/rand/v2"
	"testing"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// names are all names that the random test knows, in order. Ranges begin and end at them.
var names = func() (all []string) {
	for _, a := range []string{"", "a", "b", "\xff"} {
		for _, b := range []string{"", "\x00", "a", "\xff"} {
			if a != "" || b == "" {
				all = append(all, a+b)
			}
		}
	}
	return all
}()

// witnesses are names in every gap that the names leave.
var witnesses = func() (all []string) {
	for _, name := range names {
		all = append(all, name, name+"\x00", name+"\x00\x00")
	}
	return all
}()

// grants reports whether a permission is for one name, without any of the package's code.
func grants(p *logv1.Permission, name string) bool {
	key, end := string(p.GetKey()), string(p.GetRangeEnd())
	switch end {
	case "":
		return name == key
	case "\x00":
		return name >= key
	}
	return name >= key && name < end
}

// Promise A1: what a user may do is the union of the permissions, and nothing else.
func TestPermissionsAgainstBruteForce(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	name := func() string { return names[random.IntN(len(names))] }
	span := func() (key, end []byte) {
		if random.IntN(3) == 0 {
			return []byte(name()), nil
		}
		if random.IntN(5) == 0 {
			return []byte(name()), []byte{0}
		}
		return []byte(name()), []byte(name())
	}
	allowed := 0
	for range 100_000 {
		record := &queryv1.Role{Name: "r"}
		for range random.IntN(6) {
			key, end := span()
			record.Permissions = append(record.Permissions, &logv1.Permission{
				NamespaceId: uint32(random.IntN(3)), Thing: logv1.Thing(random.IntN(3)), Key: key, RangeEnd: end,
				Right: []logv1.Right{1, 2, 3, 4}[random.IntN(4)],
			})
		}
		table := newTable(&queryv1.Rights{Enabled: true, Roles: []*queryv1.Role{record}, Users: []*queryv1.User{{Name: "u", Id: 1, Roles: []string{"r"}}}})

		namespace, thing, right := uint32(1+random.IntN(2)), logv1.Thing(1+random.IntN(2)), []logv1.Right{1, 2, 3, 4}[random.IntN(4)]
		key, end := span()
		if len(end) > 0 && end[0] != 0 && string(end) <= string(key) {
			continue // no names at all
		}
		want := true
		asked := &logv1.Permission{Key: key, RangeEnd: end}
		for _, one := range witnesses {
			if !grants(asked, one) {
				continue
			}
			for _, bit := range []logv1.Right{1, 2, 4} {
				has := right&bit == 0
				for _, p := range record.GetPermissions() {
					has = has || (p.GetNamespaceId() == 0 || p.GetNamespaceId() == namespace) && (p.GetThing() == 0 || p.GetThing() == thing) &&
						(p.GetRight()&bit != 0 || p.GetRight() == logv1.Right_RIGHT_ADMIN) && grants(p, one)
				}
				want = want && has
			}
		}
		got := table.named("u").may(namespace, entry.Need{Right: right, Thing: thing, Name: key, RangeEnd: end})
		if got != want {
			t.Fatalf("%v for %v of %v in %d at [%q, %q): got %v, want %v", record.GetPermissions(), right, thing, namespace, key, end, got, want)
		}
		if got {
			allowed++
		}
	}
	if allowed < 1000 {
		t.Errorf("only %d of the questions were allowed: they show little", allowed)
	}
}

func TestAdjacentPermissionsCoverARange(t *testing.T) {
	s := spans{spanOf([]byte("b"), []byte("c")), spanOf([]byte("a"), []byte("b")), spanOf([]byte("x"), []byte{0})}.merge()
	for _, test := range []struct {
		key, end string
		want     bool
	}{{"a", "c", true}, {"a", "c\x00", false}, {"b", "", true}, {"c", "", false}, {"x", "\x00", true}, {"w", "\x00", false}, {"a", "y", false}} {
		if got := s.cover([]byte(test.key), []byte(test.end)); got != test.want {
			t.Errorf("[%q, %q): %v", test.key, test.end, got)
		}
	}
}

func BenchmarkMay(b *testing.B) {
	role := &queryv1.Role{Name: "r"}
	for i := range 1000 {
		key := fmt.Sprintf("k%04d/", i)
		role.Permissions = append(role.Permissions, &logv1.Permission{Thing: logv1.Thing_THING_KEY, Key: []byte(key), RangeEnd: entry.PrefixEnd([]byte(key)), Right: logv1.Right_RIGHT_READ_WRITE})
	}
	u := newTable(&queryv1.Rights{Roles: []*queryv1.Role{role}, Users: []*queryv1.User{{Name: "u", Roles: []string{"r"}}}}).named("u")
	need := entry.Need{Right: logv1.Right_RIGHT_WRITE, Thing: logv1.Thing_THING_KEY, Name: []byte("k0500/a")}
	b.ReportAllocs()
	for b.Loop() {
		if !u.may(1, need) {
			b.Fatal("denied")
		}
	}
}
