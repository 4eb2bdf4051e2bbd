package recipes

import (
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

const (
	// maxParts limits how many mutexes one request may be for.
	maxParts = 16
	// A mutex is kept for a request that waits for others, too: this long at first, and twice
	// as long each time. Without an end, a program that locks one after the other could wait
	// for the request that waits for it.
	firstPatience = 100
	maxPatience   = 60_000
)

// AcquireLocks takes several mutexes, or parts of them, in one commit, or a place in the line of
// one in which there is no room. The place moves from line to line, always where its ticket
// belongs, and holds nothing meanwhile.
func AcquireLocks(tx Tx, cmd *logv1.AcquireLocks) (*logv1.AcquireLocksResult, *logv1.Refusal) {
	if refusal := checkSession(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	if refusal := checkParts(tx, cmd); refusal != nil {
		return nil, refusal
	}
	for _, part := range cmd.GetParts() {
		releaseMutexEarly(tx, part.GetName(), loadMutex(tx, part.GetName()))
	}
	w := &storagev1.MutexWaiterRecord{
		LeaseId:     cmd.GetLeaseId(),
		Card:        sessionCard(tx, cmd.GetLeaseId(), cmd.GetCard()),
		LockDelayMs: cmd.GetLockDelayMs(),
		Parts:       cmd.GetParts(),
		Ask:         cmd.GetAsk(),
		Keeps:       ownHolds(tx, cmd.GetKeeps()),
	}
	busy := busyPart(tx, w, newest, "")
	if busy == "" {
		at := cmd.GetParts()[0].GetName()
		m := loadMutex(tx, at)
		slots, more := takeParts(tx, w, 0, at, m)
		saveMutex(tx, at, m)
		if m.LeaseId != 0 {
			emitMutex(tx, at, m)
		}
		handOn(tx, more...)
		return &logv1.AcquireLocksResult{Token: int64(tx.NextRevision()), Slots: slots}, nil
	}
	m := loadMutex(tx, busy)
	if cmd.GetWaitMs() == 0 {
		return nil, mutexIsTaken(tx, busy, m)
	}
	ticket, refusal := waitForMutex(tx, busy, m, w, cmd.GetWaitMs())
	if refusal != nil {
		return nil, refusal
	}
	return &logv1.AcquireLocksResult{Ticket: ticket, Position: m.Waiting}, nil
}

// checkParts refuses a request that can never be granted.
func checkParts(r Reader, cmd *logv1.AcquireLocks) *logv1.Refusal {
	parts, seen := cmd.GetParts(), make(map[string]bool, len(cmd.GetParts()))
	if len(parts) == 0 || len(parts) > maxParts {
		return refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a request is for 1 to %d mutexes, not %d", maxParts, len(parts))
	}
	if cmd.GetAsk() == 0 {
		return refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a request for mutexes has a number above 0")
	}
	for _, part := range parts {
		name, units, room := part.GetName(), part.GetUnits(), part.GetRoom()
		switch {
		case name == "" || seen[name]:
			return refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "mutex %q is asked for twice", name)
		case units < 0 || room < 0 || units > maxUsed || room > maxUsed || room > 0 && units > room:
			return refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "%d units of mutex %q never fit into %d", units, name, min(room, maxUsed))
		case part.GetUpgradable() && units != 1:
			return refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "an upgradable reader of mutex %q takes 1 unit", name)
		}
		seen[name] = true
		m := loadMutex(r, name)
		if m.LeaseId == cmd.GetLeaseId() && units == 0 {
			return &logv1.Refusal{
				Reason: logv1.Reason_REASON_ALREADY_HELD,
				Detail: "this session holds the mutex already",
				Token:  m.Token,
			}
		}
	}
	return overLimit(r, parts, "", nil)
}

// waitForMutex gives a request a place in line, unless its wait could not end.
func waitForMutex(tx Tx, name string, m *storagev1.MutexRecord, w *storagev1.MutexWaiterRecord, waitMS int64) (int64, *logv1.Refusal) {
	if refusal := checkCircle(tx, name, w); refusal != nil {
		return 0, refusal
	}
	w.UntilMs = waitUntil(tx, waitMS)
	p := mutexLine.join(tx, name, 0, w)
	rememberKeeps(tx, name, p)
	m.Waiting++
	saveMutex(tx, name, m)
	return p.ticket, nil
}

// keepWhileWaiting keeps a mutex for a request that has room in it, but not in another one yet,
// and moves its place to the line of that one.
func keepWhileWaiting(tx Tx, name string, m *storagev1.MutexRecord, p *place[*storagev1.MutexWaiterRecord], busy string) {
	mutexLine.remove(tx, name, p)
	m.Waiting--
	p.waiter.PatienceMs = min(max(2*p.waiter.PatienceMs, firstPatience), maxPatience)
	stopDelay(tx, name, m)
	m.KeptFor = p.ticket
	m.DelayedUntilMs = int64(later(tx, p.waiter.PatienceMs))
	setTimer(tx, Clock(m.DelayedUntilMs), timerMutexDelay, nameColumn(name))

	mutexLine.insert(tx, busy, p)
	rememberKeeps(tx, busy, p)
	other := loadMutex(tx, busy)
	other.Waiting++
	saveMutex(tx, busy, other)
}

