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
)

// hosted wraps a Machine for Dragonboat. It passes errors and events to the Replica that
// Dragonboat would not report.
type hosted struct {
	Machine
	replica *Replica

	// opened is closed after Open; openIndex and openErr are what it returned.
	opened    chan struct{}
	openIndex uint64
	openErr   error
	// raftLog is set by Open. Later it may be too late to ask for it: Dragonboat unloads a
	// replica as soon as it replays its own removal.
	raftLog dragonboat.ReadonlyLogReader
	// mark is set before Open; it is nil if the replica was not started.
	mark *appliedMark
	// logged is the size of all entries applied since the start. grown gets a value whenever
	// that is another multiple of growth.
	logged atomic.Int64
	growth int64
	grown  chan struct{}

	close sync.Once
	// closed is set when the machine closes, which it does before this node stops if the
	// replica was removed.
	closed atomic.Bool
}

func newHosted(m Machine, r *Replica, growth int64) *hosted {
	return &hosted{Machine: m, replica: r, opened: make(chan struct{}), growth: growth, grown: make(chan struct{}, 1)}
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

// awaitGrowth waits until the log entry at an index is applied, or the log has grown much.
func (h *hosted) awaitGrowth(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	applied := make(chan error, 1)
	go func() { applied <- h.WaitApplied(ctx, index) }()
	select {
	case err := <-applied:
		return err
	case <-h.grown:
		return nil
	}
}

// Open hides an error from Dragonboat, which would panic in its own goroutine. Start
// reports the error and closes the NodeHost, which closes stop.
func (h *hosted) Open(stop <-chan struct{}) (uint64, error) {
	index, err := h.Machine.Open(stop)
	if err == nil {
		h.raftLog, err = withHost(h.replica.host.raft, func(nh *dragonboat.NodeHost) (dragonboat.ReadonlyLogReader, error) {
			return nh.GetLogReader(h.replica.shard)
		})
	}
	h.openIndex, h.openErr = index, err
	close(h.opened)
	if err != nil {
		if !errors.Is(err, dbsm.ErrOpenStopped) {
			<-stop
		}
		return 0, dbsm.ErrOpenStopped
	}
	return index, nil
}

// Update applies entries and marks the last one as applied.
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
		select {
		case h.grown <- struct{}{}:
		default:
		}
	}
	if err == nil && len(entries) > 0 {
		err = h.mark.set(entries[len(entries)-1].Index)
	}
	return out, err
}

// RecoverFromSnapshot skips log entries, which may include undecided batches of this
// node.
func (h *hosted) RecoverFromSnapshot(in io.Reader, stop <-chan struct{}) error {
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
		err = h.Machine.Close()
		if h.mark != nil {
			err = errors.Join(err, h.mark.close())
		}
	})
	return err
}
