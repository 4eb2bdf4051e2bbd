// Package holds keeps the latest holds of recently released mutexes in a fixed amount of memory. It is
// not part of the replicated state: a replica records what it has applied since it started.
package holds

import (
	"strings"
	"sync"

	"github.com/conclavehq/conclave/internal/text/match"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// perMutex is how many holds of one mutex are kept.
	perMutex = 8
	// perGeneration is the number of mutexes in one map. Between one and two times as many are kept.
	perGeneration = 250
	// maxTextBytes is the size to which identities and reasons are cut.
	maxTextBytes = 128
)

// History has the holds of one shard. It is safe for concurrent use, and its zero value is empty.
type History struct {
	mu sync.Mutex
	// Mutexes that had waiters, lost a hold or were read are kept apart, so that a stream of
	// uncontended ones does not evict them.
	notable, others generations
}

type mutexID struct {
	namespace uint32
	name      string
}

// ring has the holds of one mutex. next counts all that were added.
type ring struct {
	id    mutexID
	holds [perMutex]hold
	next  int
}

type hold struct {
	token, leaseID, sinceMs, endedMs int64
	identity                         string
	lost                             *queryv1.LostEvent // only the texts; nil if it was released
}

// generations is a map that forgets the entries that were used least recently.
type generations struct{ young, old map[mutexID]*ring }

func (g *generations) find(id mutexID) *ring {
	if r := g.young[id]; r != nil {
		return r
	}
	r := g.old[id]
	if r != nil {
		delete(g.old, id)
		g.add(r)
	}
	return r
}

func (g *generations) add(r *ring) {
	if len(g.young) >= perGeneration || g.young == nil {
		clear(g.old)
		if g.old, g.young = g.young, g.old; g.young == nil {
			g.young = make(map[mutexID]*ring)
		}
	}
	g.young[r.id] = r
}

// find returns the ring of a mutex, or nil. If notable is set, it keeps the ring longer.
func (h *History) find(id mutexID, notable bool) *ring {
	if r := h.notable.find(id); r != nil {
		return r
	}
	r := h.others.find(id)
	if r != nil && notable {
		delete(h.others.young, id)
		h.notable.add(r)
	}
	return r
}

// Record adds the holds that ended in the events of a commit. The loss of a hold precedes its end.
func (h *History) Record(events []*queryv1.Event) {
	var lost *queryv1.LostEvent
	for _, event := range events {
		switch body := event.GetBody().(type) {
		case *queryv1.Event_Lost:
			if body.Lost.GetKind() == queryv1.LostEvent_KIND_MUTEX {
				lost = body.Lost
			}
		case *queryv1.Event_HoldEnded:
			h.add(event.GetNamespaceId(), body.HoldEnded, lost)
			lost = nil
		}
	}
}

func (h *History) add(namespace uint32, ended *queryv1.EndedHold, lost *queryv1.LostEvent) {
	id, notable := mutexID{namespace, ended.GetName()}, ended.GetContended() || lost != nil
	next := hold{
		token: ended.GetToken(), leaseID: ended.GetLeaseId(), sinceMs: ended.GetCard().GetSinceMs(), endedMs: ended.GetEndedMs(),
		identity: ended.GetCard().GetIdentity(),
	}
	if lost != nil {
		next.lost = &queryv1.LostEvent{Cause: lost.GetCause(), Reason: short(lost.GetReason()), Actor: short(lost.GetActor()), User: short(lost.GetUser())}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.find(id, notable)
	if r == nil {
		id.name = strings.Clone(id.name) // it may be a part of a large command
		if r = (&ring{id: id}); notable {
			h.notable.add(r)
		} else {
			h.others.add(r)
		}
	}
	if last := r.holds[(r.next+perMutex-1)%perMutex].identity; last == next.identity {
		next.identity = last // no allocation
	} else {
		next.identity = short(next.identity)
	}
	r.holds[r.next%perMutex] = next
	r.next++
}

func short(text string) string {
	if len(text) <= maxTextBytes {
		return strings.Clone(text)
	}
	return string(match.Preview([]byte(text), maxTextBytes)) + "…"
}

// List returns the holds of a mutex, newest first.
func (h *History) List(namespace uint32, name string) (holds []*queryv1.EndedHold) {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.find(mutexID{namespace, name}, true)
	for i := 1; r != nil && i <= min(r.next, perMutex); i++ {
		past := &r.holds[(r.next-i)%perMutex]
		holds = append(holds, &queryv1.EndedHold{
			Name: name, Token: past.token, LeaseId: past.leaseID, EndedMs: past.endedMs,
			Card:  &logv1.Card{Identity: past.identity, SinceMs: past.sinceMs},
			Cause: past.lost.GetCause(), Reason: past.lost.GetReason(), Actor: past.lost.GetActor(), User: past.lost.GetUser(),
		})
	}
	return holds
}
