package barrier

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// maxRounds limits how many rounds of a barrier go on at a time.
const maxRounds = 100

// EnterBarrier enters the round that gathers, or creates a round. In a round that has begun, it
// replaces a lost party with the same identity.
func EnterBarrier(tx core.Tx, cmd *logv1.EnterBarrier) (*logv1.EnterBarrierResult, *logv1.Refusal) {
	name, leaseID := cmd.GetName(), cmd.GetLeaseId()
	if refusal := core.CheckSession(tx, leaseID); refusal != nil {
		return nil, refusal
	}
	if cmd.GetParties() < 1 {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a barrier needs at least one party")
	}
	card, b := core.SessionCard(tx, leaseID, cmd.GetCard()), loadBarrier(tx, name)
	for _, r := range b.GetRounds() {
		if tx.Get(partyKey(tx, name, r.GetRound(), leaseID)) != nil {
			return nil, &logv1.Refusal{Reason: logv1.Reason_REASON_ALREADY_HELD, Token: r.GetRound()}
		}
		if fillMissing(r, card.GetIdentity()) {
			r.Inside++
			b.admit(tx, r, leaseID, &storagev1.BarrierPartyRecord{Card: card})
			b.save(tx)
			return &logv1.EnterBarrierResult{Round: r.GetRound()}, nil
		}
	}
	r := b.gathering()
	switch {
	case len(b.Rounds) >= maxRounds && (r == nil || core.Since(tx, core.Format18) && b.open() == nil):
		return nil, core.Refuse(logv1.Reason_REASON_TOO_MANY, "%d rounds of the barrier go on already", maxRounds)
	case r == nil:
	case r.GetParties() != cmd.GetParties():
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT,
			"others are at the barrier who wait for %d parties, not %d", r.GetParties(), cmd.GetParties())
	case r.GetOnLoss() != cmd.GetOnLoss():
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT,
			"others are at the barrier who want to %s, not to %s", onLoss(r.GetOnLoss()), onLoss(cmd.GetOnLoss()))
	}
	for _, r := range b.GetRounds() {
		if ticket := waitEntering.TicketOf(tx, name, leaseID, r.GetRound()); ticket != 0 {
			return nil, &logv1.Refusal{Reason: logv1.Reason_REASON_ALREADY_WAITING, Token: ticket}
		}
	}

	dropLapsed(tx, name)
	b = loadBarrier(tx, name)
	if r = b.open(); r == nil {
		r = &storagev1.BarrierRound{Round: int64(tx.NextRevision()), Parties: cmd.GetParties(), OnLoss: cmd.GetOnLoss()}
		b.Rounds = append(b.Rounds, r)
	}
	r.Inside++
	b.supersede(tx, r, card)
	b.readmit(tx, r, card)
	party := &storagev1.PlaceRecord{LeaseId: leaseID, Card: card, UntilMs: core.WaitUntil(tx, cmd.GetWaitMs())}
	if core.Since(tx, core.Format18) {
		party.EnteredMs = int64(tx.Clock())
	}
	if complete(r) && r == b.gathering() && b.confirmed(tx, r, party) {
		b.begin(tx, r)
		b.admit(tx, r, leaseID, &storagev1.BarrierPartyRecord{Card: card})
		b.noteRepeats(tx, r)
		b.save(tx)
		return &logv1.EnterBarrierResult{Round: r.GetRound()}, nil
	}
	b.save(tx)
	return &logv1.EnterBarrierResult{Ticket: waitEntering.Join(tx, name, r.GetRound(), party)}, nil
}

// LeaveBarrier leaves a round, and waits until all others have left.
func LeaveBarrier(tx core.Tx, cmd *logv1.LeaveBarrier) (*logv1.LeaveBarrierResult, *logv1.Refusal) {
	name, leaseID := cmd.GetName(), cmd.GetLeaseId()
	if refusal := core.CheckHolder(tx, leaseID); refusal != nil {
		return nil, refusal
	}
	b := loadBarrier(tx, name)
	r := b.round(cmd.GetRound())
	party := b.dismiss(tx, r, leaseID)
	if party == nil {
		return nil, core.Refuse(logv1.Reason_REASON_NOT_HELD, "the session is not in this round of the barrier")
	}
	if cmd.GetLost() {
		b.giveUp(tx, r, party)
		return &logv1.LeaveBarrierResult{}, nil
	}
	r.Inside--
	if cmd.GetWaitMs() == 0 || over(r) {
		b.settle(tx, r)
		return &logv1.LeaveBarrierResult{}, nil
	}
	r.Leaving++
	b.save(tx)
	return &logv1.LeaveBarrierResult{Ticket: waitLeaving.Join(tx, name, r.GetRound(), &storagev1.PlaceRecord{
		LeaseId: leaseID, Card: party.GetCard(), UntilMs: core.WaitUntil(tx, cmd.GetWaitMs()),
	})}, nil
}

