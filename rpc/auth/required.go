package auth

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// enableRetry is the pause after a failure to enable authentication.
const enableRetry = 500 * time.Millisecond

// closed reports whether the table permits clients nothing, because authentication is required but
// not enabled yet.
func (t *table) closed() bool { return t.required && !t.GetEnabled() }

// firstLogin returns the end of a rejection that says how to get a password, if the only user is a root without one.
func (t *table) firstLogin() string {
	if u := t.named(root); u == nil || len(u.GetPasswordHash()) > 0 || t.users.Len() > 1 {
		return ""
	}
	return "; root has no password yet, so set one on a node's host with `conclave auth reset-root --data-dir DIR`"
}

// notEnabledYet is a rejection that clients retry.
func notEnabledYet() *logv1.Refusal {
	return &logv1.Refusal{Reason: logv1.Reason_REASON_STALE_RIGHTS, Detail: "this node serves no data until it has enabled authentication (--auth-required)"}
}

// allowClosed is allow for a closed table.
func (t *table) allowClosed(ctx context.Context) (*user, *logv1.Refusal) {
	switch c := callerOf(ctx); {
	case c != nil && c.node:
		return theNode, nil
	case c == nil || c.login == nil && c.cert == nil:
		return nil, t.notLoggedIn()
	}
	return nil, notEnabledYet()
}

// AwaitRequired enables authentication if Config.Required is set. It returns false if ctx is done first.
func (g *Guard) AwaitRequired(ctx context.Context) bool {
	for g.cfg.Required && g.table.Load().closed() {
		if err := g.enableRequired(Node(ctx)); err != nil {
			if ctx.Err() == nil {
				g.log.Warn().Err(err).Msg("cannot enable authentication for --auth-required yet; retrying")
			}
			if !pause.For(ctx, enableRetry) {
				return false
			}
		}
	}
	return true
}

// AwaitEnabled returns whether authentication is enabled, once a quorum has confirmed that, and a channel
// that is closed when users or roles have changed since. It fails only if ctx is done.
func (g *Guard) AwaitEnabled(ctx context.Context) (enabled bool, changed <-chan struct{}, err error) {
	for {
		if t, err := g.latest(ctx); err == nil {
			return t.GetEnabled(), t.replaced, nil
		}
		if !pause.For(ctx, enableRetry) {
			return false, nil, ctx.Err()
		}
	}
}

// KeepRequired repeats AwaitRequired until ctx is done, because a node without the setting can disable
// authentication.
func (g *Guard) KeepRequired(ctx context.Context) {
	for t := g.table.Load(); g.cfg.Required && g.AwaitRequired(ctx); t = g.table.Load() {
		select {
		case <-t.replaced:
		case <-ctx.Done():
			return
		}
	}
}

// enableRequired is safe to run on several nodes at once.
func (g *Guard) enableRequired(ctx context.Context) error {
	t, err := g.latest(ctx)
	if err != nil || t.GetEnabled() {
		return err
	}
	if t.named(root) == nil {
		err := g.Change(ctx, "add user root for --auth-required", &logv1.Command{Body: &logv1.Command_AddUser{AddUser: &logv1.AddUser{Name: root}}})
		if err != nil && !refusedFor(err, logv1.Reason_REASON_USER_EXISTS) {
			return err
		}
	}
	err = g.Change(ctx, "enable authentication for --auth-required", &logv1.Command{Body: &logv1.Command_EnableAuth{
		EnableAuth: &logv1.EnableAuth{TokenKey: newTokenKey(), GrantRoot: true},
	}})
	if err == nil {
		g.log.Info().Msg("enabled authentication; to act as root, use a client certificate with that name, or set a password with `conclave auth reset-root`")
	}
	return err
}
