package barrier

import (
	"fmt"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// A lost party that enters again counts as the same party, also if it was restarted before its previous
// session expired. Parties are recognized by their identity.

// supersede ends the wait of the session that has the identity of an entering party, if the round shrinks. Either
// that party was restarted, or the parties share an identity, and a lost party could not be told from a late party.
func (b *barrier) supersede(tx core.Tx, r *storagev1.BarrierRound, entering *logv1.Card) {
	if !core.Since(tx, core.Format17) || r.GetOnLoss() != logv1.OnLoss_ON_LOSS_SHRINK {
		return
	}
	waiters := waitEntering.At(tx, b.name, r.GetRound())
	if i := slices.IndexFunc(waiters, func(at core.OrderedWait) bool { return at.Waiter.GetCard().GetIdentity() == entering.GetIdentity() }); i >= 0 {
		waitEntering.Leave(tx, b.name, waiters[i], &storagev1.TicketRecord{
			Outcome: logv1.TicketOutcome_TICKET_OUTCOME_CANCELED,
			Detail:  fmt.Sprintf("another session has entered as %q; with the policy shrink, give each party its own identity", entering.GetIdentity()),
		})
		r.Inside--
	}
}

// markAbsent records a waiter that a round is about to shrink for.
func (b *barrier) markAbsent(tx core.Tx, r *storagev1.BarrierRound, at core.OrderedWait) {
	if !core.Since(tx, core.Format7) || r.GetOnLoss() != logv1.OnLoss_ON_LOSS_SHRINK {
		return
	}
	b.unmarkPrevious(tx, r, at)
	after := int64(tx.Revision())
	if !core.LeaseAlive(tx, at.Waiter.GetLeaseId()) {
		after = at.Ticket // it may have crashed at any time since
	}
	r.Absent = append(r.Absent, &storagev1.AbsentParty{Identity: at.Waiter.GetCard().GetIdentity(), AfterTicket: after})
}

// unmarkPrevious undoes the shrinking for the previous sessions of a waiter that is lost before
// readmit has recognized it, so that a party that keeps crashing counts once.
func (b *barrier) unmarkPrevious(r core.Reader, round *storagev1.BarrierRound, lost core.OrderedWait) {
	identity := lost.Waiter.GetCard().GetIdentity()
	previous := func(p *storagev1.AbsentParty) bool {
		return p.GetIdentity() == identity && p.GetAfterTicket() < lost.Ticket
	}
	if !slices.ContainsFunc(round.GetAbsent(), previous) {
		return
	}
	shared := false
	waitEntering.Between(r, b.name, round.GetRound(), round.GetRound(), func(at core.OrderedWait) bool {
		shared = at.Waiter.GetCard().GetIdentity() == identity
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
func (b *barrier) readmit(r core.Reader, round *storagev1.BarrierRound, entering *logv1.Card) {
	returns := func(p *storagev1.AbsentParty) bool {
		return entering != nil && p.GetIdentity() == entering.GetIdentity()
	}
	if len(round.GetAbsent()) == 0 || !complete(round) && !slices.ContainsFunc(round.GetAbsent(), returns) {
		return
	}
	tickets := make(map[string][]int64)
	for _, at := range waitEntering.At(r, b.name, round.GetRound()) {
		identity := at.Waiter.GetCard().GetIdentity()
		tickets[identity] = append(tickets[identity], at.Ticket)
	}
	if entering != nil {
		tickets[entering.GetIdentity()] = append(tickets[entering.GetIdentity()], core.NewestTicket)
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

// fillMissing removes the missing party that an entering party replaces, and reports whether there is one.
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
func (b *barrier) replace(tx core.Tx, r *storagev1.BarrierRound, lost *logv1.Card) bool {
	next := b.gathering()
	alone := r.GetInside() == 1 && r.GetLeaving() == 0
	if !core.Since(tx, core.Format7) || r.GetOnLoss() != logv1.OnLoss_ON_LOSS_UNSPECIFIED || next == nil {
		return false
	}
	var successor core.OrderedWait
	waitEntering.Between(tx, b.name, next.GetRound(), next.GetRound(), func(at core.OrderedWait) bool {
		id, identity := at.Waiter.GetLeaseId(), at.Waiter.GetCard().GetIdentity()
		fits := identity == lost.GetIdentity() && !alone || leftOut(r, identity, lost.GetIdentity())
		if fits && core.LeaseAlive(tx, id) && tx.Get(partyKey(tx, b.name, r.GetRound(), id)) == nil {
			successor = at
		}
		return successor.Waiter == nil
	})
	if successor.Waiter == nil {
		return false
	}
	noteReplacement(r, successor.Waiter.GetCard().GetIdentity(), lost.GetIdentity())
	next.Inside--
	b.grant(tx, r, successor)
	b.settle(tx, r)
	return true
}
