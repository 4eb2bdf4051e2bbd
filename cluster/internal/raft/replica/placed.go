package replica

import (
	"time"

	"github.com/conclavehq/conclave/statemachine/feed"
)

// sizeLasts is how long Size repeats a measurement.
const sizeLasts = 3 * time.Second

// Serving reports whether this node answers its reads from the replica. One that joins is
// incomplete, and one that leaves may never learn that it is out.
func (r *Replica) Serving() bool {
	return r.serving.Load() && !r.behind.Load() && r.Quarantined() == nil
}

// SetServing sets the result of Serving, unless the replica is not running.
func (r *Replica) SetServing(serving bool) { r.serving.Store(serving && r.started.Load()) }

// Position describes a state after it was read.
type Position struct {
	// Index is an index after which no entry is in what was read.
	Index uint64
	// Floor is the last permission floor that the shard received. It applies unless AuthDisabled is set.
	Floor        uint64
	AuthDisabled bool
}

// Merge returns the later index and the later floor of two positions. At one revision,
// authentication can only change from disabled to enabled.
func (p Position) Merge(other Position) Position {
	p.Index = max(p.Index, other.Index)
	if other.Floor > p.Floor || other.Floor == p.Floor && !other.AuthDisabled {
		p.Floor, p.AuthDisabled = other.Floor, other.AuthDisabled
	}
	return p
}

// Feed returns the replica's feed and history.
func (r *Replica) Feed() (*feed.Feed, feed.PartHistory) { return r.machine.Feed() }

// Position returns a position that covers everything read from the replica before the call.
func (r *Replica) Position() Position {
	index := r.machine.Visible()
	revision, floor := r.state.FloorRevision(), r.state.Floor()
	return Position{Index: index, Floor: max(revision, floor), AuthDisabled: floor == 0}
}

type measuredSize struct {
	bytes int64
	at    time.Time
}

// Size returns the size of the state, a few seconds old unless the replica is joining or leaving.
func (r *Replica) Size() int64 {
	size := r.size.Load()
	if size == nil || time.Since(size.at) > sizeLasts || !r.Serving() {
		size = &measuredSize{r.state.DiskBytes(), time.Now()}
		r.size.Store(size)
	}
	return size.bytes
}

// Pin exempts this replica's leadership from balancing: the current one, or else one in the next term.
func (r *Replica) Pin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.pinned = r.mu.leader.Term
	if r.mu.leader.Leader != r.id {
		r.mu.pinned++
	}
}

// Tenure returns how long the current leader has led, and whether its term is pinned.
func (r *Replica) Tenure() (led time.Duration, pinned bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.mu.led), r.mu.pinned != 0 && r.mu.pinned == r.mu.leader.Term
}
