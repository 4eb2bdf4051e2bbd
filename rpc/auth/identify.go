package auth

import (
	"context"
	"crypto/tls"
	"net/http"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/security/secure"
)

// auditHeader has any command of a request audited, also one that only needs write permission.
const auditHeader = "Conclave-Audit"

// Identify wraps a handler so that the requests' contexts say who they come from: by a token,
// by name and password, or else by the client certificate of their connection.
func (g *Guard) Identify(next http.Handler) http.Handler {
	if g == nil {
		return next // there are no users
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		token := r.Header.Get("Token") // etcd's clients
		if token == "" {
			token = r.Header.Get("Authorization")
		}
		ctx := g.Caller(r.Context(), token, r.TLS, r.RemoteAddr)
		callerOf(ctx).audited = r.Header.Get(auditHeader) != ""
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// Caller returns a context that says who a call comes from. The token may have the word
// "Bearer" before it, and connection may be nil. Nothing is read or compared until somebody
// asks: pages that are open to everybody must answer without a majority, too.
func (g *Guard) Caller(ctx context.Context, text string, connection *tls.ConnectionState, from string) context.Context {
	c := &caller{from: from}
	if word, rest, found := strings.Cut(text, " "); found && strings.EqualFold(word, "bearer") {
		text = strings.TrimSpace(rest)
	}
	name, password, basic := basicAuth(text)
	switch {
	case basic:
		c.login, c.basic = g.basicLogin(with(ctx, &caller{from: from}), name, password), true
	case g.cfg.JWTs.is(text):
		c.login = g.recent.shown(text, g.earliest(), g.table.Load().GetTokenKey(), g.cfg.JWTs.shown)
	case text != "":
		c.login = g.recent.shown(text, g.earliest(), g.table.Load().GetTokenKey(), shown)
		if claimed, _ := decode(text); claimed.strict { // login verifies the claim
			c.remaining = func() time.Duration { return claimed.expires.Sub(g.earliest()) }
		}
	default:
		c.cert = g.certificate(secure.ClientCertificate(connection))
	}
	return with(ctx, c)
}

// earliest returns the time by which tokens are checked.
func (g *Guard) earliest() time.Time {
	now, _ := g.cfg.Time()
	return now
}