// stopKeeping frees the mutexes, apart from the one called at, that were kept for a request which
// does not wait any more, and returns them.
func stopKeeping(tx Tx, p *place[*storagev1.MutexWaiterRecord], at string) (free []string) {
	if len(p.waiter.GetParts()) < 2 {
		return nil
	}
	for _, part := range p.waiter.GetParts() {
		name := part.GetName()
		if name == at {
			continue
		}
		if m := loadMutex(tx, name); m.KeptFor == p.ticket {
			stopDelay(tx, name, m)
			saveMutex(tx, name, m)
			free = append(free, name)
		}
	}
	return free
}

// ownedPlace returns how a session owns a place in line. It has at most one for a mutex that it
// wants alone, and one for each request of AcquireLocks.
func ownedPlace(w *storagev1.MutexWaiterRecord, name string, ticket int64) (ownedKind, []byte) {
	if len(w.GetParts()) == 0 && w.GetUpgrades() == 0 {
		return ownedMutexWait, ticketColumns(name, ticket)
	}
	return ownedAsk, askColumns(name, w.GetAsk(), ticket)
}

// ReleaseLocks ends holds, and hands them on.
func ReleaseLocks(tx Tx, cmd *logv1.ReleaseLocks) (*logv1.ReleaseLocksResult, *logv1.Refusal) {
	if len(cmd.GetHolds()) == 0 || len(cmd.GetHolds()) > maxParts {
		return nil, refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "1 to %d holds can be released, not %d", maxParts, len(cmd.GetHolds()))
	}
	result := &logv1.ReleaseLocksResult{}
	var first *logv1.Refusal
	broken := false
	for _, hold := range cmd.GetHolds() {
		m := loadMutex(tx, hold.GetName())
		if refusal := checkHold(tx, m, hold); refusal != nil {
			result.Lost = append(result.Lost, hold)
			broken = releaseBroken(tx, m, hold) || broken
			if first == nil {
				first = refusal
			}
			continue
		}
		if refusal := checkHolder(tx, holderOf(tx, m, hold)); refusal != nil {
			return nil, refusal
		}
		endOneHold(tx, m, hold)
	}
	if len(result.Lost) == len(cmd.GetHolds()) {
		if !broken {
			return nil, first
		}
		result.Refusal = first
	}
	return result, nil
}

// endOneHold ends a current hold cleanly, or one count of it.
func endOneHold(tx Tx, m *storagev1.MutexRecord, hold *logv1.HoldRef) {
	name := hold.GetName()
	if m.Count > 1 {
		m.Count--
		saveMutex(tx, name, m)
		return
	}
	if m.LeaseId != 0 {
		endHold(tx, name, m, true)
		return
	}
	freeShare(tx, name, m, hold.GetSlot(), loadShare(tx, name, hold.GetSlot()), true)
	more := handOver(tx, name, m)
	if mutexIsFree(m) {
		emitMutex(tx, name, m)
	}
	handOn(tx, more...)
}

// CancelLocks ends the wait of a request. What was granted meanwhile is released, so afterwards
// the caller neither waits for it nor holds any of it.
func CancelLocks(tx Tx, cmd *logv1.CancelLocks) (*logv1.CancelLocksResult, *logv1.Refusal) {
	if refusal := checkHolder(tx, cmd.GetLeaseId()); refusal != nil {
		return nil, refusal
	}
	if len(cmd.GetParts()) > maxParts || cmd.GetAsk() == 0 {
		return nil, refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a cancel needs the number of a request, and the names of its up to %d mutexes", maxParts)
	}
	found, result := false, &logv1.CancelLocksResult{}
	for _, part := range cmd.GetParts() {
		name := part.GetName()
		if wait, ok := firstOwned(tx, cmd.GetLeaseId(), ownedAsk, name, cmd.GetAsk()); ok {
			dropMutexWaiter(tx, name, wait.ticket, logv1.TicketOutcome_TICKET_OUTCOME_CANCELED, "")
			return result, nil
		}
		m := loadMutex(tx, name)
		hold := &logv1.HoldRef{Name: name, Token: m.Token}
		if m.LeaseId != cmd.GetLeaseId() || m.Ask != cmd.GetAsk() {
			share, ok := firstOwned(tx, cmd.GetLeaseId(), ownedShare, name, cmd.GetAsk())
			if !ok {
				continue
			}
			hold.Slot = share.slot
		}
		found, result.Released = true, true
		endOneHold(tx, m, hold)
	}
	if !found {
		return nil, refuse(logv1.Reason_REASON_TICKET_NOT_FOUND, "there is no such wait")
	}
	return result, nil
}

// firstOwned returns the first place or share in a mutex that a session has from a request.
func firstOwned(r Reader, leaseID int64, kind ownedKind, name string, ask uint64) (found possession, ok bool) {
	prefix := ownedKey(r, leaseID, kind, keys.U64(nameColumn(name), ask))
	entry := len(ownedKey(r, leaseID, kind, nil)) - 1
	r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
		found, ok = readPossession(key[entry:]), true
		return false
	})
	return found, ok
}