// giveUp counts a dismissed party as lost, unless a waiter replaces it.
func (b *barrier) giveUp(tx core.Tx, r *storagev1.BarrierRound, party *storagev1.BarrierPartyRecord) {
	if !b.replace(tx, r, party.GetCard()) {
		b.lose(tx, r, party.GetCard(), "gave up")
	}
}

// CancelBarrier ends a wait to enter, which loses the party, or to leave.
func CancelBarrier(tx core.Tx, cmd *logv1.CancelBarrier) (*logv1.CancelBarrierResult, *logv1.Refusal) {
	name, leaseID, ticket := cmd.GetName(), cmd.GetLeaseId(), cmd.GetTicket()
	if refusal := core.CheckHolder(tx, leaseID); refusal != nil {
		return nil, refusal
	}
	if ticket == 0 {
		ticket = barrierTicket(tx, name, leaseID)
	}
	if ticket == 0 || !core.TicketKnown(tx, ticket) {
		return nil, core.Refuse(logv1.Reason_REASON_TICKET_NOT_FOUND, "the session does not wait at the barrier")
	}
	core.DropOrderedWait(tx, name, ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
	return &logv1.CancelBarrierResult{}, nil
}

// barrierTicket returns the ticket of a session's first wait at a barrier, 0 if it has none.
func barrierTicket(r core.Reader, name string, leaseID int64) int64 {
	for _, round := range loadBarrier(r, name).GetRounds() {
		for _, kind := range barrierWaitKinds {
			if ticket := kind.TicketOf(r, name, leaseID, round.GetRound()); ticket != 0 {
				return ticket
			}
		}
	}
	return 0
}

// BreakBarrier ends all rounds of a barrier for everybody.
func BreakBarrier(tx core.Tx, cmd *logv1.BreakBarrier) (*logv1.BreakBarrierResult, *logv1.Refusal) {
	b := loadBarrier(tx, cmd.GetName())
	if len(b.GetRounds()) == 0 {
		return nil, core.Refuse(logv1.Reason_REASON_NOT_HELD, "nobody is at the barrier")
	}
	result := &logv1.BreakBarrierResult{}
	for _, r := range slices.Clone(b.GetRounds()) {
		result.Parties += r.GetInside() + r.GetLeaving()
		b.end(tx, r, cmd.GetReason(), cmd.GetActor())
	}
	b.save(tx)
	return result, nil
}

// GetBarrier returns a barrier, and its parties.
func GetBarrier(r core.Reader, q *queryv1.GetBarrier) (*queryv1.GetBarrierResult, *logv1.Refusal) {
	b := loadBarrier(r, q.GetName())
	info, page := b.info(), core.NewPage(q.GetParties())
	for _, round := range info.GetRounds() {
		for _, kind := range barrierWaitKinds {
			for _, at := range kind.At(r, b.name, round.GetRound()) {
				if page.Reserve() {
					round.Who = append(round.Who, &queryv1.BarrierParty{
						LeaseId: at.Waiter.GetLeaseId(), Card: at.Waiter.GetCard(), Leaving: kind == waitLeaving,
					})
				}
			}
		}
		b.eachParty(r, round.GetRound(), func(leaseID int64, party *storagev1.BarrierPartyRecord) {
			if page.Reserve() {
				round.Who = append(round.Who, &queryv1.BarrierParty{LeaseId: leaseID, Card: party.GetCard()})
			}
		})
	}
	return &queryv1.GetBarrierResult{Barrier: info}, nil
}

// ListBarriers returns the barriers that somebody is at, by name.
func ListBarriers(r core.Reader, q *queryv1.ListBarriers) (*queryv1.ListBarriersResult, *logv1.Refusal) {
	page := core.NewPage(q.GetLimit())
	result := &queryv1.ListBarriersResult{}
	core.ListNames(r, keys.Barrier, q.GetPrefix(), q.GetAfter(), q.GetVisible(), func(name string, key, value []byte) bool {
		if !page.Reserve() {
			result.More = true
			return false
		}
		b := &barrier{name: name}
		core.Decode(key, value, &b.BarrierRecord)
		result.Barriers = append(result.Barriers, b.info())
		return true
	})
	return result, nil
}

func (b *barrier) info() *queryv1.BarrierInfo {
	info := &queryv1.BarrierInfo{Name: b.name}
	for _, r := range b.GetRounds() {
		info.Rounds = append(info.Rounds, &queryv1.BarrierRound{
			Round: r.GetRound(), Parties: r.GetParties() - r.GetWithout(), OnLoss: r.GetOnLoss(),
			Begun: r.GetBegun(), Inside: r.GetInside(), Leaving: r.GetLeaving(), Missing: r.GetMissing(),
		})
	}
	return info
}
