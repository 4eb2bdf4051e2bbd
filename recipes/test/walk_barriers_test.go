package test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// TestRandomWalkOfBarriers has sessions enter, leave and die, with all policies.
func TestRandomWalkOfBarriers(t *testing.T) {
	testtier.Slow(t)
	checkReach(t, walk(t, (*walker).barrierCommand), []string{"TICKET_OUTCOME_GRANTED", "TICKET_OUTCOME_TIMED_OUT", "TICKET_OUTCOME_CANCELED",
		"TICKET_OUTCOME_SESSION_LOST", "lost broken", "missing", "round left", "REASON_ALREADY_HELD", "REASON_ALREADY_WAITING", "unconfirmed", "rounds gather"})
}

func (w *walker) barrierCommand() *logv1.Command {
	lease := w.rand.Int64N(walkSessions) + 1
	policy := logv1.OnLoss(w.rand.IntN(3))
	name := policy.String() // so that most are not refused
	wait := []int64{0, -1, w.rand.Int64N(4000)}[w.rand.IntN(3)]
	cmd := &logv1.Command{NamespaceId: uint32(walkNamespace)}
	switch w.rand.IntN(20) {
	default:
		cmd.Body = &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: lease}}
	case 0, 1:
		cmd.Body = &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: lease, TtlMs: 1000 + w.rand.Int64N(6000)}}
	case 2:
		cmd.Body = &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: lease}}
	case 3, 4, 5, 6, 7, 8:
		cmd.Body = &logv1.Command_EnterBarrier{EnterBarrier: &logv1.EnterBarrier{
			Name: name, Parties: 3, OnLoss: policy, LeaseId: lease, WaitMs: wait, Card: &logv1.Card{Identity: fmt.Sprint(lease % 3)},
		}}
	case 9, 10, 11, 12:
		for _, r := range w.barrier(name).GetRounds() {
			if r.GetBegun() {
				cmd.Body = &logv1.Command_LeaveBarrier{LeaveBarrier: &logv1.LeaveBarrier{
					Name: name, Round: r.GetRound(), LeaseId: lease, WaitMs: wait, Lost: w.rand.IntN(4) == 0,
				}}
				return w.identified(cmd)
			}
		}
		cmd.Body = &logv1.Command_CancelBarrier{CancelBarrier: &logv1.CancelBarrier{Name: name, LeaseId: lease}}
	case 13:
		cmd.Body = &logv1.Command_CancelBarrier{CancelBarrier: &logv1.CancelBarrier{Name: name, LeaseId: lease}}
	case 14:
		if w.rand.IntN(5) == 0 {
			cmd.Body = &logv1.Command_BreakBarrier{BreakBarrier: &logv1.BreakBarrier{Name: name, Reason: "walk"}}
			break
		}
		return w.command()
	}
	return w.identified(cmd)
}

func (w *walker) barrier(name string) *storagev1.BarrierRecord {
	b := &storagev1.BarrierRecord{}
	for _, rec := range w.state.Records(walkNamespace, keys.Barrier) {
		if got, _, _ := keys.ReadName(rec.Key[keys.HeaderLen:]); got == name {
			w.decode(rec, b)
		}
	}
	return b
}

// checkBarriers checks that rounds count who is there, and keep nobody who could go. It returns
// how many parties there are, and waits.
func (w *walker) checkBarriers() (parties, waits int) {
	w.Helper()
	inside, leaving := map[string]int32{}, map[string]int32{}
	for _, rec := range w.state.Records(walkNamespace, keys.BarrierParty) {
		name, rest, _ := keys.ReadName(rec.Key[keys.HeaderLen:])
		round, _, _ := keys.ReadI64(rest)
		inside[fmt.Sprint(name, round)]++
		parties++
	}
	living, identities := map[string]int32{}, map[[2]string]bool{}
	for _, rec := range w.state.Records(walkNamespace, keys.Place) {
		kind := rec.Key[keys.HeaderLen]
		name, rest, _ := keys.ReadName(rec.Key[keys.HeaderLen+1:])
		round, _, _ := keys.ReadI64(rest)
		var place storagev1.PlaceRecord
		w.decode(rec, &place)
		of := fmt.Sprint(name, round)
		if kind == 2 {
			inside[of]++
			// Guarantee W7: under shrink, no two waiters have the same identity.
			who := [2]string{of, place.GetCard().GetIdentity()}
			if identities[who] && name == "ON_LOSS_SHRINK" {
				w.Fatalf("two waiters of %s are %q", of, who[1])
			}
			identities[who] = true
			if w.alive(place.GetLeaseId()) {
				living[of]++
			}
		} else {
			leaving[of]++
		}
		waits++
	}
	awaited := map[int64]bool{}
	for _, rec := range w.state.Records(walkNamespace, keys.Lease) {
		id, _, _ := keys.ReadI64(rec.Key[keys.HeaderLen:])
		var session storagev1.LeaseRecord
		w.decode(rec, &session)
		awaited[id] = session.GetAwaitedAtBarrier()
	}
	for _, policy := range []string{"ON_LOSS_UNSPECIFIED", "ON_LOSS_BREAK", "ON_LOSS_SHRINK"} {
		gathering, earlierComplete := 0, true
		for _, r := range w.barrier(policy).GetRounds() {
			of := fmt.Sprint(policy, r.GetRound())
			if r.GetInside() != inside[of] || r.GetLeaving() != leaving[of] {
				w.Fatalf("%s counts %d inside and %d leaving, and has %d and %d", of, r.GetInside(), r.GetLeaving(), inside[of], leaving[of])
			}
			delete(inside, of)
			delete(leaving, of)
			if len(r.GetMissing()) > 0 {
				w.kinds["missing"]++
			}
			if r.GetBegun() {
				// Guarantee W2: who has left waits only while somebody is inside, or missing.
				if r.GetInside() == 0 && len(r.GetMissing()) == 0 {
					w.Fatalf("%s keeps %d parties that have left", of, r.GetLeaving())
				}
				if r.GetLeaving() > 0 {
					w.kinds["round left"]++
				}
				continue
			}
			// Guarantees W1 and W8: a complete round waits only for a renewal that it will notice, or for an earlier round.
			if !earlierComplete {
				w.Fatalf("%s gathers, although an earlier round has room", of)
			}
			earlierComplete = r.GetInside() == r.GetParties()-r.GetWithout()
			if gathering++; gathering > 1 {
				w.kinds["rounds gather"]++
			} else if living[of] >= r.GetParties()-r.GetWithout() {
				if len(r.GetUnconfirmed()) == 0 || slices.ContainsFunc(r.GetUnconfirmed(), func(id int64) bool { return !awaited[id] }) {
					w.Fatalf("%s has not begun with %d parties, and awaits the sessions %v", of, living[of], r.GetUnconfirmed())
				}
				w.kinds["unconfirmed"]++
			}
		}
	}
	if len(inside)+len(leaving) > 0 {
		w.Fatalf("no round has %v and %v", inside, leaving)
	}
	return parties, waits
}
