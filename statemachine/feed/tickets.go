package feed

import queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"

// endedTickets summarizes the ends of tickets that a feed has published. With it, most waiters need not read their
// ticket, which would force the store's merged commits into Pebble.
type endedTickets struct {
	// since is the log index after which it has seen every end.
	since uint64
	// highest has the highest of those tickets, by namespace.
	highest map[uint32]int64
}

func (t *endedTickets) record(events []*queryv1.Event) {
	for _, event := range events {
		if end := event.GetTicket(); end != nil {
			t.highest[event.GetNamespaceId()] = max(t.highest[event.GetNamespaceId()], end.GetTicket())
		}
	}
}

// restart forgets what was published up to a log index.
func (t *endedTickets) restart(index uint64) {
	t.since = index
	clear(t.highest)
}

// WillSeeEnd reports whether a ticket of the subscription's namespace, which the entry at a log index has created,
// certainly did not end before the subscription began.
func (s *Subscription) WillSeeEnd(ticket int64, created uint64) bool {
	f := s.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	return created > f.mu.ended.since && ticket > f.mu.ended.highest[s.filter.namespace]
}
