package mutex

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file decides whether a request can be granted now. A request is for a whole mutex, or for some
// units of a number that may be in use at a time. So a read-write lock is a mutex of which each reader
// takes one unit, and a semaphore is a mutex of which all holders take units. All use the same wait queue.

// maxParts limits how many mutexes one request may be for.
const maxParts = 16

// maxUsed limits how many units of a mutex can be in use, and so how many share it.
const maxUsed = 10_000

// partOf returns what a waiter wants of a mutex.
func partOf(name string, w *storagev1.MutexWaiterRecord) *logv1.LockPart {
	for _, part := range w.GetParts() {
		if part.GetName() == name {
			return part
		}
	}
	return nil // the mutex alone
}

// wantedBy returns the mutexes that a waiter in the queue of at wants.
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

// fits reports whether a request fits a mutex, regardless of earlier waiters.
func fits(m *storagev1.MutexRecord, part *logv1.LockPart) bool {
	switch {
	case m.LeaseId != 0 || m.Limited && m.Limit == 0:
		return false
	case part.GetUnits() == 0:
		return m.Used == 0
	case part.GetUpgradable() && m.Upgradable != 0:
		return false
	}
	capacity := int64(maxUsed)
	if part.GetRoom() > 0 {
		capacity = min(capacity, part.GetRoom())
	}
	if m.Limited {
		capacity = min(capacity, m.Limit)
	}
	return m.Used+part.GetUnits() <= capacity
}

// overLimit refuses a request for more units of a mutex than its limit. m is the record of at.
func overLimit(r core.Reader, parts []*logv1.LockPart, at string, m *storagev1.MutexRecord) *logv1.Refusal {
	for _, part := range parts {
		rec := m
		if part.GetName() != at {
			rec = loadMutex(r, part.GetName())
		}
		if exceeds(part, rec.Limit) {
			return core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "the limit of mutex %q is %d", part.GetName(), rec.Limit)
		}
	}
	return nil
}

// exceeds reports whether a part can never fit a limit. A limit of 0 is none, or a pause.
func exceeds(part *logv1.LockPart, limit int64) bool { return 0 < limit && limit < part.GetUnits() }

// mayHave reports whether a request fits a mutex and nobody is before it.
func mayHave(r core.Reader, name string, m *storagev1.MutexRecord, w *storagev1.MutexWaiterRecord, ticket int64) bool {
	part := partOf(name, w)
	switch {
	case !fits(m, part):
		return false
	case m.DelayedUntilMs != 0 && (m.KeptFor == 0 || m.KeptFor < ticket):
		return false
	case part.GetUnits() > 0 && sharesAlready(r, name, w):
		return true // the earlier waiters wait for the caller's share
	case m.Upgrade != 0:
		return false
	case m.Waiting == 0:
		return true
	}
	first := mutexWaiters.First(r, name)
	return first == nil || first.Ticket >= ticket
}

// sharesAlready reports whether a request keeps a share of a mutex.
func sharesAlready(r core.Reader, name string, w *storagev1.MutexWaiterRecord) bool {
	return slices.ContainsFunc(w.GetKeeps(), func(hold *logv1.HoldRef) bool {
		return hold.GetName() == name && loadShare(r, name, hold.GetSlot()).GetToken() == hold.GetToken()
	})
}

// busyPart returns the first of the mutexes that a request wants and does not fit yet,
// ignoring the mutex named except. It returns "" if the request fits all.
func busyPart(r core.Reader, w *storagev1.MutexWaiterRecord, ticket int64, except string) string {
	for _, part := range w.GetParts() {
		if name := part.GetName(); name != except && !mayHave(r, name, loadMutex(r, name), w, ticket) {
			return name
		}
	}
	return ""
}
