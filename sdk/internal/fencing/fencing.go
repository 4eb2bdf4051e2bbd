// Package fencing gives the SDK's subpackages the details of a hold or term that the SDK does not
// export.
package fencing

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/api/sessions"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// Grant is a snapshot of a hold or term.
type Grant struct {
	// Kind is "mutex", "election", "partition" or "group".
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
	// Group is set for a partition. Its token is the same for all members.
	Group *Grant
}

// Source is embedded in a hold or term, and adds nothing to its API.
type Source struct {
	grant *grant.Grant
	// shared reports whether others may have the token now. It is nil if they never may.
	shared *atomic.Bool
	// The rest is set for a partition, whose grant is the membership.
	member *Membership
	number int
	token  int64
}

// Membership is what the partitions of one call share.
type Membership struct {
	Life       context.Context
	Namespace  string
	Generation int64
}

// NewPartition returns the Source of a partition.
func NewPartition(of *grant.Grant, member *Membership, number int, token int64) Source {
	return Source{grant: of, member: member, number: number, token: token}
}

// NewSource returns the Source of a grant. shared is nil for a grant that is always exclusive.
func NewSource(of *grant.Grant, shared *atomic.Bool) Source { return Source{grant: of, shared: shared} }

func (s Source) source() Source { return s }

// Of describes a hold, a term or a partition that its member runs, and returns false for any other value.
func Of(holder any) (Grant, bool) {
	fenced, ok := holder.(interface{ source() Source })
	if !ok || fenced.source().grant == nil {
		return Grant{}, false
	}
	s := fenced.source()
	key, session := s.grant.CurrentKey(), s.grant.Session()
	found := Grant{
		Kind:      key.KindName(),
		Name:      key.Name,
		Token:     key.Token,
		TTL:       session.TTL,
		Exclusive: s.shared == nil || !s.shared.Load(),
		Temporary: sessions.IsTemporary(session.Deadline.Now().Cluster),
		Verify:    s.verify,
		Warnings:  session.Client().Warnings,
	}
	if s.member != nil {
		group := found
		group.Kind, group.Token = "group", s.member.Generation
		found.Kind, found.Name, found.Token, found.Group = "partition", fmt.Sprint(key.Name, "/", s.number), s.token, &group
	}
	return found, true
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
