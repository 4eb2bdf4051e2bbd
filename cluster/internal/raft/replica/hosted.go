package replica

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lni/dragonboat/v4"
	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/internal/callstack"
)

// hosted wraps a Machine for Dragonboat. It passes errors and events to the Replica that
// Dragonboat would not report.
type hosted struct {
	Machine
	replica *Replica

	// opened is closed after Open, and openErr is its error. openIndex is that of the state at its start.
	opened    chan struct{}
	openIndex uint64
	openErr   error
	// raftLog is set by Open. Later it may be too late to ask for it: Dragonboat unloads a
	// replica as soon as it replays its own removal.
	raftLog dragonboat.ReadonlyLogReader
	// mark is set before Open; it is nil if the replica was not started.
	mark *logMark
	// logged is the size of all entries applied since the start. grown gets a value whenever
	// that is another multiple of growth, and grownAt is the index at which it last was.
	logged  atomic.Int64
	growth  int64
	grown   chan struct{}
	grownAt atomic.Uint64

	close sync.Once
	// closed is set when the machine closes, which it does before this node stops if the
	// replica was removed.
	closed atomic.Bool
	// usable is done when saves must end, and saving is held for reading by each.
	usable   context.Context
	endSaves context.CancelFunc
	saving   sync.RWMutex
}

func newHosted(m Machine, r *Replica, growth int64) *hosted {
	h := &hosted{Machine: m, replica: r, opened: make(chan struct{}), growth: growth, grown: make(chan struct{}, 1)}
	h.usable, h.endSaves = context.WithCancel(context.Background())
	return h
}

// isOpen reports whether Open has succeeded, so that raftLog may be used.
func (h *hosted) isOpen() bool {
	select {
	case <-h.opened:
		return h.openErr == nil
	default:
		return false
	}
}

// awaitGrowth waits until a number of entries after an index are applied, or one of them has brought the
// log's size to a multiple of growth. Either condition persists, so a failed compaction is retried.
func (h *hosted) awaitGrowth(ctx context.Context, after, entries uint64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	applied := make(chan error, 1)
	go func() { applied <- h.WaitApplied(ctx, after+entries) }()
	for h.grownAt.Load() <= after {
		select {
		case err := <-applied:
			return err
		case <-h.grown:
		}
	}
	return nil
}

// Open returns the index of the state, which is already open: Dragonboat would panic at an error.
func (h *hosted) Open(stop <-chan struct{}) (uint64, error) {
	h.raftLog, h.openErr = withHost(h.replica.host.raft, func(nh *dragonboat.NodeHost) (dragonboat.ReadonlyLogReader, error) {
		return nh.GetLogReader(h.replica.shard)
	})
	close(h.opened)
	if h.openErr != nil { // the node is stopping
		<-stop
		return 0, dbsm.ErrOpenStopped
	}
	return h.openIndex, nil
}

// Update applies entries. Between a quarantine and the end of the replica, it drops them.
func (h *hosted) Update(entries []dbsm.Entry) ([]dbsm.Entry, error) {
	size := int64(0)
	for i := range entries {
		size += int64(len(entries[i].Cmd))
	}
	began := time.Now()
	out, err := h.Machine.Update(entries)
	h.replica.host.applies.Observe(time.Since(began))
	logged := h.logged.Add(size)
	if logged/h.growth != (logged-size)/h.growth {
		h.grownAt.Store(entries[len(entries)-1].Index)
		select {
		case h.grown <- struct{}{}:
		default:
		}
	}
	if err != nil && h.replica.Quarantined() != nil {
		h.replica.asLeader.Stop() // or it would propose the entries again
		return entries, nil
	}
	return out, err
}

// Sync fails after a quarantine, so that Dragonboat keeps the entries that the state lacks. The periodic call
// and the one after a recovery remove no such entries, and Dragonboat would panic at their error.
func (h *hosted) Sync() error {
	err := h.Machine.Sync()
	switch {
	case h.replica.Quarantined() == nil:
		return err
	case callstack.Has("/rsm.(*StateMachine).Handle"), callstack.Has(".(*node).recover"):
		return nil
	}
	return skipSnapshot{}
}

// skipSnapshot matches an unexported error of Dragonboat. It is one of the two at which Dragonboat skips a snapshot
// whose directory does not exist yet. At ErrSnapshotStopped, it would panic when it removes that directory.
type skipSnapshot struct{}

func (skipSnapshot) Error() string { return "snapshot out of date" }

func (s skipSnapshot) Is(target error) bool { return target.Error() == s.Error() }

// noSnapshot is the token of a snapshot that a damaged replica does not send.
type noSnapshot struct{}

// PrepareSnapshot leaves damage to SaveSnapshot, after which Dragonboat closes its connection.
func (h *hosted) PrepareSnapshot() (any, error) {
	if h.replica.Damage() != nil {
		return noSnapshot{}, nil
	}
	token, err := h.Machine.PrepareSnapshot()
	if h.replica.Quarantined() != nil {
		return noSnapshot{}, nil
	}
	return token, err
}

// SaveSnapshot fails if the replica was damaged at the start, or is quarantined before the end.
// ErrSnapshotStopped is the only error at which Dragonboat abandons a stream.
func (h *hosted) SaveSnapshot(token any, out io.Writer, stop <-chan struct{}) error {
	if _, none := token.(noSnapshot); none || h.replica.Quarantined() != nil {
		return dbsm.ErrSnapshotStopped
	}
	if err := h.Machine.SaveSnapshot(token, out, stop); h.replica.Quarantined() == nil {
		return err
	}
	return dbsm.ErrSnapshotStopped
}

// RecoverFromSnapshot skips log entries, which may include undecided batches of this
// node.
func (h *hosted) RecoverFromSnapshot(in io.Reader, stop <-chan struct{}) error {
	if err := h.replica.dropOverruled(); err != nil {
		return err
	}
	err := h.Machine.RecoverFromSnapshot(in, stop)
	h.replica.asLeader.Abandon()
	if err == nil {
		h.replica.log.Info().Uint64("index", h.Applied()).Msg("replaced the state with a snapshot from the leader")
	}
	return err
}

// Close can be called more than once: Dragonboat does not promise to call it at all.
func (h *hosted) Close() error {
	var err error
	h.close.Do(func() {
		h.closed.Store(true)
		h.endSaves()
		h.saving.Lock()
		defer h.saving.Unlock()
		if err = h.Machine.Close(); h.replica.Quarantined() != nil {
			err = nil // the log has all that the state lacks
		}
		if h.mark != nil {
			err = errors.Join(err, h.mark.close())
		}
	})
	return err
}
