package barrier

import (
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// barrier is the barrier of a name. A barrier without parties has no record.
type barrier struct {
	storagev1.BarrierRecord
	name string
}

// barrierWaitKinds are the waits at a barrier. Their order is the round.
var barrierWaitKinds = [...]core.WaitKind{waitEntering, waitLeaving}

func barrierKey(r core.Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.Barrier), name)
}

func partyKey(r core.Reader, name string, round, leaseID int64) []byte {
	return keys.I64(keys.I64(keys.Name(keys.Prefix(r.Namespace(), keys.BarrierParty), name), round), leaseID)
}

func loadBarrier(r core.Reader, name string) *barrier {
	b := &barrier{name: name}
	core.Load(r, barrierKey(r, name), &b.BarrierRecord)
	return b
}

// save writes the rounds that somebody is in.
func (b *barrier) save(tx core.Tx) {
	b.Rounds = slices.DeleteFunc(b.Rounds, func(r *storagev1.BarrierRound) bool { return r.GetInside() == 0 && r.GetLeaving() == 0 })
	if len(b.Rounds) == 0 {
		tx.Delete(barrierKey(tx, b.name))
		return
	}
	core.Save(tx, barrierKey(tx, b.name), &b.BarrierRecord)
}

// round returns the round with a number, nil if it is over.
func (b *barrier) round(number int64) *storagev1.BarrierRound {
	for _, r := range b.GetRounds() {
		if r.GetRound() == number {
			return r
		}
	}
	return nil
}

// gathering returns the first round that has not begun, nil if there is none.
func (b *barrier) gathering() *storagev1.BarrierRound {
	for _, r := range b.GetRounds() {
		if gathers(r) {
			return r
		}
	}
	return nil
}

// gathers reports whether parties wait for a round to begin.
func gathers(r *storagev1.BarrierRound) bool { return !r.GetBegun() && r.GetInside() > 0 }

// complete reports whether everybody is there.
func complete(r *storagev1.BarrierRound) bool {
	return !r.GetBegun() && r.GetInside() > 0 && r.GetInside() == r.GetParties()-r.GetWithout()
}

// over reports whether a round has begun, and has no party inside or missing.
func over(r *storagev1.BarrierRound) bool {
	return r.GetBegun() && r.GetInside() == 0 && len(r.GetMissing()) == 0
}

// begin lets in everybody who waits for a round.
func (b *barrier) begin(tx core.Tx, r *storagev1.BarrierRound) {
	r.Begun, r.Absent, r.Unconfirmed = true, nil, nil
	for _, at := range waitEntering.At(tx, b.name, r.GetRound()) {
		b.grant(tx, r, at)
	}
}

// grant ends a wait to enter, and admits the waiter to a round.
func (b *barrier) grant(tx core.Tx, r *storagev1.BarrierRound, at core.OrderedWait) {
	waitEntering.Leave(tx, b.name, at, &storagev1.TicketRecord{
		Outcome: logv1.TicketOutcome_TICKET_OUTCOME_GRANTED, Token: r.GetRound(),
	})
	b.admit(tx, r, at.Waiter.GetLeaseId(), &storagev1.BarrierPartyRecord{Card: at.Waiter.GetCard(), Ticket: at.Ticket})
}

// admit records a party that is in a round which has begun.
func (b *barrier) admit(tx core.Tx, r *storagev1.BarrierRound, leaseID int64, party *storagev1.BarrierPartyRecord) {
	core.Save(tx, partyKey(tx, b.name, r.GetRound(), leaseID), party)
	core.Own(tx, leaseID, ownedParty, core.TicketColumns(b.name, r.GetRound()))
}

// dismiss removes the record of a party, and returns it; nil if there is none.
func (b *barrier) dismiss(tx core.Tx, r *storagev1.BarrierRound, leaseID int64) *storagev1.BarrierPartyRecord {
	party, key := &storagev1.BarrierPartyRecord{}, partyKey(tx, b.name, r.GetRound(), leaseID)
	if !core.Load(tx, key, party) {
		return nil
	}
	tx.Delete(key)
	core.Disown(tx, leaseID, ownedParty, core.TicketColumns(b.name, r.GetRound()))
	core.RetireTicket(tx, party.GetTicket())
	return party
}

// lose takes out a party that was in a round or waited for it, and has not left.
func (b *barrier) lose(tx core.Tx, r *storagev1.BarrierRound, card *logv1.Card, why string) {
	r.Inside--
	switch {
	case r.GetOnLoss() == logv1.OnLoss_ON_LOSS_BREAK:
		b.end(tx, r, card.GetIdentity()+" "+why, "")
	case r.GetOnLoss() == logv1.OnLoss_ON_LOSS_SHRINK:
		r.Without++
	case r.GetBegun():
		r.Missing = append(r.Missing, card.GetIdentity())
	}
	b.settle(tx, r)
}

