package translate

import (
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Barrier returns a barrier, with who is at it, for the API.
func Barrier(b *queryv1.BarrierInfo) *conclavev1.Barrier {
	return &conclavev1.Barrier{Name: b.GetName(), Rounds: Each(b.GetRounds(), barrierRound)}
}

func barrierRound(r *queryv1.BarrierRound) *conclavev1.BarrierRound {
	return &conclavev1.BarrierRound{
		Round: r.GetRound(), Parties: r.GetParties(), OnLoss: conclavev1.OnLoss(r.GetOnLoss()), Begun: r.GetBegun(),
		Inside: r.GetInside(), Leaving: r.GetLeaving(), Missing: r.GetMissing(),
		Who: Each(r.GetWho(), func(p *queryv1.BarrierParty) *conclavev1.BarrierParty {
			return &conclavev1.BarrierParty{LeaseId: p.GetLeaseId(), Card: Card(p.GetCard()), Leaving: p.GetLeaving()}
		}),
	}
}
