package mutex

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file has the deadlock detection of the releases, which takes cubic time. Its results are
// replicated state, so checkCycle must return the same ones.

// CheckCircle and PlainCheckCircle let the external tests compare the two.
var CheckCircle, PlainCheckCircle = checkCycle, plainCheckCircle

// plainCheckCircle refuses a request that would wait in the line of a mutex for ever, because whoever
// it waits for waits for a hold that it keeps.
func plainCheckCircle(r core.Tx, at string, w *storagev1.MutexWaiterRecord) *logv1.Refusal {
	caller := &blocked{&core.Queued[*storagev1.MutexWaiterRecord]{Ticket: core.NewestTicket, Waiter: w}, at}
	// From format 15 on, no shortcut may change the result for a request that keeps a hold.
	if (len(w.GetKeeps()) == 0 || !core.Since(r, core.Format15)) && !slices.ContainsFunc(w.GetKeeps(), func(hold *logv1.HoldRef) bool {
		return slices.Contains(caller.wants(), hold.GetName()) || loadMutex(r, hold.GetName()).Waiting > 0
	}) {
		return nil
	}
	stuck := plainBlockedWith(r, caller)
	for moved := true; moved; {
		moved = false
		stuck = slices.DeleteFunc(stuck, func(b *blocked) bool {
			ends := plainEndsWithout(r, b, stuck)
			moved = moved || ends
			return ends
		})
	}
	if !slices.Contains(stuck, caller) {
		return nil
	}
	cycle := plainWayBack(r, caller, stuck)
	if cycle == nil && core.Since(r, core.Format15) {
		return nil
	}
	return &logv1.Refusal{Reason: logv1.Reason_REASON_DEADLOCK, Detail: describeCycle(cycle), Circle: cycle}
}

// plainUnbounded reports whether only a grant ends a wait.
func plainUnbounded(r core.Tx, w *storagev1.MutexWaiterRecord) bool {
	return w.UntilMs == 0 && core.LeaseAlive(r, w.LeaseId)
}

// plainCanceled reports whether a waiter is canceled at its turn.
func plainCanceled(r core.Tx, w *storagev1.MutexWaiterRecord) bool {
	return core.Since(r, core.Format15) && overLimit(r, w.GetParts(), "", nil) != nil
}

// plainBlockedWith returns a wait and those without a bound that keep something which it waits for,
// and so on.
func plainBlockedWith(r core.Tx, caller *blocked) []*blocked {
	known, asked := []*blocked{caller}, map[string]bool{}
	for i := 0; i < len(known); i++ {
		for _, name := range known[i].wants() {
			if asked[name] {
				continue
			}
			asked[name] = true
			scanKept(r, name, func(b *blocked) bool {
				if plainUnbounded(r, b.Waiter) &&
					!slices.ContainsFunc(known, func(other *blocked) bool { return other.Ticket == b.Ticket }) {
					known = append(known, b)
				}
				return len(known) < maxGraphWaits
			})
		}
	}
	return known
}

// plainEndsWithout reports whether a wait ends once all holds have ended but those that the waits in
// stuck keep.
func plainEndsWithout(r core.Tx, b *blocked, stuck []*blocked) bool {
	for _, name := range b.wants() {
		m, canceled := plainLasting(r, name, stuck), plainCanceled(r, b.Waiter)
		if canceled && name != b.at {
			continue
		}
		if m.LeaseId != 0 || !canceled && !fitsLater(r, name, m, b.Waiter) {
			return false
		}
		if partOf(name, b.Waiter).GetUnits() > 0 && sharesAlready(r, name, b.Waiter) {
			continue
		}
		stops, before := false, 0
		mutexWaiters.Scan(r, name, func(p *core.Queued[*storagev1.MutexWaiterRecord]) bool {
			if before++; p.Ticket >= b.Ticket || before > maxWaitersAhead {
				return false
			}
			stops = plainUnbounded(r, p.Waiter) && !plainCanceled(r, p.Waiter) && !fitsLater(r, name, m, p.Waiter)
			return !stops
		})
		if stops {
			return false
		}
	}
	return true
}

// plainLasting returns a mutex as it is once all holds have ended but those that waits in stuck keep.
func plainLasting(r core.Tx, name string, stuck []*blocked) *storagev1.MutexRecord {
	now, later, seen := loadMutex(r, name), &storagev1.MutexRecord{}, map[uint32]bool{}
	if now.Limit > 0 {
		later.Limited, later.Limit = now.Limited, now.Limit
	}
	var kept []*logv1.HoldRef
	for _, b := range stuck {
		for _, hold := range b.Waiter.GetKeeps() {
			if hold.GetName() == name && (core.Since(r, core.Format15) || hold == b.keeping(name)) {
				kept = append(kept, hold)
			}
		}
	}
	for _, hold := range kept {
		if seen[hold.GetSlot()] || checkHold(r, now, hold) != nil {
			continue
		}
		seen[hold.GetSlot()] = true
		if now.LeaseId != 0 {
			later.LeaseId = now.LeaseId
			continue
		}
		later.Used += loadShare(r, name, hold.GetSlot()).Units
		if now.Upgradable == hold.GetSlot()+1 {
			later.Upgradable = now.Upgradable
		}
	}
	return later
}

// plainWayBack returns the shortest circle of stuck waits through the caller's.
func plainWayBack(r core.Reader, caller *blocked, stuck []*blocked) []*logv1.Blocked {
	type step struct {
		*blocked
		from *step
		by   string // what the one before waits for
	}
	steps, seen := []*step{{blocked: caller}}, map[*blocked]bool{}
	for i := 0; i < len(steps); i++ {
		for _, name := range steps[i].wants() {
			if caller.keeping(name) != nil {
				cycle := []*logv1.Blocked{}
				waits := name
				for s := steps[i]; s != nil; s = s.from {
					holds := s.by
					if s.from == nil {
						holds = name
					}
					cycle = append(cycle, &logv1.Blocked{Card: s.Waiter.Card, LeaseId: s.Waiter.LeaseId, Holds: holds, WaitsFor: waits})
					waits = s.by
				}
				slices.Reverse(cycle)
				return cycle
			}
			for _, b := range stuck {
				if !seen[b] && b.keeping(name) != nil {
					seen[b] = true
					steps = append(steps, &step{b, steps[i], name})
				}
			}
		}
	}
	return nil
}

// fitsLater reports whether a mutex has room for a waiter, who may wait for those who share it
// with him.
func fitsLater(r core.Reader, name string, m *storagev1.MutexRecord, w *storagev1.MutexWaiterRecord) bool {
	if w.GetUpgrades() == 0 {
		return fits(m, partOf(name, w))
	}
	own := int64(0)
	if m.Upgradable == w.GetUpgrades() {
		own = loadShare(r, name, w.GetUpgrades()-1).GetUnits()
	}
	return m.LeaseId == 0 && m.Used == own
}
