// Package disconnects remembers the latest sessions that expired while they were disconnected. It is not
// part of the replicated state: a replica records what it has applied since it started.
package disconnects

import (
	"sync"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// perGeneration is the number of sessions in one map. Between one and two times as many are kept.
const perGeneration = 10_000

// History has the sessions of one shard. It is safe for concurrent use, and its zero value is empty.
type History struct {
	mu         sync.Mutex
	young, old map[session]bool
}

type session struct {
	namespace uint32
	leaseID   int64
}

// Record notes the leases that ended in the events of a commit.
func (h *History) Record(events []*queryv1.Event) {
	for _, event := range events {
		if ended := event.GetLease(); ended != nil {
			h.set(session{event.GetNamespaceId(), ended.GetLeaseId()}, ended.GetDisconnected())
		}
	}
}

func (h *History) set(s session, disconnected bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !disconnected { // the ID may have been reused
		delete(h.young, s)
		delete(h.old, s)
		return
	}
	if h.young == nil || len(h.young) >= perGeneration {
		h.old, h.young = h.young, make(map[session]bool)
	}
	h.young[s] = true
}

// Has reports whether the last lease with this ID is known to have expired while it was disconnected.
func (h *History) Has(namespace uint32, leaseID int64) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := session{namespace, leaseID}
	return h.young[s] || h.old[s]
}
