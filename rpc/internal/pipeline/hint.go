package pipeline

import (
	"sync"
	"time"
)

// frequentWrites is from how many changes in a second a client is referred to the leader, which saves it a hop.
// The others stay where they are, so that all nodes share the cost of their connections and renewals.
const frequentWrites = 16

// writeRate counts the changes of a stream in the current second.
type writeRate struct {
	mu    sync.Mutex
	since time.Time
	count int
}

// add counts changes, and reports whether they are frequent.
func (w *writeRate) add(now time.Time, changes int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.since) >= time.Second {
		w.since, w.count = now, 0
	}
	w.count += changes
	return w.count >= frequentWrites
}

// writeHint returns the URLs that the answers to changes recommend, or nil.
func (p *pipe) writeHint(shard uint64, now time.Time, changes int) []string {
	if p.writes.add(now, changes) {
		return p.Cluster.LeaderURLs(shard)
	}
	return p.readHint(shard)
}

func (p *pipe) readHint(shard uint64) []string {
	if p.ReadHint == nil {
		return nil
	}
	return p.ReadHint(shard)
}
