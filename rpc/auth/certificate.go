package auth

import (
	"context"
	"crypto/x509"
	"fmt"
	"sync"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/security/secure"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// certificate is the verified certificate of a caller's connection.
type certificate struct {
	*x509.Certificate
	// unused is Config.IgnoreCertificates.
	unused bool
	isPeer func() bool
}

func (g *Guard) certificate(cert *x509.Certificate) *certificate {
	if cert == nil {
		return nil
	}
	return &certificate{cert, g.cfg.IgnoreCertificates, sync.OnceValue(func() bool {
		return secure.IsNode(cert) || g.cfg.IsPeer != nil && g.cfg.IsPeer(cert)
	})}
}

// ignored returns why the common name does not identify a user, "" if it does. etcdRules is set
// unless an earlier release enabled authentication; its rule stays, so that an upgrade neither
// grants nor removes access.
//
// Without --client-cert-auth, etcd has no users by certificate, but the earlier releases accept
// client-only ones. So those are ignored only if the users came from etcd.
func (c *certificate) ignored(etcdRules, fromEtcd bool) string {
	switch {
	case c.Subject.CommonName == "":
		return "it has no common name"
	case !etcdRules && (secure.IsNode(c.Certificate) || secure.NamesServerUse(c.Certificate)):
		return "it is also valid for servers, which is not accepted because an earlier release enabled authentication; " +
			"use a client-only certificate (`conclave cert client`), or disable and enable authentication"
	case !etcdRules:
		return ""
	case c.unused && (fromEtcd || secure.NamesServerUse(c.Certificate)):
		return "the node runs without --client-cert-auth; set that flag, or log in with a password"
	case c.isPeer():
		return "it is the certificate of a peer; use a separate one (`conclave cert client`), or log in with a password"
	}
	return ""
}

// holder returns the user that a certificate identifies, or why there is none.
func (t *table) holder(c *certificate, etcdRules bool) (*user, *logv1.Refusal) {
	name := c.Subject.CommonName
	detail := fmt.Sprintf("authentication is enabled, and the certificate's common name %q is not a user", name)
	if why := c.ignored(etcdRules, t.GetFromEtcd()); why != "" {
		detail = fmt.Sprintf("the client certificate %q does not identify a user: %s", name, why)
	} else if u := t.named(name); u != nil {
		return u, nil
	}
	return nil, &logv1.Refusal{Reason: logv1.Reason_REASON_NOT_LOGGED_IN, Detail: detail}
}

// refused records a rejected call. It also logs why a certificate was not enough, because etcd's
// error for that has a fixed text.
func (g *Guard) refused(ctx context.Context, t *table, refusal *logv1.Refusal) {
	g.audit.refused(ctx, t, refusal)
	if c := callerOf(ctx); c != nil && c.cert != nil && refusal.GetReason() == logv1.Reason_REASON_NOT_LOGGED_IN {
		g.unidentified.Warn().Str("from", c.from).Msg("a request was rejected: " + refusal.GetDetail())
	}
}

// checkLockout checks whether the caller keeps access once authentication is enabled. It returns
// an error if the caller's certificate names root but would be ignored, and root has no password.
// In the other doubtful cases it returns a warning: somebody else may hold root's certificate.
func (g *Guard) checkLockout(ctx context.Context, t *table) (warning string, err error) {
	c, admin := callerOf(ctx), t.named(root)
	if t.GetEnabled() || admin == nil || c == nil {
		return "", nil
	}
	const noPassword = "root has no password, so only a client certificate with the common name root gives full access; " +
		"without one, run `conclave auth reset-root --data-dir DIR` on a node"
	if c.cert == nil {
		if admin.hash() == nil {
			warning = "the caller that enabled authentication is locked out: " + noPassword
		}
		return warning, nil
	}
	u, refusal := t.holder(c.cert, true)
	switch {
	case refusal == nil && (u == admin || u.root || admin.hash() != nil):
		return "", nil
	case refusal == nil:
		return fmt.Sprintf("the caller that enabled authentication, user %q, does not have the role root: %s", u.GetName(), noPassword), nil
	case admin.hash() != nil:
		return "the caller that enabled authentication is locked out unless it uses a password: " + refusal.GetDetail(), nil
	case c.cert.Subject.CommonName != root:
		return "the caller that enabled authentication is locked out: " + refusal.GetDetail() + "; " + noPassword, nil
	}
	return "", &api.RefusedError{Refusal: &logv1.Refusal{
		Reason: logv1.Reason_REASON_INVALID_ARGUMENT,
		Detail: "enabling authentication would lock you out, because root has no password (`user passwd root` sets one) and " + refusal.GetDetail(),
	}}
}
