package recipes

import (
	"fmt"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// GetMutex returns the holder of a mutex and its waiters. An unused name is a free
// mutex.
func GetMutex(r Reader, q *queryv1.GetMutex) (*queryv1.GetMutexResult, *logv1.Refusal) {
	info := mutexInfo(r, q.GetName(), loadMutex(r, q.GetName()))
	if q.GetWaiters() <= 0 {
		return &queryv1.GetMutexResult{Mutex: info}, nil
	}
	page := newPage(q.GetWaiters())
	mutexLine.scan(r, q.GetName(), func(p *place[*storagev1.MutexWaiterRecord]) bool {
		if !page.reserve() {
			return false
		}
		info.Waiters = append(info.Waiters, &queryv1.MutexWaiter{
			Ticket:   p.ticket,
			LeaseId:  p.waiter.LeaseId,
			Position: int64(len(info.Waiters)) + 1,
			Card:     p.waiter.Card,
			Parts:    p.waiter.Parts,
		})
		return true
	})
	sharers := newPage(q.GetWaiters())
	scanShares(r, q.GetName(), func(slot uint32, share *storagev1.MutexShareRecord) bool {
		if sharers.reserve() {
			info.Sharers = append(info.Sharers, shareHold(r, slot, share))
			return true
		}
		return false
	})
	tellWaits(r, info, newPage(q.GetWaiters()))
	info.AnyOf = anyOf(r, info)
	return &queryv1.GetMutexResult{Mutex: info}, nil
}

// tellWaits adds to the holds of a mutex what somebody waits for who keeps them until then.
func tellWaits(r Reader, info *queryv1.MutexInfo, waits *page) {
	scanKept(r, info.Name, func(b *blocked) bool {
		if !waits.reserve() {
			return false
		}
		for _, hold := range append(info.Sharers[:len(info.Sharers):len(info.Sharers)], info.Hold) {
			if hold != nil && slices.ContainsFunc(b.waiter.GetKeeps(), func(kept *logv1.HoldRef) bool {
				return kept.GetName() == info.Name && kept.GetToken() == hold.Token && kept.GetSlot() == hold.Slot
			}) {
				hold.WaitsFor = append(hold.WaitsFor, b.at)
			}
		}
		return true
	})
}

// ListMutexes returns the mutexes that are held, waited for or delayed, by name.
func ListMutexes(r Reader, q *queryv1.ListMutexes) (*queryv1.ListMutexesResult, *logv1.Refusal) {
	page := newPage(q.GetLimit())
	result := &queryv1.ListMutexesResult{}
	listNames(r, keys.Mutex, q.GetPrefix(), q.GetAfter(), q.GetVisible(), func(name string, key, value []byte) bool {
		m := &storagev1.MutexRecord{}
		decode(key, value, m)
		if mutexIsFree(m) && m.Waiting == 0 && m.DelayedUntilMs == 0 && !m.Limited {
			return true
		}
		if !page.reserve() {
			result.More = true
			return false
		}
		result.Mutexes = append(result.Mutexes, mutexInfo(r, name, m))
		return true
	})
	return result, nil
}

func mutexInfo(r Reader, name string, m *storagev1.MutexRecord) *queryv1.MutexInfo {
	info := &queryv1.MutexInfo{
		Name:      name,
		Hold:      mutexHold(r, m),
		Waiting:   m.Waiting,
		LastBreak: m.LastBreak,
		Used:      m.Used,
	}
	if m.Limited {
		info.Limit = &m.Limit
	}
	if m.Used > 0 {
		if slot, share := firstShare(r, name); share != nil {
			info.Hold = shareHold(r, slot, share)
		}
	}
	if m.DelayedUntilMs != 0 {
		info.DelayedForMs = max(1, m.DelayedUntilMs-int64(r.Clock()))
	}
	return info
}

// mutexHold returns the hold of who is alone in a mutex, nil if nobody is.
func mutexHold(r Reader, m *storagev1.MutexRecord) *queryv1.MutexHold {
	if m.LeaseId == 0 {
		return nil
	}
	return &queryv1.MutexHold{
		Token:       m.Token,
		LeaseId:     m.LeaseId,
		Count:       m.Count,
		Card:        m.Card,
		ExpiresInMs: expiresIn(r, m.LeaseId),
		LockDelayMs: m.LockDelayMs,
	}
}

// shareHold returns the hold of one who shares a mutex.
func shareHold(r Reader, slot uint32, share *storagev1.MutexShareRecord) *queryv1.MutexHold {
	hold := &queryv1.MutexHold{
		Token:       share.Token,
		LeaseId:     share.LeaseId,
		Card:        share.Card,
		LockDelayMs: share.LockDelayMs,
		Units:       share.Units,
		Slot:        slot,
	}
	if share.LeaseId == 0 {
		hold.DelayedForMs = max(1, share.DelayedUntilMs-int64(r.Clock()))
		return hold
	}
	hold.Count, hold.ExpiresInMs = 1, expiresIn(r, share.LeaseId)
	return hold
}

// emitMutex emits who is alone in a mutex, or that nobody has any of it.
func emitMutex(tx Tx, name string, m *storagev1.MutexRecord) { emitHold(tx, name, mutexHold(tx, m)) }

func emitHold(tx Tx, name string, hold *queryv1.MutexHold) {
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_Mutex{Mutex: &queryv1.MutexEvent{Name: name, Hold: hold}}})
}

// emitEnded emits the end of a hold.
func emitEnded(tx Tx, hold *queryv1.EndedHold) {
	hold.EndedMs = tx.WallMS()
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_HoldEnded{HoldEnded: hold}})
}

// emitLostMutex notifies a holder that it has lost its hold.
func emitLostMutex(tx Tx, name string, hold *queryv1.MutexHold, cause, reason, actor string) {
	emitLost(tx, &queryv1.LostEvent{
		Kind:    queryv1.LostEvent_KIND_MUTEX,
		Name:    name,
		Token:   hold.Token,
		Slot:    hold.Slot,
		LeaseId: hold.LeaseId,
		Cause:   cause,
		Reason:  reason,
		Actor:   actor,
	})
}

// scanNames visits the records of a table keyed by name whose names start with prefix
// and, unless after is empty, come after it.
func scanNames(r Reader, table keys.Table, prefix, after string, visit func(name string, key, value []byte) bool) {
	listNames(r, table, prefix, after, nil, visit)
}

// listNames does so for visible names alone.
func listNames(r Reader, table keys.Table, prefix, after string, visible *queryv1.Visible, visit func(name string, key, value []byte) bool) {
	header := keys.Prefix(r.Namespace(), table)
	start := append(keys.Prefix(r.Namespace(), table), prefix...)
	end := keys.After(start)
	if after != "" && after >= prefix {
		start = keys.After(keys.Name(keys.Prefix(r.Namespace(), table), after))
	}
	scanVisible(r, visible, start, end, func(key, value []byte) bool {
		name, _, err := keys.ReadName(key[len(header):])
		if err != nil || !strings.HasPrefix(name, prefix) {
			panic(fmt.Sprintf("recipes: key %x is not that of a name: %v", key, err))
		}
		return visit(name, key, value)
	})
}
