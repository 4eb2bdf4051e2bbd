package auth

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// basicAuth returns the name and the password of a header as curl -u and etcd's v2 clients send
// it.
func basicAuth(text string) (name, password string, ok bool) {
	return (&http.Request{Header: http.Header{"Authorization": {text}}}).BasicAuth()
}

// remembered has the passwords that were right a moment ago, as hashes: a client that sends its
// password with every request must not cost a slow comparison each time.
type remembered struct {
	mu    sync.Mutex
	until map[[sha256.Size]byte]time.Time
}

const (
	rememberFor = time.Minute
	mostOfThem  = 10_000
	// longestName is the most bytes in the name of a user.
	longestName = 256
)

func (r *remembered) knows(key [sha256.Size]byte, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return now.Before(r.until[key])
}

func (r *remembered) add(key [sha256.Size]byte, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.until == nil || len(r.until) >= mostOfThem {
		r.until = make(map[[sha256.Size]byte]time.Time)
	}
	r.until[key] = now.Add(rememberFor)
}

// basicLogin returns whose name and password a request has. It checks a rejected password again if a
// later table has another user or password by that name, because the first may have been outdated.
func (g *Guard) basicLogin(ctx context.Context, name, password string) func(*table) *user {
	var mu sync.Mutex
	var proved, tried *token
	return func(t *table) *user {
		mu.Lock()
		defer mu.Unlock()
		var named token
		if u := t.named(name); u != nil {
			named = token{user: u.GetId(), credentials: u.GetCredentials()}
		}
		if proved == nil && (tried == nil || tried.user != named.user || tried.credentials != named.credentials) {
			proved, tried = g.remember(ctx, t, name, password), &named
		}
		return proved.of(t)
	}
}

// remember returns what a token would say for a name and a password, nil if they are wrong.
func (g *Guard) remember(ctx context.Context, t *table, name, password string) *token {
	u := g.passwordUser(t, name)
	if u == nil {
		// This takes as long as for a user. Who guesses is remembered by name, and a header is long.
		_, _ = g.logins.try(ctx, t, name[:min(len(name), longestName)], nil, password)
		return nil
	}
	key := sha256.Sum256(fmt.Appendf(nil, "%d %d %s", u.GetId(), u.GetCredentials(), password))
	if !g.passwords.knows(key, time.Now()) {
		if right, err := g.logins.try(ctx, t, name, u, password); err != nil || !right {
			return nil
		}
		g.passwords.add(key, time.Now())
	}
	return &token{user: u.GetId(), credentials: u.GetCredentials()}
}
