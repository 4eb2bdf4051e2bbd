package conclave

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// maxFormerSessions is the service's limit on the sessions from which one request takes an instance over.
const maxFormerSessions = 64

// lapsed has the leases of sessions that ended here although the service may
// still keep them, for example after an outage. Nothing in this process uses what
// they own, so it may be replaced.
type lapsed struct {
	mu    sync.Mutex // protects cards
	cards map[LeaseID]*conclavev1.Card
}

func (l *lapsed) add(id LeaseID, card *conclavev1.Card) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cards == nil {
		l.cards = make(map[LeaseID]*conclavev1.Card)
	}
	l.cards[id] = card
}

func (l *lapsed) remove(id LeaseID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.cards, id)
}

// has reports whether a lease with this card is lapsed. Another process may have
// taken the ID of one that has ended.
func (l *lapsed) has(id LeaseID, card Card) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.cards[id]
	return own != nil && own.GetHost() == card.Host && own.GetPid() == card.PID
}

func (l *lapsed) ids() []LeaseID {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.cards))
}

func (l *lapsed) empty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.cards) == 0
}

// freeLapsed frees the ID of a lease if that is lapsed, and reports whether the ID is free. It waits
// for the expiry of a lease with grants, because a revocation would start no lock-delay.
func (c *Client) freeLapsed(ctx context.Context, id LeaseID) bool {
	if c.lapsed.empty() {
		return false
	}
	for {
		res, err := read(ctx, c, procedures.GetLease, &conclavev1.GetLeaseRequest{
			Namespace: c.namespaceAddress(), LeaseId: int64(id), Grants: true,
		})
		lease := leaseFrom(res.GetLease())
		if err != nil || !c.lapsed.has(id, lease.Card) {
			return fault.Is(err, fault.LeaseNotFound)
		}
		if res.GetChecked() != nil && len(res.GetGrants()) == 0 && len(res.GetNextGrants()) == 0 {
			_, err = c.RevokeLease(ctx, id, "replaced by its owner")
			return err == nil || fault.Is(err, fault.LeaseNotFound)
		}
		c.log.Info("waiting for the expiry of a lost session with the same lease ID", "session", id, "left", lease.Remaining)
		if !pause.For(ctx, lease.Remaining+undoPause) {
			return false
		}
	}
}

// keptLapsed returns the lapsed sessions that the service still has, and reports whether any other
// has ended. It reads only the client's own leases, which needs no permission.
func (c *Client) keptLapsed(ctx context.Context) (kept []int64, ended bool) {
	for _, session := range c.lapsed.ids() {
		switch lease, err := c.GetLease(ctx, session); {
		case fault.Is(err, fault.LeaseNotFound):
			c.lapsed.remove(session)
			ended = true
		case err == nil && c.lapsed.has(session, lease.Card):
			kept = append(kept, int64(session))
		}
	}
	return kept, ended
}

// replaceLapsed repeats a registration that was rejected with exists, in case a lapsed session owns the instance.
func (c *Client) replaceLapsed(ctx context.Context, req *conclavev1.RegisterInstanceRequest, exists error) (*conclavev1.RegisterInstanceResponse, error) {
	kept, ended := c.keptLapsed(ctx)
	for req.FormerLeaseIds = range slices.Chunk(kept, maxFormerSessions) {
		res, err := mutate(ctx, c, procedures.RegisterInstance, req, &req.RequestId)
		if !fault.Is(err, "INSTANCE_EXISTS") {
			return res, err
		}
	}
	if !ended {
		return nil, exists
	}
	req.FormerLeaseIds = nil
	return mutate(ctx, c, procedures.RegisterInstance, req, &req.RequestId)
}
