// Package fencing gives the SDK's subpackages the details of a hold or term that the SDK does not
// export.
package fencing

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/sessions"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// Grant is a snapshot of a hold or term.
type Grant struct {
	// Kind is "mutex" or "election".
	Kind  string
	Name  string
	Token int64
	// TTL is that of the session.
	TTL time.Duration
	// Exclusive is false for a shared hold or a semaphore's slot, whose token others may have too.
	Exclusive bool
	// Temporary is true for a grant of a server of package conclavetest.
	Temporary bool
	// Verify checks the grant with a linearizable read. It returns nil only if the grant was
	// current after the call began.
	Verify   func(context.Context) error
	Warnings *slog.Logger
}

// Source is embedded in a hold or term, and adds nothing to its API.
type Source struct {
	grant *grant.Grant
	// shared reports whether others may have the token now. It is nil if they never may.
	shared *atomic.Bool
}

// NewSource returns the Source of a grant. shared is nil for a grant that is always exclusive.
func NewSource(of *grant.Grant, shared *atomic.Bool) Source { return Source{of, shared} }

func (s Source) source() Source { return s }

// Of describes a *conclave.Hold or a *conclave.Term, and returns false for any other value.
func Of(holder any) (Grant, bool) {
	fenced, ok := holder.(interface{ source() Source })
	if !ok {
		return Grant{}, false
	}
	s := fenced.source()
	key, session := s.grant.CurrentKey(), s.grant.Session()
	return Grant{
		Kind:      key.KindName(),
		Name:      key.Name,
		Token:     key.Token,
		TTL:       session.TTL,
		Exclusive: s.shared == nil || !s.shared.Load(),
		Temporary: sessions.IsTemporary(session.Deadline.Now().Cluster),
		Verify:    s.verify,
		Warnings:  session.Client().Warnings,
	}, true
}

// verify checks the grant with the service, and ends it if it is lost.
func (s Source) verify(ctx context.Context) error {
	ctx, stop := s.grant.DeriveContext(ctx)
	defer stop()
	err := s.grant.Session().Confirm(ctx, []grant.OpenGrant{{Grant: s.grant, Key: s.grant.CurrentKey()}})
	if lost := s.grant.Err(); lost != nil {
		return lost
	}
	return err
}
