package mutex

import (
	"cmp"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file undoes the requests that CancelRequest names.

var requests = &core.RequestType{Thing: thing, Subject: subject, Outcome: outcome, Holds: true, Undo: undo}

func subject(r core.Reader, cmd *logv1.Command) *logv1.Subject {
	switch c := cmd.GetBody().(type) {
	case *logv1.Command_AcquireMutex:
		return core.About(c.AcquireMutex.GetName(), c.AcquireMutex.GetLeaseId())
	case *logv1.Command_AcquireLocks:
		s := &logv1.Subject{LeaseId: c.AcquireLocks.GetLeaseId(), Ask: c.AcquireLocks.GetAsk()}
		for _, part := range c.AcquireLocks.GetParts() {
			s.Names = append(s.Names, part.GetName())
		}
		return s
	case *logv1.Command_ChangeLock: // a downgrade cannot be undone
		hold := c.ChangeLock.GetHold()
		if share := loadShare(r, hold.GetName(), hold.GetSlot()); share != nil && c.ChangeLock.GetAlone() {
			s := core.About(hold.GetName(), share.LeaseId)
			s.ShareToken, s.ShareSlot, s.ShareUnits = share.Token, hold.GetSlot(), share.Units
			return s
		}
	}
	return nil
}

func outcome(result *logv1.Result) (ticket, token int64, slots []uint32) {
	one, several, change := result.GetAcquireMutex(), result.GetAcquireLocks(), result.GetChangeLock()
	return cmp.Or(one.GetTicket(), several.GetTicket(), change.GetTicket()),
		cmp.Or(one.GetToken(), several.GetToken(), change.GetToken()), several.GetSlots()
}

func undo(tx core.Tx, q core.Request) {
	switch {
	case q.Waiting:
		for _, name := range q.Names { // it is in the queue of one of them
			dropMutexWaiter(tx, name, q.Ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
		}
	case q.ShareToken != 0:
		undoUpgrade(tx, q)
	case q.Token == 0 && q.Ask != 0: // a ticket is forgotten after the first of several holds has ended
		cancelAsk(tx, q.LeaseId, q.Ask, q.Names)
	case q.Token != 0:
		for i, name := range q.Names {
			m, hold := loadMutex(tx, name), &logv1.HoldRef{Name: name, Token: q.Token, Slot: q.Slot(i)}
			if checkHold(tx, m, hold) != nil {
				releaseBroken(tx, m, hold) // its holder never ran, so the next one need not wait
			} else if holderOf(tx, m, hold) == q.LeaseId {
				endOneHold(tx, m, hold)
			}
		}
	}
}

// undoUpgrade makes an upgraded hold the share that it was. Nobody has used the new token, and the holder still runs under the
// former one. For the same reason, it does not release the hold if that was broken.
func undoUpgrade(tx core.Tx, q core.Request) {
	if m := loadMutex(tx, q.Name()); m.LeaseId == q.LeaseId && m.Token == q.Token && m.Count == 1 {
		shareAgain(tx, q.Name(), m, q.ShareSlot, &storagev1.MutexShareRecord{Token: q.ShareToken, Units: q.ShareUnits})
	}
}
