package mutex

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// GetMutex returns the holder of a mutex and its waiters. An unused name is a free
// mutex.
func GetMutex(r core.Reader, q *queryv1.GetMutex) (*queryv1.GetMutexResult, *logv1.Refusal) {
	info := mutexInfo(r, q.GetName(), loadMutex(r, q.GetName()))
	if q.GetWaiters() <= 0 {
		return &queryv1.GetMutexResult{Mutex: info}, nil
	}
	page := core.NewPage(q.GetWaiters())
	mutexWaiters.Scan(r, q.GetName(), func(p *core.Queued[*storagev1.MutexWaiterRecord]) bool {
		if !page.Reserve() {
			return false
		}
		info.Waiters = append(info.Waiters, &queryv1.MutexWaiter{
			Ticket:   p.Ticket,
			LeaseId:  p.Waiter.LeaseId,
			Position: int64(len(info.Waiters)) + 1,
			Card:     p.Waiter.Card,
			Parts:    p.Waiter.Parts,
		})
		return true
	})
	sharers := core.NewPage(q.GetWaiters())
	scanShares(r, q.GetName(), func(slot uint32, share *storagev1.MutexShareRecord) bool {
		if sharers.Reserve() {
			info.Sharers = append(info.Sharers, shareHold(r, slot, share))
			return true
		}
		return false
	})
	tellWaits(r, info, core.NewPage(q.GetWaiters()))
	info.AnyOf = anyOf(r, info)
	return &queryv1.GetMutexResult{Mutex: info}, nil
}

// tellWaits adds to the holds of a mutex the mutexes that their holders wait for while they keep them.
func tellWaits(r core.Reader, info *queryv1.MutexInfo, waits *core.Page) {
	scanKept(r, info.Name, func(b *blocked) bool {
		if !waits.Reserve() {
			return false
		}
		for _, hold := range append(info.Sharers[:len(info.Sharers):len(info.Sharers)], info.Hold) {
			if hold != nil && slices.ContainsFunc(b.Waiter.GetKeeps(), func(kept *logv1.HoldRef) bool {
				return kept.GetName() == info.Name && kept.GetToken() == hold.Token && kept.GetSlot() == hold.Slot
			}) {
				hold.WaitsFor = append(hold.WaitsFor, b.at)
			}
		}
		return true
	})
}

// ListMutexes returns the mutexes that are held, waited for or delayed, by name.
func ListMutexes(r core.Reader, q *queryv1.ListMutexes) (*queryv1.ListMutexesResult, *logv1.Refusal) {
	page := core.NewPage(q.GetLimit())
	result := &queryv1.ListMutexesResult{}
	core.ListNames(r, keys.Mutex, q.GetPrefix(), q.GetAfter(), q.GetVisible(), func(name string, key, value []byte) bool {
		m := &storagev1.MutexRecord{}
		core.Decode(key, value, m)
		if mutexIsFree(m) && m.Waiting == 0 && m.DelayedUntilMs == 0 && !m.Limited {
			return true
		}
		if !page.Reserve() {
			result.More = true
			return false
		}
		result.Mutexes = append(result.Mutexes, mutexInfo(r, name, m))
		return true
	})
	return result, nil
}

func mutexInfo(r core.Reader, name string, m *storagev1.MutexRecord) *queryv1.MutexInfo {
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
func scanKept(r core.Reader, name string, visit func(*blocked) bool) {
	scanKeptTickets(r, name, func(ticket int64, at string) bool {
		return visit(&blocked{mutexWaiters.Find(r, at, ticket), at})
	})
}

// maxGraphFanOut limits the holders and the waiters that are read of one mutex, and the holds or
// waits of one session.
const maxGraphFanOut = 100

// anyOf returns MutexInfo.any_of. It stops counting just above the number of holders whose waits a
// graph has.
func anyOf(r core.Reader, m *queryv1.MutexInfo) int32 {
	if m.Used == 0 || m.Waiting == 0 {
		return 0
	}
	if head := mutexWaiters.Head(r, m.Name); head == nil || partOf(m.Name, head.Waiter).GetUnits() == 0 {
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
