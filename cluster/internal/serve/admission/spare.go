package admission

import (
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Two kinds of ending work store many bytes: deleted keys move to the history (decision 0002), and an ack stores
// its result. A leader logs neither beyond what every node's disk can spare, so what is in flight cannot fill a disk.

const (
	// smallWrite is how many bytes a command may store regardless of the free space, like any other small command.
	smallWrite = 4 << 10
	// grantLasts is the least time for which granted bytes count in addition to what the disks show: enough to
	// apply the command everywhere and to check the disks again. The most is twice that.
	grantLasts = 2 * time.Second
	// ampleSpare is more than the results that can be committed in that time.
	ampleSpare = 4 << 30
)

// errNoSpareSpace is an overload, so the worker keeps its result and retries.
var errNoSpareSpace = &api.QuotaError{RetryAfter: time.Second, Message: "a node is too low on disk space to store the result now; try again"}

// checkSpare grants the bytes of a command's deletes and results, or rejects it.
func (b *batch) checkSpare(c *candidate) error {
	var moved, results int64
	if b.nodes.tight {
		moved = movedBytes(b.to.State(), c.encoded)
	}
	if b.nodes.spare < ampleSpare && len(c.encoded) > smallWrite {
		eachOperation(c.decode(), func(op operation) { results += int64(len(op.GetAckJob().GetResult())) })
	}
	switch bytes := moved + 2*results; { // a result is also in the log
	case moved+results <= smallWrite:
	case b.gate.spare.grant(bytes, b.nodes.spare, time.Now()):
		b.granted += bytes
	case b.resent(c):
	case moved > 0:
		return api.ErrNoSpace
	default:
		return errNoSpareSpace
	}
	return nil
}

// RejectsLarge reports whether a delete or a result has not fit within the last ten seconds.
func (g *Gate) RejectsLarge() bool {
	g.spare.mu.Lock()
	defer g.spare.mu.Unlock()
	return time.Since(g.spare.denied) < 10*time.Second
}

// movedBytes returns the most bytes that a command's deletes can move to the history. Both
// branches of a transaction count, since the branch is only chosen when it is applied.
func movedBytes(state replica.State, encoded []byte) (bytes int64) {
	entry.Deletes(encoded, func(namespace uint32, key, rangeEnd []byte) { bytes += state.KeyBytes(namespace, key, rangeEnd) })
	return bytes
}

// spareGrants has the bytes that were granted in the current period of grantLasts, and in the one before.
type spareGrants struct {
	mu                sync.Mutex
	began, denied     time.Time
	current, previous int64
}

// grant reserves bytes, or returns false if too little of spare is left.
func (d *spareGrants) grant(bytes, spare int64, now time.Time) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch since := now.Sub(d.began); {
	case since >= 2*grantLasts:
		d.began, d.current, d.previous = now, 0, 0
	case since >= grantLasts:
		d.began, d.current, d.previous = now, 0, d.current
	}
	if bytes > spare-d.current-d.previous {
		d.denied = now
		return false
	}
	d.current += bytes
	return true
}

func (d *spareGrants) refund(bytes int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.current = max(0, d.current-bytes)
}
