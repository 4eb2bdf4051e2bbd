package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// With placement, replicas start and stop while the node runs. Each step is recorded in the identity
// file before it begins, so a restart completes it.

// deleteTimeout limits the wait for Raft to unload a replica.
const deleteTimeout = time.Minute

// Adopt records that the cluster has placement, and that the data replicas are the running ones.
// It is idempotent, and must precede Start and Delete.
func (h *Host) Adopt() error {
	h.changing.Lock()
	defer h.changing.Unlock()
	if h.saved.Placed {
		return nil
	}
	next := h.saved
	next.Replicas = next.Hosted()[1:]
	next.Placed = true
	return h.saveLocked(next)
}

// Start starts a new replica, which works until ctx is done or it is deleted. The node must not have
// another one of the shard. After an error, the node must stop.
func (h *Host) Start(ctx context.Context, record datadir.Replica) error {
	h.changing.Lock()
	defer h.changing.Unlock()
	if err := ctx.Err(); err != nil {
		return err
	}
	record.Stage = datadir.Starting
	if err := h.recordLocked(record); err != nil {
		return err
	}
	r := newReplica(h, record, len(h.All()))
	err := r.checkLog()
	if err == nil {
		err = r.open(ctx, false)
	}
	if err != nil {
		return errors.Join(err, r.machine.Close())
	}
	all := append(slices.Clone(h.All()), r)
	slices.SortFunc(all, func(a, b *Replica) int { return cmp.Compare(a.shard, b.shard) })
	if err := h.runLocked(ctx, r, all); err != nil {
		return err
	}
	return h.runningLocked(record)
}

// runLocked starts a replica after its open. all is the new list of replicas.
func (h *Host) runLocked(ctx context.Context, r *Replica, all []*Replica) error {
	h.replicas.Store(&all)
	if r.Damage() != nil { // the receiver of the earlier signal could not see the replica
		h.signalHealth()
	}
	err := r.start(ctx)
	if err == nil {
		r.work(ctx)
	}
	return err
}

// Delete stops a replica and deletes its log and state. After an error, the node must stop.
func (h *Host) Delete(ctx context.Context, r *Replica) error {
	h.changing.Lock()
	defer h.changing.Unlock()
	if rebuilt, ok := h.Replica(r.shard); ok && rebuilt.id == r.id {
		r = rebuilt
	}
	record := datadir.Replica{Shard: r.shard, ID: r.id, Stage: datadir.Deleting}
	if err := h.recordLocked(record); err != nil {
		return err
	}
	if err := h.stopLocked(r); err != nil {
		return err
	}
	if err := h.removeLog(ctx, record); err != nil {
		return err
	}
	if err := r.machine.Close(); err != nil {
		return fmt.Errorf("cannot close the state of shard %d: %w", r.shard, err)
	}
	all := slices.DeleteFunc(slices.Clone(h.All()), func(other *Replica) bool { return other == r })
	h.replicas.Store(&all)
	return h.removeStateLocked(record)
}

// stopLocked stops a replica and its goroutines. It is idempotent.
func (h *Host) stopLocked(r *Replica) error {
	r.serving.Store(false)
	r.started.Store(false)
	r.stopped.Store(true)
	r.leaderUpdated(Leadership{})
	r.asLeader.Stop()
	if r.endWork != nil {
		r.endWork()
	}
	r.working.Wait()
	h.opts.Mux.AwaitChunks()
	err := h.raft.do(func(nh *dragonboat.NodeHost) error { return nh.StopReplica(r.shard, r.id) })
	if err != nil && !errors.Is(err, dragonboat.ErrShardNotFound) { // Raft stops one that applies its own removal
		return fmt.Errorf("cannot stop the replica of shard %d: %w", r.shard, err)
	}
	return nil
}

// resume completes the starts and deletions that the last process left unfinished.
func (h *Host) resume(ctx context.Context) (err error) {
	h.changing.Lock()
	defer h.changing.Unlock()
	for _, record := range h.saved.Replicas {
		switch record.Stage {
		case datadir.Starting:
			err = h.runningLocked(record)
		case datadir.Deleting:
			if err = h.removeLog(ctx, record); err == nil {
				err = h.removeStateLocked(record)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// removeLog waits until Raft has unloaded a stopped replica, and deletes its log.
func (h *Host) removeLog(ctx context.Context, record datadir.Replica) error {
	ctx, cancel := context.WithTimeout(ctx, deleteTimeout)
	defer cancel()
	for {
		err := h.raft.await(ctx, func(ctx context.Context, nh *dragonboat.NodeHost) error {
			return nh.SyncRemoveData(ctx, record.Shard, record.ID)
		})
		if err == nil {
			return nil
		}
		if !errors.Is(err, dragonboat.ErrShardNotStopped) || !pause.For(ctx, readPause) {
			return fmt.Errorf("cannot delete the Raft log of shard %d: %w", record.Shard, err)
		}
		h.opts.Log.Debug().Uint64("shard", record.Shard).Msg("waiting for Raft to unload a replica")
	}
}

// removeStateLocked deletes the state of a closed replica, and then its record.
func (h *Host) removeStateLocked(record datadir.Replica) error {
	dir := h.opts.Dir.State(record.Shard, record.ID)
	if err := errors.Join(os.RemoveAll(dir), os.RemoveAll(dir+markSuffix), fileutil.SyncDir(filepath.Dir(dir))); err != nil {
		return fmt.Errorf("cannot delete the state of shard %d: %w", record.Shard, err)
	}
	return h.saveLocked(h.withoutLocked(record.Shard))
}

func (h *Host) runningLocked(record datadir.Replica) error {
	record.Stage, record.Founders = datadir.Running, nil
	return h.recordLocked(record)
}

// recordLocked replaces the record of a shard's replica.
func (h *Host) recordLocked(record datadir.Replica) error {
	next := h.withoutLocked(record.Shard)
	next.Replicas = append(next.Replicas, record)
	slices.SortFunc(next.Replicas, func(a, b datadir.Replica) int { return cmp.Compare(a.Shard, b.Shard) })
	return h.saveLocked(next)
}

func (h *Host) withoutLocked(shard uint64) datadir.Identity {
	next := h.saved
	next.Replicas = slices.DeleteFunc(slices.Clone(next.Replicas), func(r datadir.Replica) bool { return r.Shard == shard })
	return next
}

// ForbidRollback makes older binaries reject the directory before they change it.
func (h *Host) ForbidRollback() error {
	h.changing.Lock()
	defer h.changing.Unlock()
	if h.saved.FinalFormat == entry.Format {
		return nil
	}
	next := h.saved
	next.FinalFormat = entry.Format
	return h.saveLocked(next)
}

func (h *Host) saveLocked(next datadir.Identity) error {
	if err := h.opts.Dir.SaveIdentity(next); err != nil {
		return fmt.Errorf("cannot record this node's replicas: %w", err)
	}
	h.saved = next
	return nil
}

// work starts the replica's goroutines, unless they run already. The caller holds Host.changing.
func (r *Replica) work(ctx context.Context) {
	if r.endWork != nil || !r.started.Load() {
		return
	}
	ctx, r.endWork = context.WithCancel(ctx)
	if r.behind.Load() {
		r.working.Go(func() { r.serveWhenCurrent(ctx) })
	}
	r.working.Go(func() { r.asLeader.Run(ctx) })
	r.working.Go(func() { r.keepLog(ctx) })
	r.working.Go(func() { r.keepHeartbeats(ctx) })
	if !r.record.Learner || r.record.Stage == datadir.Running {
		r.working.Go(func() { r.campaignAlone(ctx) })
	}
}