// settle begins the rounds that are complete, and ends the waits to leave a round that is over.
func (b *barrier) settle(tx core.Tx, r *storagev1.BarrierRound) {
	lapsed := func(at core.OrderedWait) bool { return !core.LeaseAlive(tx, at.Waiter.GetLeaseId()) }
	b.readmit(tx, r, nil)
	b.moveUp(tx)
	// A waiter whose session has expired is about to be lost, and then the round is settled again.
	for next := b.gathering(); complete(next); next = b.gathering() {
		if slices.ContainsFunc(waitEntering.At(tx, b.name, next.GetRound()), lapsed) || !b.confirmed(tx, next, nil) {
			break
		}
		b.begin(tx, next)
	}
	if over(r) {
		for _, at := range waitLeaving.At(tx, b.name, r.GetRound()) {
			waitLeaving.Leave(tx, b.name, at, &storagev1.TicketRecord{
				Outcome: logv1.TicketOutcome_TICKET_OUTCOME_GRANTED, Token: r.GetRound(),
			})
			core.RetireTicket(tx, at.Ticket)
		}
		r.Leaving = 0
	}
	b.save(tx)
}

// end ends a round for everybody, and tells them why. The caller saves the barrier.
func (b *barrier) end(tx core.Tx, r *storagev1.BarrierRound, reason, actor string) {
	detail := "the barrier was broken: " + reason
	for _, kind := range barrierWaitKinds {
		for _, at := range kind.At(tx, b.name, r.GetRound()) {
			kind.Leave(tx, b.name, at, &storagev1.TicketRecord{Outcome: logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, Detail: detail})
		}
	}
	var parties []int64
	b.eachParty(tx, r.GetRound(), func(leaseID int64, _ *storagev1.BarrierPartyRecord) { parties = append(parties, leaseID) })
	for _, leaseID := range parties {
		b.dismiss(tx, r, leaseID)
		core.EmitLost(tx, &queryv1.LostEvent{
			Kind: queryv1.LostEvent_KIND_BARRIER, Name: b.name, Token: r.GetRound(), LeaseId: leaseID,
			Cause: "broken", Reason: reason, Actor: actor,
		})
	}
	r.Inside, r.Leaving, r.Missing = 0, 0, nil
}

// eachParty visits the parties in a round that has begun.
func (b *barrier) eachParty(r core.Reader, round int64, visit func(leaseID int64, party *storagev1.BarrierPartyRecord)) {
	prefix := keys.I64(keys.Name(keys.Prefix(r.Namespace(), keys.BarrierParty), b.name), round)
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		leaseID, _, err := keys.ReadI64(key[len(prefix):])
		if err != nil {
			panic(fmt.Sprintf("recipes: party %x of a barrier: %v", key, err))
		}
		party := &storagev1.BarrierPartyRecord{}
		core.Decode(key, value, party)
		visit(leaseID, party)
		return true
	})
}

// loseParty ends the part of a session that has ended.
func loseParty(tx core.Tx, p core.OwnedItem, end core.SessionEnd) {
	b := loadBarrier(tx, p.Name)
	r := b.round(p.Ticket)
	if party := b.dismiss(tx, r, end.LeaseID); party != nil && !b.replace(tx, r, party.GetCard()) {
		b.lose(tx, r, party.GetCard(), "was lost: "+end.Cause)
	}
}

// leftBarrier removes the party whose wait at a barrier has just ended.
func leftBarrier(tx core.Tx, kind core.WaitKind, name string, at core.OrderedWait) {
	b := loadBarrier(tx, name)
	r := b.round(at.Order)
	if kind == waitEntering {
		b.markAbsent(tx, r, at)
		b.lose(tx, r, at.Waiter.GetCard(), "does not wait any more")
		return
	}
	r.Leaving--
	b.settle(tx, r)
}

// dropLapsed takes those out of the round that gathers whose sessions have lapsed, although
// nobody has ended them yet, if one more party would complete it.
func dropLapsed(tx core.Tx, name string) {
	r := loadBarrier(tx, name).gathering()
	if r == nil || r.GetInside()+1 < r.GetParties()-r.GetWithout() {
		return
	}
	for _, at := range waitEntering.At(tx, name, r.GetRound()) {
		if !core.LeaseAlive(tx, at.Waiter.GetLeaseId()) {
			core.DropOrderedWait(tx, name, at.Ticket, logv1.TicketOutcome_TICKET_OUTCOME_SESSION_LOST, "session expired")
		}
	}
}

// onLoss describes a policy for lost parties.
func onLoss(policy logv1.OnLoss) string {
	switch policy {
	case logv1.OnLoss_ON_LOSS_BREAK:
		return "break it when one is lost"
	case logv1.OnLoss_ON_LOSS_SHRINK:
		return "go on without one that is lost"
	default:
		return "wait for one that is lost"
	}
}

// barrierWork returns the work of losing a party, which may read all others.
func barrierWork(r core.Reader, name string) int {
	parties := 0
	for _, round := range loadBarrier(r, name).GetRounds() {
		parties = max(parties, int(round.GetInside()+round.GetLeaving()))
	}
	return 1 + parties/core.RecordsPerUnit
}
