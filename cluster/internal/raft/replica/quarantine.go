package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/pause"
)

// A quarantined replica stays in Host.All, without running, until Replace or Reopen starts it again. It keeps its
// Raft log, term and vote, so its shard's membership does not change.

// ErrQuarantined is returned for a replica that is quarantined.
var ErrQuarantined = errors.New("the replica is quarantined")

// ErrLogUnreadable is the only error of Replace and Reopen after which the node may continue. Nothing has changed.
var ErrLogUnreadable = errors.New("the Raft log cannot be read")

// Quarantined returns why the replica is quarantined, or nil.
func (r *Replica) Quarantined() *datadir.Quarantine { return r.quarantine.Load() }

// Quarantine ends all use of the replica's state. A failed read may call it.
func (r *Replica) Quarantine(q datadir.Quarantine) {
	r.quarantineOnce.Do(func() {
		r.quarantine.Store(&q)
		r.machine.Quarantine()
		r.machine.endSaves()
		r.log.Error().Str("reason", q.Reason).Msg("the replica is damaged and has been quarantined")
		r.recording.Lock()
		defer r.recording.Unlock()
		r.recordDamageLocked(q)
	})
}

// recordDamageLocked makes the next start check the state.
func (r *Replica) recordDamageLocked(q datadir.Quarantine) {
	if err := r.host.opts.Dir.SaveQuarantine(r.record, q); err != nil {
		r.host.opts.Fatal(fmt.Errorf("cannot record the quarantine of shard %d: %w", r.shard, err))
	}
	r.host.signalHealth()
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

// HealthChanged receives a value when a replica was quarantined or degraded, or serves again. It is for one receiver.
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

// HasLog reports whether a replica has ever taken part in its shard. If not, Raft requires an empty state.
func (r *Replica) HasLog() bool { return r.machine.mark.used.Load() }

// Replace starts a quarantined and closed replica again, with the state in the directory Rebuilding, which has applied
// an index of at least MinIndex. After an error, the node must stop.
func (h *Host) Replace(ctx context.Context, old *Replica, index uint64) error {
	return h.restart(ctx, old, nil, func() error {
		if err := h.opts.Dir.InstallCopy(old.record, index); err != nil {
			return fmt.Errorf("cannot replace the state of shard %d: %w", old.shard, err)
		}
		return nil
	})
}

// Reopen starts a quarantined and closed replica again with its own state, if the files are intact now. With
// degraded, it is enough that the state opens. Otherwise it is quarantined again. After an error, the node must stop.
func (h *Host) Reopen(ctx context.Context, old *Replica, degraded bool) error {
	var as *Degradation
	if degraded && old.HasLog() {
		as = &Degradation{Reason: old.Quarantined().Reason, Reopened: true}
	}
	return h.restart(ctx, old, as, func() error { return nil })
}

// restart calls prepare, and starts the successor of a replica. It does nothing if the replica was deleted meanwhile.
func (h *Host) restart(ctx context.Context, old *Replica, degraded *Degradation, prepare func() error) error {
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
	r := newReplica(h, record, len(h.All())-1)
	err := r.checkLog()
	if err != nil && datadir.Unreadable(err.Error()) {
		err = fmt.Errorf("%w: %w", ErrLogUnreadable, err)
	}
	if err == nil {
		err = prepare()
	}
	if err != nil {
		return errors.Join(err, r.machine.Close())
	}
	r.behind.Store(true)
	r.setDegraded(degraded)
	// Until it is known whether the state is usable, other nodes must still see the quarantine.
	if err := r.open(ctx, false); err != nil {
		return errors.Join(err, r.machine.Close())
	}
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
