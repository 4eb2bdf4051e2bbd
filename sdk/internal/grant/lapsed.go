package grant

import (
	"maps"
	"slices"
	"sync"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Lapsed has the leases of sessions that ended here although the service may
// still keep them, for example after an outage. Nothing in this process uses what
// they own, so it may be replaced.
type Lapsed struct {
	mu    sync.Mutex // protects cards
	cards map[int64]*conclavev1.Card
}

func (l *Lapsed) add(id int64, card *conclavev1.Card) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cards == nil {
		l.cards = make(map[int64]*conclavev1.Card)
	}
	l.cards[id] = card
}

// Remove forgets a lease that has ended, or that is in use again.
func (l *Lapsed) Remove(id int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.cards, id)
}

// Has reports whether a lease of this host and process is lapsed. Another process may have
// taken the ID of one that has ended.
func (l *Lapsed) Has(id int64, host string, pid int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	own := l.cards[id]
	return own != nil && own.GetHost() == host && own.GetPid() == pid
}

// IDs returns the leases in no particular order.
func (l *Lapsed) IDs() []int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.cards))
}

// Empty reports whether no lease is lapsed.
func (l *Lapsed) Empty() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.cards) == 0
}
