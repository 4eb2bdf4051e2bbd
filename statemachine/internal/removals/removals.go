// Package removals keeps the latest removals of service instances, so that a balancer that has missed them can
// learn which instances only expired. It is not part of the replicated state: a replica records what it has
// applied since it started.
package removals

import (
	"strings"
	"sync"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// kept is how many removals a shard keeps.
const kept = 8192

// History has the removals of one shard. It is safe for concurrent use, and its zero value is empty.
type History struct {
	mu   sync.Mutex
	ring []removal
	next int // counts all that were added
}

type removal struct {
	namespace            uint32
	service, id, address string
	expiredMs            int64 // as in the InstanceEvent
}

// Record adds the removals in the events of a commit.
func (h *History) Record(events []*queryv1.Event) {
	for _, event := range events {
		if change := event.GetInstance(); change.GetRemoved() {
			h.add(event.GetNamespaceId(), change)
		}
	}
}

func (h *History) add(namespace uint32, change *queryv1.InstanceEvent) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.next == 0 && change.GetExpiredMs() == 0 {
		return // it matters only after an expiry
	}
	if len(h.ring) < kept {
		h.ring = append(h.ring, removal{})
	}
	i := change.GetInstance() // its texts may be parts of a large command
	h.ring[h.next%kept] = removal{namespace, strings.Clone(i.GetService()), strings.Clone(i.GetId()), strings.Clone(i.GetAddress()), change.GetExpiredMs()}
	h.next++
}

// Reset forgets all removals, because later ones were missed.
func (h *History) Reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ring, h.next = nil, 0
}

// Expired returns the instances of a service that have expired since a Unix time, newest first. It leaves out those
// whose ID or address was removed again.
func (h *History) Expired(namespace uint32, service string, sinceMs int64) (expired []*queryv1.ExpiredInstance) {
	h.mu.Lock()
	defer h.mu.Unlock()
	ids, addresses := make(map[string]bool), make(map[string]bool)
	for n := h.next - 1; n >= h.next-len(h.ring); n-- {
		r := &h.ring[n%kept]
		if r.expiredMs != 0 && r.expiredMs < sinceMs {
			break
		}
		if r.namespace != namespace || r.service != service {
			continue
		}
		if r.expiredMs != 0 && !ids[r.id] && !addresses[r.address] {
			expired = append(expired, &queryv1.ExpiredInstance{Id: r.id, Address: r.address, ExpiredMs: r.expiredMs})
		}
		ids[r.id], addresses[r.address] = true, true
	}
	return expired
}
