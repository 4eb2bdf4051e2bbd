package auth

import (
	"context"
	"sync/atomic"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// caller says who a call comes from. Without one in its context, a call comes from nobody.
type caller struct {
	// cert is the client certificate of a call without a token or password.
	cert *certificate
	// login, if set, returns whose token or password it is; nil if it is nobody's, or has ended.
	login func(*table) *user
	// remaining, if set, returns the time until the caller's strict token expires.
	remaining func() time.Duration
	// basic is set if login checks a name and a password.
	basic bool
	// node is set for the node itself.
	node bool
	// from is the address that the call comes from.
	from string
	// audited is set if the caller asks that all its commands be audited.
	audited bool
	// mapping is 1 more than the user's etcd namespace ID when the call's namespace was chosen, and
	// 0 before that.
	mapping atomic.Uint64
}

type callerKey struct{}

func with(ctx context.Context, c *caller) context.Context {
	return context.WithValue(ctx, callerKey{}, c)
}

// Node returns a context for what a node asks for itself, such as whether it is healthy. If
// EtcdNamespace has chosen the namespace of ctx, that choice stays.
func Node(ctx context.Context) context.Context {
	node := &caller{node: true}
	if c := callerOf(ctx); c != nil {
		node.mapping.Store(c.mapping.Load())
	}
	return with(ctx, node)
}

func callerOf(ctx context.Context) *caller {
	c, _ := ctx.Value(callerKey{}).(*caller)
	return c
}

// hasCredentials reports whether a later table could accept the caller, which may be nil.
func (c *caller) hasCredentials() bool {
	return c != nil && !c.expired() && (c.login != nil || c.cert != nil)
}

// who returns the user that a call comes from, or why it comes from none.
func (t *table) who(ctx context.Context) (*user, *logv1.Refusal) {
	c := callerOf(ctx)
	switch {
	case c == nil:
		return nil, t.notLoggedIn()
	case c.node:
		return theNode, nil
	case c.expired():
		return nil, invalidToken()
	case c.login != nil:
		if u := c.login(t); u != nil {
			return u, nil
		}
		if c.basic {
			return nil, &logv1.Refusal{Reason: logv1.Reason_REASON_INVALID_TOKEN, Detail: "wrong user name or password" + t.firstLogin()}
		}
		return nil, invalidToken()
	case c.cert != nil:
		return t.holder(c.cert, t.GetEtcdCertificates())
	}
	return nil, t.notLoggedIn()
}

// theNode acts on its own behalf.
var theNode = &user{root: true}

func (t *table) notLoggedIn() *logv1.Refusal {
	return &logv1.Refusal{
		Reason: logv1.Reason_REASON_NOT_LOGGED_IN,
		Detail: "authentication is enabled, and the request has no credentials" + t.firstLogin(),
	}
}

func invalidToken() *logv1.Refusal {
	return &logv1.Refusal{Reason: logv1.Reason_REASON_INVALID_TOKEN, Detail: "the token has expired or was revoked; log in again"}
}

type waitingKey struct{}

// Waiting returns a context in which to wait for what a command asked for. Whatever is
// answered there needs the rights of the command, too: they may go while it waits.
func Waiting(ctx context.Context, cmd *logv1.Command) context.Context {
	return context.WithValue(ctx, waitingKey{}, cmd)
}

// waited calls found for the rights of the command for whose outcome a context waits.
func waited(ctx context.Context, found func(entry.Need)) {
	cmd, _ := ctx.Value(waitingKey{}).(*logv1.Command)
	if cmd == nil {
		return
	}
	eachNeed(cmd, found)
}

// eachNeed calls found for the rights that a command needs.
func eachNeed(cmd *logv1.Command, found func(entry.Need)) {
	encoded, err := cmd.MarshalVT()
	if err != nil {
		found(entry.Need{Right: logv1.Right_RIGHT_NOBODY})
		return
	}
	entry.Needs(encoded, found)
}
