package recipes

import (
	"slices"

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
	mutexWaiters.scan(r, q.GetName(), func(p *queued[*storagev1.MutexWaiterRecord]) bool {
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

// scanKept visits the waits that keep a hold of a mutex.
func scanKept(r Reader, name string, visit func(*blocked) bool) {
	scanKeptTickets(r, name, func(ticket int64, at string) bool {
		return visit(&blocked{mutexWaiters.find(r, at, ticket), at})
	})
}

// maxGraphFanOut limits the holders and the waiters that are read of one mutex, and the holds or
// waits of one session.
const maxGraphFanOut = 100

// anyOf returns MutexInfo.any_of. It stops counting just above the number of holders whose waits a
// graph has.
func anyOf(r Reader, m *queryv1.MutexInfo) int32 {
	if m.Used == 0 || m.Waiting == 0 {
		return 0
	}
	if head := mutexWaiters.head(r, m.Name); head == nil || partOf(m.Name, head.waiter).GetUnits() == 0 {
		return 0
	}
	sessions, read := map[int64]bool{}, 0
	scanShares(r, m.Name, func(_ uint32, share *storagev1.MutexShareRecord) bool {
		sessions[share.LeaseId] = true // 0 is a lock delay, which ends by itself
		read++
		return read <= maxGraphFanOut
	})
	if read > maxGraphFanOut {
		return int32(read)
	}
	return int32(len(sessions))
}
