package recipes

import (
	"math"
	"math/bits"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// A mutex is held by one session alone, or shared. Each request says how much of it is
// wanted: all of it, or some units of a number that may be in use at a time. So a
// read-write lock is a mutex of which readers take one unit each, and a semaphore one of
// which all take units. All wait in the same line.

// maxUsed limits how many units of a mutex can be in use, and so how many share it.
const maxUsed = 10_000

// newest is the ticket of a request that has none yet.
const newest = math.MaxInt64

// partOf returns what a waiter wants of a mutex.
func partOf(name string, w *storagev1.MutexWaiterRecord) *logv1.LockPart {
	for _, part := range w.GetParts() {
		if part.GetName() == name {
			return part
		}
	}
	return nil // the mutex alone
}

// wantedBy returns the mutexes that a waiter wants, who stands in the line of at.
func wantedBy(w *storagev1.MutexWaiterRecord, at string) []string {
	if len(w.GetParts()) == 0 {
		return []string{at}
	}
	names := make([]string, len(w.GetParts()))
	for i, part := range w.GetParts() {
		names[i] = part.GetName()
	}
	return names
}

// fits reports whether a mutex has room for a request, whoever came before it.
func fits(m *storagev1.MutexRecord, part *logv1.LockPart) bool {
	switch {
	case m.LeaseId != 0 || m.Limited && m.Limit == 0:
		return false
	case part.GetUnits() == 0:
		return m.Used == 0
	case part.GetUpgradable() && m.Upgradable != 0:
		return false
	}
	room := int64(maxUsed)
	if part.GetRoom() > 0 {
		room = min(room, part.GetRoom())
	}
	if m.Limited {
		room = min(room, m.Limit)
	}
	return m.Used+part.GetUnits() <= room
}

// overLimit refuses a request for more units of a mutex than its limit. m is the record of at.
func overLimit(r Reader, parts []*logv1.LockPart, at string, m *storagev1.MutexRecord) *logv1.Refusal {
	for _, part := range parts {
		rec := m
		if part.GetName() != at {
			rec = loadMutex(r, part.GetName())
		}
		if exceeds(part, rec.Limit) {
			return refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "the limit of mutex %q is %d", part.GetName(), rec.Limit)
		}
	}
	return nil
}

// exceeds reports whether a part can never fit a limit. A limit of 0 is none, or a pause.
func exceeds(part *logv1.LockPart, limit int64) bool { return 0 < limit && limit < part.GetUnits() }

// mayHave reports whether a mutex has room for a request and nobody is before it.
func mayHave(r Reader, name string, m *storagev1.MutexRecord, w *storagev1.MutexWaiterRecord, ticket int64) bool {
	part := partOf(name, w)
	switch {
	case !fits(m, part):
		return false
	case m.DelayedUntilMs != 0 && (m.KeptFor == 0 || m.KeptFor < ticket):
		return false
	case part.GetUnits() > 0 && sharesAlready(r, name, w):
		return true // whoever is before it waits for the caller, too
	case m.Upgrade != 0:
		return false
	case m.Waiting == 0:
		return true
	}
	first := mutexLine.first(r, name)
	return first == nil || first.ticket >= ticket
}

// sharesAlready reports whether a request keeps a share of a mutex.
func sharesAlready(r Reader, name string, w *storagev1.MutexWaiterRecord) bool {
	return slices.ContainsFunc(w.GetKeeps(), func(hold *logv1.HoldRef) bool {
		return hold.GetName() == name && loadShare(r, name, hold.GetSlot()).GetToken() == hold.GetToken()
	})
}

// busyPart returns the first of the mutexes that a request wants in which it has no room yet,
// apart from the one with the name except; empty if there is none.
func busyPart(r Reader, w *storagev1.MutexWaiterRecord, ticket int64, except string) string {
	for _, part := range w.GetParts() {
		if name := part.GetName(); name != except && !mayHave(r, name, loadMutex(r, name), w, ticket) {
			return name
		}
	}
	return ""
}

// takeParts gives a session what it asked for, and returns the slot of each part and the
// mutexes, apart from the one called at, in which there may be room for others now. m is the
// record of at, and saved by the caller.
func takeParts(tx Tx, w *storagev1.MutexWaiterRecord, ticket int64, at string, m *storagev1.MutexRecord) (slots []uint32, more []string) {
	if len(w.GetParts()) == 0 {
		stopDelay(tx, at, m) // it may be kept for a request that came later
		holdMutex(tx, at, m, w, ticket)
		return nil, nil
	}
	for _, part := range w.GetParts() {
		name, rec := part.GetName(), m
		if name != at {
			rec = loadMutex(tx, name)
		}
		stopDelay(tx, name, rec)
		if part.GetUnits() == 0 {
			holdMutex(tx, name, rec, w, ticket)
			slots = append(slots, 0)
		} else {
			slots = append(slots, takeShare(tx, part, rec, w, ticket))
		}
		if name == at {
			continue
		}
		saveMutex(tx, name, rec)
		if part.GetUnits() == 0 {
			emitMutex(tx, name, rec)
		} else if rec.Waiting > 0 {
			more = append(more, name)
		}
	}
	return slots, more
}

// lowestSlot returns the lowest slot that is not in use.
func lowestSlot(slots []byte) uint32 {
	for i, used := range slots {
		if used != math.MaxUint8 {
			return uint32(i*8 + bits.TrailingZeros8(^used))
		}
	}
	return uint32(len(slots) * 8)
}

// setSlot returns slots, of which one is in use from now on or not any more. The caller's are
// not changed.
func setSlot(slots []byte, slot uint32, used bool) []byte {
	slots = slices.Clone(slots)
	for int(slot/8) >= len(slots) {
		slots = append(slots, 0)
	}
	if used {
		slots[slot/8] |= 1 << (slot % 8)
	} else {
		slots[slot/8] &^= 1 << (slot % 8)
	}
	for len(slots) > 0 && slots[len(slots)-1] == 0 {
		slots = slots[:len(slots)-1]
	}
	return slots
}
