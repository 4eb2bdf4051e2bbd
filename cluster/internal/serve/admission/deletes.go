package admission

import (
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Deleted keys move to the history (decision 0002), so until a compaction they take their space twice. A
// leader therefore logs no delete that moves more bytes than every node can spare.

const (
	// smallDelete is how many bytes a command may move to the history regardless of the
	// free space, like any other small command.
	smallDelete = 4 << 10
	// grantLasts is the least time for which a granted delete counts in addition to
	// what the disks show: enough to apply it everywhere and to check the disks again.
	// The most is twice that.
	grantLasts = 2 * time.Second
)

// movedBytes returns the most bytes that a command's deletes can move to the history. Both
// branches of a transaction count, since the branch is only chosen when it is applied.
func movedBytes(state replica.State, encoded []byte) (bytes int64) {
	entry.Deletes(encoded, func(namespace uint32, key, rangeEnd []byte) { bytes += state.KeyBytes(namespace, key, rangeEnd) })
	return bytes
}

// deleteGrants has the bytes that were granted in the current period of grantLasts, and in the one before.
type deleteGrants struct {
	mu                sync.Mutex
	began             time.Time
	current, previous int64
}

// grant reserves bytes, or returns false if too little of spare is left.
func (d *deleteGrants) grant(bytes, spare int64, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch since := now.Sub(d.began); {
	case since >= 2*grantLasts:
		d.began, d.current, d.previous = now, 0, 0
	case since >= grantLasts:
		d.began, d.current, d.previous = now, 0, d.current
	}
	if bytes > spare-d.current-d.previous {
		return false
	}
	d.current += bytes
	return true
}

func (d *deleteGrants) refund(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.current = max(0, d.current-bytes)
}
