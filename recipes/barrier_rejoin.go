package recipes

import (
	"fmt"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// A lost party that enters again counts as the same party, also if it was restarted before its previous
// session expired. Parties are recognized by their identity.

// supersede ends the wait of the session that has the identity of an entering one, if the round shrinks. Either
// that party was restarted, or the parties share an identity, and a lost one could not be told from a late one.
func (b *barrier) supersede(tx Tx, r *storagev1.BarrierRound, entering *logv1.Card) {
	if !since(tx, format17) || r.GetOnLoss() != logv1.OnLoss_ON_LOSS_SHRINK {
		return
	}
	waiters := waitEntering.at(tx, b.name, r.GetRound())
	if i := slices.IndexFunc(waiters, func(at orderedWait) bool { return at.waiter.GetCard().GetIdentity() == entering.GetIdentity() }); i >= 0 {
		waitEntering.leave(tx, b.name, waiters[i], &storagev1.TicketRecord{
			Outcome: logv1.TicketOutcome_TICKET_OUTCOME_CANCELED,
			Detail:  fmt.Sprintf("another session has entered as %q; with the policy shrink, give each party its own identity", entering.GetIdentity()),
		})
		r.Inside--
	}
}

// markAbsent records a waiter that a round is about to shrink for.
func (b *barrier) markAbsent(tx Tx, r *storagev1.BarrierRound, at orderedWait) {
	if !since(tx, format7) || r.GetOnLoss() != logv1.OnLoss_ON_LOSS_SHRINK {
		return
	}
	b.unmarkPrevious(tx, r, at)
	after := int64(tx.Revision())
	if !leaseExists(tx, at.waiter.GetLeaseId()) {
		after = at.ticket // it may have crashed at any time since
	}
	r.Absent = append(r.Absent, &storagev1.AbsentParty{Identity: at.waiter.GetCard().GetIdentity(), AfterTicket: after})
}

// unmarkPrevious undoes the shrinking for the previous sessions of a waiter that is lost before
// readmit has recognized it, so that a party that keeps crashing counts once.
func (b *barrier) unmarkPrevious(r Reader, round *storagev1.BarrierRound, lost orderedWait) {
	identity := lost.waiter.GetCard().GetIdentity()
	previous := func(p *storagev1.AbsentParty) bool {
		return p.GetIdentity() == identity && p.GetAfterTicket() < lost.ticket
	}
	if !slices.ContainsFunc(round.GetAbsent(), previous) {
		return
	}
	shared := false
	waitEntering.between(r, b.name, round.GetRound(), round.GetRound(), func(at orderedWait) bool {
		shared = at.waiter.GetCard().GetIdentity() == identity
		return !shared
	})
	if !shared {
		absent := len(round.Absent)
		round.Absent = slices.DeleteFunc(round.Absent, previous)
		round.Without -= int32(absent - len(round.Absent))
	}
}

// readmit undoes the shrinking of a round for the absent parties that have returned. entering is
// the card of a party that does not wait yet, or nil.
//
// Before format 17, several waiters could share an identity. That does not identify a party.
func (b *barrier) readmit(r Reader, round *storagev1.BarrierRound, entering *logv1.Card) {
	returns := func(p *storagev1.AbsentParty) bool {
		return entering != nil && p.GetIdentity() == entering.GetIdentity()
	}
	if len(round.GetAbsent()) == 0 || !complete(round) && !slices.ContainsFunc(round.GetAbsent(), returns) {
		return
	}
	tickets := make(map[string][]int64)
	for _, at := range waitEntering.at(r, b.name, round.GetRound()) {
		identity := at.waiter.GetCard().GetIdentity()
		tickets[identity] = append(tickets[identity], at.ticket)
	}
	if entering != nil {
		tickets[entering.GetIdentity()] = append(tickets[entering.GetIdentity()], newest)
	}
	round.Absent = slices.DeleteFunc(round.Absent, func(p *storagev1.AbsentParty) bool {
		same := tickets[p.GetIdentity()]
		back := len(same) == 1 && same[0] > p.GetAfterTicket()
		if back {
			round.Without--
		}
		return back
	})
}

// fillMissing removes the missing party that an entering one replaces, and reports whether there is one.
func fillMissing(r *storagev1.BarrierRound, entering string) bool {
	i := slices.Index(r.GetMissing(), entering)
	if i < 0 {
		i = slices.IndexFunc(r.GetMissing(), func(lost string) bool { return leftOut(r, entering, lost) })
	}
	if i < 0 {
		return false
	}
	noteReplacement(r, entering, r.Missing[i])
	r.Missing = slices.Delete(r.Missing, i, i+1)
	return true
}

// replace moves a waiter of the next round into the round of a lost party that it
// may replace, and reports whether there is one. Otherwise each round would wait for the other.
func (b *barrier) replace(tx Tx, r *storagev1.BarrierRound, lost *logv1.Card) bool {
	next := b.gathering()
	alone := r.GetInside() == 1 && r.GetLeaving() == 0
	if !since(tx, format7) || r.GetOnLoss() != logv1.OnLoss_ON_LOSS_UNSPECIFIED || next == nil {
		return false
	}
	var successor orderedWait
	waitEntering.between(tx, b.name, next.GetRound(), next.GetRound(), func(at orderedWait) bool {
		id, identity := at.waiter.GetLeaseId(), at.waiter.GetCard().GetIdentity()
		fits := identity == lost.GetIdentity() && !alone || leftOut(r, identity, lost.GetIdentity())
		if fits && leaseExists(tx, id) && tx.Get(partyKey(tx, b.name, r.GetRound(), id)) == nil {
			successor = at
		}
		return successor.waiter == nil
	})
	if successor.waiter == nil {
		return false
	}
	noteReplacement(r, successor.waiter.GetCard().GetIdentity(), lost.GetIdentity())
	next.Inside--
	b.grant(tx, r, successor)
	b.settle(tx, r)
	return true
}
