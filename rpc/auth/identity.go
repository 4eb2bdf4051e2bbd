package auth

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/internal/security/oidc"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// LoginWithIDToken returns a simple token for the user of an OIDC ID token, so that nodes verify it
// without the issuer. Signatures cannot be guessed, so the limits on failed passwords do not apply.
func (g *Guard) LoginWithIDToken(ctx context.Context, idToken string) (text string, expires time.Time, err error) {
	t, err := g.loginTable(ctx)
	if err != nil {
		return "", time.Time{}, err
	}
	name, err := g.cfg.Issuers.Verify(ctx, idToken, g.earliest())
	if err != nil {
		g.audit.did(ctx, t, "log in with an ID token", err)
		if !errors.Is(err, oidc.ErrUnavailable) {
			err = refused(logv1.Reason_REASON_LOGIN_FAILED, err.Error())
		}
		return "", time.Time{}, err
	}
	u := t.named(name)
	if u == nil {
		err = refused(logv1.Reason_REASON_LOGIN_FAILED,
			fmt.Sprintf("the ID token's subject has no user; add %.300q with `conclave user add --no-password`", name))
	}
	if g.audit.did(ctx, t, "log in with an ID token as "+name, err); err != nil {
		return "", time.Time{}, err
	}
	_, now := g.cfg.Time()
	issued := token{user: u.GetId(), credentials: u.GetCredentials(), expires: now.Add(g.cfg.TokenTTL), strict: true}
	return issued.sign(t.GetTokenKey()), issued.expires, nil
}

// TokenLifetime returns how long all nodes still accept a token. Tokens have whole seconds.
func (g *Guard) TokenLifetime(expires time.Time) time.Duration {
	_, now := g.cfg.Time()
	return max(expires.Truncate(time.Second).Sub(now), 0)
}

// WhileLoggedIn returns a context that is canceled with cause when the caller's login with an ID token
// expires. The caller must call done.
func (g *Guard) WhileLoggedIn(ctx context.Context, cause error) (_ context.Context, done func()) {
	c := callerOf(ctx)
	if c == nil || c.remaining == nil || !g.Enabled() {
		return ctx, func() {}
	}
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(c.remaining(), func() { cancel(cause) })
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// expired reports whether the caller has a strict token whose time has passed. c may be nil.
func (c *caller) expired() bool { return c != nil && c.remaining != nil && c.remaining() <= 0 }
