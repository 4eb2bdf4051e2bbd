package rights

import (
	"strings"
	"sync"
	"testing"
)

// When a call that takes a right away returns, nothing is committed any more because of it,
// however many writes were on their way (promise A2).
func TestRevokedIsRevoked(t *testing.T) {
	t.Parallel()
	s := newGuarded(t)
	s.checkRevocations("writer", s.user("writer", `{"thing":"key","rights":["write"]}`))
}

// checkRevocations needs a user whose role has the same name, and may write keys.
func (s *site) checkRevocations(name, token string) {
	t, named := s.t, strings.NewReplacer("writer", name).Replace
	written, refused := 0, 0
	for round, change := range []struct{ take, with, give, back string }{
		{"AuthService/RevokeRole", `{"user":"writer","role":"writer"}`, "AuthService/GrantRole", `{"user":"writer","role":"writer"}`},
		{"AuthService/RevokePermission", `{"role":"writer","permission":{"thing":"key"}}`, "AuthService/GrantPermission", `{"role":"writer","permission":{"thing":"key","rights":["write"]}}`},
		{"AuthService/GrantPermission", `{"role":"writer","permission":{"thing":"key","rights":["read"]}}`, "AuthService/GrantPermission", `{"role":"writer","permission":{"thing":"key","rights":["write"]}}`},
		{"AuthService/RevokeRole", `{"user":"writer","role":"writer"}`, "AuthService/GrantRole", `{"user":"writer","role":"writer"}`},
		{"AuthService/RevokeTokens", `{"name":"writer"}`, "", ""},
	} {
		var writers sync.WaitGroup
		var mu sync.Mutex
		begun := make(chan struct{}, 1000)
		for range 8 {
			writers.Go(func() {
				for {
					a := s.connect(token, "conclave.v1.KVService/Put", `{"key":"k","value":{"text":"x"}}`)
					mu.Lock()
					if a.code != "" {
						refused++
						mu.Unlock()
						return
					}
					written++
					mu.Unlock()
					select {
					case begun <- struct{}{}:
					default:
					}
				}
			})
		}
		for range 20 {
			<-begun
		}
		s.must(change.take, named(change.with))
		last := s.must("KVService/Get", `{"key":"k"}`).body
		writers.Wait()
		if now := s.must("KVService/Get", `{"key":"k"}`).fields()["kv"]; s.json(now) != s.json((answer{body: last}).fields()["kv"]) {
			t.Errorf("round %d: after %s returned, the key changed from %s to %v", round, change.take, last, now)
		}
		if change.give != "" {
			s.must(change.give, named(change.back))
		}
	}
	if written < 100 || refused != 5*8 {
		t.Errorf("%d writes and %d refusals", written, refused)
	}
}
