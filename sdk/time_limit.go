package conclave

import (
	"cmp"
	"context"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// TimeLimitOption is an option of Mutex, Campaign, Lead and Run.
type TimeLimitOption interface {
	MutexOption
	CampaignOption
}

// WithTimeLimit makes the service break a hold or term d after its grant or its last Extend, so that a holder that hangs
// is replaced. Its guards then fail, and its context ends with ErrTimeLimit. The next holder waits for its release, or
// for one TTL. Default: no limit; at least 100 ms. It fails with ErrNotUpgraded until an upgrade from 0.7.0 is finalized.
func WithTimeLimit(d time.Duration) TimeLimitOption { return timeLimitOption(d) }

type timeLimitOption time.Duration

func (d timeLimitOption) applyMutex(m *Mutex)         { m.timeLimit = time.Duration(d) }
func (d timeLimitOption) applyCampaign(cfg *campaign) { cfg.timeLimit = time.Duration(d) }
func (timeLimitOption) runOption()                    {}

// checkTimeLimit returns an error if a grant lacks the time limit of its request. A node of 0.7.0 drops that field.
func checkTimeLimit(asked, granted *durationpb.Duration) error {
	if asked != nil && granted == nil {
		return &Error{Reason: fault.NotUpgraded, Message: "a node does not know time limits; " + grant.NeedsUpgrade}
	}
	return nil
}

// Extend restarts the time limit, if there is one. If the hold or term was lost, it returns that loss.
func (t *tenure) Extend(ctx context.Context) error {
	key := t.grant.CurrentKey()
	return withOp(extendTenures(ctx, t), "extend %s %q", key.KindName(), key.Name)
}

// Extend restarts the time limits of all holds in one commit. See Hold.Extend.
func (h Holds) Extend(ctx context.Context) error {
	if len(h) == 0 {
		return nil
	}
	return withOp(extendTenures(ctx, each(h, func(hold *Hold) *tenure { return &hold.tenure })...), "extend mutex %q", h[0].Name())
}

func extendTenures(ctx context.Context, all ...*tenure) error {
	ended := func() error { return cmp.Or(each(all, func(t *tenure) error { return t.grant.Err() })...) }
	if err := ended(); err != nil {
		return err
	}
	s := all[0].session
	ctx, stop := call.Joined(ctx, s.lease.Ctx)
	defer stop()
	open := each(all, func(t *tenure) grant.OpenGrant { return grant.OpenGrant{Grant: t.grant, Key: t.grant.CurrentKey()} })
	err := s.client.extend(ctx, each(open, func(g grant.OpenGrant) grant.Key { return g.Key })...)
	if fault.IsLoss(err) {
		_ = s.lease.Confirm(ctx, open) // it finds the cause; otherwise the next renewal does
	}
	return cmp.Or(ended(), err)
}

// ExtendHolds restarts the time limits of up to 16 holds, for a caller that has no Hold value. It fails with
// ErrStaleToken or ErrNotHeld unless all are current.
func (c *Client) ExtendHolds(ctx context.Context, holds ...HoldRef) error {
	return withOp(c.extend(ctx, each(holds, func(h HoldRef) grant.Key {
		return grant.Key{Kind: conclavev1.Lost_KIND_MUTEX, Name: h.Name, Token: int64(h.Token), Slot: uint32(narrow(h.Slot))}
	})...), "extend holds")
}

// Extend restarts the time limit of a term, for a caller that has no Term value. It fails with ErrStaleToken or
// ErrNoLeader if the term is not the current one.
func (e *Election) Extend(ctx context.Context, term Token) error {
	return withOp(e.client.extend(ctx, grant.Key{Kind: conclavev1.Lost_KIND_ELECTION, Name: e.name, Token: int64(term)}), "extend election %q", e.name)
}

func (c *Client) extend(ctx context.Context, keys ...grant.Key) error {
	req := &conclavev1.ExtendTimeLimitRequest{Namespace: c.namespaceAddress(), Grants: each(keys, grant.Key.Proto)}
	_, err := call.Mutate(ctx, c.calls, procedures.ExtendTimeLimit, req, &req.RequestId)
	return err
}
