package rights

import (
	"context"
	"strings"
	"testing"
)

// A node that has just started does not know the users yet. It must not take that for a
// cluster without any.
func TestRestart(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	s.must("KVService/Put", `{"key":"k","value":{"text":"secret"}}`)
	token := s.user("reader", `{"thing":"key","name":"k","rights":["read"]}`)
	peers := strings.TrimPrefix(s.settings.InitialAdvertisePeerURLs, "http://")
	for range 3 {
		if err := s.node.Stop(context.Background()); err != nil {
			t.Fatal(err)
		}
		s.start(listen(t, peers))
		s.expect("", "KVService/Get", `{"key":"k","serializable":true}`, "unauthenticated")
		s.expect("", "KVService/Put", `{"key":"k"}`, "unauthenticated")
		s.expect("", "WatchService/Watch", `{"span":{"key":"k"},"startRevision":"1"}`, "unauthenticated")
		s.expect("", "ClusterService/ListMembers", `{}`, "unauthenticated")
		s.expect("", "AuthService/ListUsers", `{}`, "unauthenticated")
		s.expect("", "NamespaceService/ListNamespaces", `{}`, "unauthenticated")
		s.expect(token, "KVService/Get", `{"key":"k"}`, "secret")
		s.expect(token, "KVService/Put", `{"key":"k"}`, "permission_denied")
	}
}
