package pipeline

import (
	"sync"
	"time"
)

// A client is referred to the leader, which saves it a hop, after frequentWrites changes without a pause of writePause.
// The others stay where they are, so that all nodes share the cost of their connections and renewals.
const frequentWrites, writePause = 16, 500 * time.Millisecond

// writeRun counts the changes of a stream since its last pause.
type writeRun struct {
	mu       sync.Mutex
	answered time.Time
	count    int
}

// add counts changes that have just been decided, and reports whether they are frequent.
func (w *writeRun) add(began time.Time, changes int) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if began.Sub(w.answered) >= writePause {
		w.count = 0
	}
	w.answered, w.count = time.Now(), min(w.count+changes, frequentWrites)
	return w.count == frequentWrites
}

// writeHint returns the URLs that the answers to changes recommend, or nil. A slow node refers all writers (promise N1).
func (p *pipe) writeHint(shard uint64, began time.Time, changes int) []string {
	if p.writes.add(began, changes) || p.Edge.Lags() {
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
