package conclave

import (
	"context"
	"iter"

	"github.com/conclavehq/conclave/internal/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// BarrierInfo describes a barrier.
type BarrierInfo struct {
	Name string
	// Rounds are the rounds that have parties, oldest first.
	Rounds []RoundInfo
}

// RoundInfo describes a round of a barrier.
type RoundInfo struct {
	Number  Token
	Parties int
	OnLoss  OnLoss
	// Begun reports whether all parties have entered.
	Begun bool
	// Inside counts the parties that have entered and not left. Leaving counts those that have left and
	// are waiting for the others.
	Inside, Leaving int
	// Missing has the identities of lost parties that the others wait for.
	Missing []string
	// Who lists the parties. Client.Barriers omits them.
	Who []Party
}

// Party is a participant in a round.
type Party struct {
	Lease LeaseID
	Card  Card
	// Leaving reports whether the party has left and is waiting for the others.
	Leaving bool
}

// BarrierAdmin inspects and administers a barrier. To enter it, use Session.Barrier.
type BarrierAdmin struct {
	client *Client
	name   string
}

// Barrier returns a handle for the named barrier, without contacting the cluster.
func (c *Client) Barrier(name string) *BarrierAdmin { return &BarrierAdmin{client: c, name: name} }

// Info returns the barrier with its first 100 parties.
func (a *BarrierAdmin) Info(ctx context.Context) (*BarrierInfo, error) {
	b, err := a.client.getBarrier(ctx, a.name, 0)
	if err != nil {
		return nil, withOp(err, "get barrier %q", a.name)
	}
	return barrierFrom(b), nil
}

func (c *Client) getBarrier(ctx context.Context, name string, parties int32) (*conclavev1.Barrier, error) {
	res, err := read(ctx, c, procedures.GetBarrier, &conclavev1.GetBarrierRequest{Namespace: c.namespaceAddress(), Name: name, Parties: parties})
	return res.GetBarrier(), err
}

// Barriers iterates over the barriers that have parties and whose names start with prefix, in order of
// name. It fetches one page at a time.
func (c *Client) Barriers(ctx context.Context, prefix string) iter.Seq2[*BarrierInfo, error] {
	return pages(ctx, c, procedures.ListBarriers, func(last *conclavev1.Barrier) *conclavev1.ListBarriersRequest {
		return &conclavev1.ListBarriersRequest{Namespace: c.namespaceAddress(), Prefix: prefix, After: last.GetName(), Limit: pageSize}
	}, (*conclavev1.ListBarriersResponse).GetBarriers, barrierFrom, "list barriers")
}

// Break ends all rounds of the barrier, and returns how many parties were in them. The parties receive
// the reason and the actor.
func (a *BarrierAdmin) Break(ctx context.Context, reason, actor string) (int, error) {
	req := &conclavev1.BreakBarrierRequest{Namespace: a.client.namespaceAddress(), Name: a.name, Reason: reason, Actor: actor}
	res, err := mutate(ctx, a.client, procedures.BreakBarrier, req, &req.RequestId)
	return int(res.GetParties()), withOp(err, "break barrier %q", a.name)
}

func barrierFrom(b *conclavev1.Barrier) *BarrierInfo {
	return &BarrierInfo{Name: b.GetName(), Rounds: each(b.GetRounds(), func(r *conclavev1.BarrierRound) RoundInfo {
		return RoundInfo{
			Number: Token(r.GetRound()), Parties: int(r.GetParties()), OnLoss: OnLoss(r.GetOnLoss()), Begun: r.GetBegun(),
			Inside: int(r.GetInside()), Leaving: int(r.GetLeaving()), Missing: r.GetMissing(),
			Who: each(r.GetWho(), func(p *conclavev1.BarrierParty) Party {
				return Party{Lease: LeaseID(p.GetLeaseId()), Card: cardFrom(p.GetCard()), Leaving: p.GetLeaving()}
			}),
		}
	})}
}
