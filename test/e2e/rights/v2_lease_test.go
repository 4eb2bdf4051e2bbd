package rights

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

const readWriteKeys = `{"thing":"key","rights":["read","write"]}`

type v2Node struct {
	TTL, ModifiedIndex int64
	Nodes              []v2Node
}

type v2Event struct {
	Action         string
	Node, PrevNode v2Node
}

// v2Keys makes a v2 request that must succeed.
func (s *site) v2Keys(token, method, path, form string) (e v2Event) {
	s.t.Helper()
	status, body := s.v2(token, method, "/v2/keys"+path, form)
	if status/100 != 2 {
		s.t.Fatalf("%s %s %s: %d %s", method, path, form, status, body)
	}
	testkit.Must(s.t, json.Unmarshal([]byte(body), &e))
	return e
}

// A user cannot inspect another user's lease, but can use the keys on it.
func TestV2TTLOfAnotherUser(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	alice, bob := s.user("alice", readWriteKeys), s.user("bob", readWriteKeys)
	wantTTL := func(what string, n v2Node, want int64) {
		t.Helper()
		if n.ModifiedIndex == 0 || n.TTL > want || n.TTL < want*9/10 {
			t.Errorf("%s: %+v, want a TTL of %d", what, n, want)
		}
	}
	watch := func(path string, from v2Event, action string) v2Event {
		t.Helper()
		e := s.v2Keys(bob, "GET", fmt.Sprintf("%s?wait=true&waitIndex=%d", path, from.Node.ModifiedIndex), "")
		if e.Action != action {
			t.Errorf("watch of %s: %+v, want %s", path, e, action)
		}
		return e
	}

	created := s.v2Keys(alice, "PUT", "/a", "value=1&ttl=10000&prevExist=false")
	wantTTL("get", s.v2Keys(bob, "GET", "/a", "").Node, 10000)
	wantTTL("list", s.v2Keys(bob, "GET", "/", "").Node.Nodes[0], 10000)
	wantTTL("watch", watch("/a", created, "create").Node, 10000)
	wantTTL("put", s.v2Keys(bob, "PUT", "/a", "value=2").PrevNode, 10000)
	s.v2Keys(alice, "PUT", "/a", "value=1&ttl=10000")
	deleted := s.v2Keys(bob, "DELETE", "/a", "")
	wantTTL("delete", deleted.PrevNode, 10000)
	wantTTL("watch of the delete", watch("/a", deleted, "delete").PrevNode, 10000)

	created = s.v2Keys(alice, "PUT", "/d", "dir=true&ttl=20000&prevExist=false")
	wantTTL("watch of the directory", watch("/d", created, "create").Node, 20000)
	wantTTL("no TTL", s.v2Keys(bob, "PUT", "/d/plain", "value=1").Node, 0)
	wantTTL("longer TTL", s.v2Keys(bob, "PUT", "/d/long", "value=1&ttl=40000").Node, 0)
	wantTTL("shorter TTL", s.v2Keys(bob, "PUT", "/d/short", "value=1&ttl=10000").Node, 10000)
	wantTTL("subdirectory", s.v2Keys(bob, "PUT", "/d/sub", "dir=true").Node, 0)
	wantTTL("directory", s.v2Keys(bob, "GET", "/d?recursive=true", "").Node, 20000)
	s.v2Keys(alice, "PUT", "/d/hers", "value=1&ttl=10000")
	wantTTL("update", s.v2Keys(bob, "PUT", "/d", "dir=true&prevExist=true&ttl=5000").PrevNode, 20000)
	wantTTL("moved to the directory's lease", s.v2Keys(alice, "GET", "/d/hers", "").Node, 0)
	wantTTL("recursive delete", s.v2Keys(alice, "DELETE", "/d?recursive=true", "").PrevNode, 5000)

	// The end time is unknown if the ID has none, or if the lease has outlived it.
	for _, id := range []int64{7, 0x6e2<<51 | 5<<9} {
		for _, call := range [][2]string{
			{"Lease/LeaseGrant", `{"ID":"%d","TTL":"10000"}`},
			{"KV/Put", `{"key":"L3Yv","lease":"%d"}`}, // the marker /v/
		} {
			if a := s.grpc(alice, "etcdserverpb."+call[0], fmt.Sprintf(call[1], id)); a.code != "" {
				t.Fatalf("%s: %+v", call[0], a)
			}
		}
		wantTTL("unknown end", s.v2Keys(bob, "GET", "/v", "").Node, 0)
		if status, body := s.v2(bob, "PUT", "/v2/keys/v/a", "value=1&ttl=100"); status != http.StatusUnauthorized {
			t.Errorf("a TTL below lease %d: %d %s", id, status, body)
		}
		s.v2Keys(bob, "PUT", "/v/a", "value=1&prevExist=false")
		s.v2Keys(bob, "DELETE", "/v/a", "")
	}
}
