package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/internal/pause"
)

// A quarantined replica stays in Host.All, without running, until Replace gives it another state. It keeps its
// Raft log, term and vote, so its shard's membership does not change.

// ErrQuarantined is returned for a replica that is quarantined.
var ErrQuarantined = errors.New("the replica is quarantined")

// verifiedMachine is a Machine that can find damage. These methods are not in Machine because that interface is released.
type verifiedMachine interface {
	Quarantine()
	Verify(ctx context.Context, bytesPerSecond int64) error
	AwaitHash(ctx context.Context, index uint64, background bool) (hash string, ok bool)
}

// Quarantined returns why the replica is quarantined, or nil.
func (r *Replica) Quarantined() *datadir.Quarantine { return r.quarantine.Load() }

// Quarantine ends all use of the replica's state, also after a restart. It takes no lock, so a failed read may call it.
func (r *Replica) Quarantine(q datadir.Quarantine) {
	r.quarantineOnce.Do(func() {
		r.quarantine.Store(&q)
		if m, ok := r.state.(verifiedMachine); ok {
			m.Quarantine()
		}
		r.machine.endSaves()
		r.log.Error().Str("reason", q.Reason).Msg("the replica is damaged and has been quarantined")
		if err := r.host.opts.Dir.SaveQuarantine(r.record, q); err != nil {
			r.host.opts.Fatal(fmt.Errorf("cannot record the quarantine of shard %d: %w", r.shard, err))
		}
		r.host.signalHealth()
	})
}

// repeatPause slows the retries of a compaction that has found damage, until the state is closed.
const repeatPause = 5 * time.Millisecond

// damaged implements MachineConfig.Damaged.
func (r *Replica) damaged(reason string) {
	if r.Quarantined() != nil {
		pause.For(r.host.opts.Stopping, repeatPause)
	}
	r.Quarantine(datadir.Quarantine{Reason: reason})
}

// Verify checks the files of the state, and quarantines the replica if one is damaged. A rate of 0 is no limit.
func (r *Replica) Verify(ctx context.Context, bytesPerSecond int64) error {
	if m, ok := r.state.(verifiedMachine); ok {
		return m.Verify(ctx, bytesPerSecond)
	}
	return nil
}

// HealthChanged receives a value when a replica was quarantined, or serves again. It is for one receiver.
func (h *Host) HealthChanged() <-chan struct{} { return h.health }

func (h *Host) signalHealth() {
	select {
	case h.health <- struct{}{}:
	default:
	}
}

// Suspend stops a quarantined replica. Raft closes it soon afterwards. After an error, the node must stop.
func (h *Host) Suspend(r *Replica) error {
	h.changing.Lock()
	defer h.changing.Unlock()
	if !r.started.Load() {
		return nil
	}
	return h.stopLocked(r)
}

// HasLog reports whether a closed replica has ever taken part in its shard. If not, Raft requires an empty state.
func (r *Replica) HasLog() bool { return r.machine.mark.term > 0 }

// Replace starts a quarantined and closed replica again, with the state in the directory Rebuilding, which has applied
// an index. It does nothing if the replica was deleted meanwhile. After an error, the node must stop.
func (h *Host) Replace(ctx context.Context, old *Replica, index uint64) error {
	h.changing.Lock()
	defer h.changing.Unlock()
	i := slices.Index(h.All(), old)
	if i < 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	if err := old.machine.Close(); err != nil { // waits for the call in progress
		return err
	}
	record := old.record
	record.Stage = datadir.Running
	if err := h.opts.Dir.InstallCopy(record, index); err != nil {
		return fmt.Errorf("cannot replace the state of shard %d: %w", old.shard, err)
	}
	r := newReplica(h, record, len(h.All())-1)
	r.behind.Store(true)
	return h.runLocked(ctx, r, slices.Replace(slices.Clone(h.All()), i, i+1, r))
}

// serveWhenCurrent lets a rebuilt replica serve once its log has caught up.
func (r *Replica) serveWhenCurrent(ctx context.Context) {
	for err := r.CatchUp(ctx); err != nil; err = r.CatchUp(ctx) {
		r.log.Debug().Err(err).Msg("the rebuilt replica has not caught up yet")
		if !pause.For(ctx, cutPause) {
			return
		}
	}
	r.behind.Store(false)
	r.host.signalHealth()
}

// RestoreIdentity writes the identity file again if it is damaged or missing.
func (h *Host) RestoreIdentity() error {
	h.changing.Lock()
	defer h.changing.Unlock()
	id, err := h.opts.Dir.Identity()
	if id != nil {
		return nil
	}
	h.opts.Log.Warn().Err(err).Msg("the identity file is damaged or missing, and is written again; check the disk")
	return h.saveLocked(h.saved)
}
