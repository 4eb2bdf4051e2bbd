package replica

import (
	"context"
	"errors"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/fileutil"
)

// A degraded replica has a damaged file, and keeps running because its shard may need it. Each read verifies a
// checksum, so it serves only intact data, and is quarantined when it needs the rest. It avoids what reads
// the whole state: hashes, and snapshots for other replicas.

// degradedLogBytes is how much a degraded replica's log grows before it is compacted again.
const degradedLogBytes = 1 << 30

var errDegraded = errors.New("the replica has a damaged file")

// Degradation describes the damage of a degraded replica.
type Degradation struct {
	Reason string
	// Reopened is set if the replica was quarantined before, which is likely to happen again.
	Reopened bool
	// Verified is set if a check of the files has confirmed the damage.
	Verified bool
	// logged is hosted.logged when the damage was found.
	logged int64
}

// Degraded returns why the replica is degraded, or nil. A quarantined replica is not degraded.
func (r *Replica) Degraded() *Degradation {
	if r.Quarantined() != nil {
		return nil
	}
	return r.degraded.Load()
}

// Damage returns why the replica is quarantined or degraded, or nil.
func (r *Replica) Damage() *datadir.Quarantine {
	if d := r.Degraded(); d != nil {
		return &datadir.Quarantine{Reason: d.Reason}
	}
	return r.Quarantined()
}

// Verify checks the files of the state. Afterwards the replica is degraded if one is damaged, which is not
// an error, and not degraded if none is. A rate of 0 is no limit.
func (r *Replica) Verify(ctx context.Context, bytesPerSecond int64) error {
	before := r.Degraded()
	switch damaged, err := r.machine.Check(ctx, bytesPerSecond); {
	case damaged:
		r.degrade(err.Error())
		return nil
	case err != nil || before == nil:
		return err
	}
	return r.release(before.Reason)
}

func (r *Replica) degrade(reason string) {
	r.recording.Lock()
	defer r.recording.Unlock()
	switch before := r.degraded.Load(); {
	case r.Quarantined() != nil || r.stopped.Load():
	case before != nil:
		r.setDegraded(&Degradation{Reason: reason, Reopened: before.Reopened, Verified: true, logged: before.logged})
	default:
		r.setDegraded(&Degradation{Reason: reason, Verified: true, logged: r.machine.logged.Load()})
		r.log.Error().Str("reason", reason).Msg("the replica is damaged and serves only its intact data")
		r.recordDamageLocked(datadir.Quarantine{Reason: reason})
	}
}

// release deletes the record of damage that a check has not found again.
func (r *Replica) release(reason string) error {
	r.recording.Lock()
	defer r.recording.Unlock()
	if r.Quarantined() != nil {
		return nil
	}
	if err := fileutil.RemoveAll(r.host.opts.Dir.QuarantinePath(r.record)); err != nil {
		r.host.opts.Fatal(err) // promise S3
		return err
	}
	r.setDegraded(nil)
	r.log.Warn().Str("reason", reason).Msg("the files of the replica are intact now, so its quarantine has ended; check the disk")
	return nil
}

func (r *Replica) setDegraded(d *Degradation) {
	r.machine.SkipHashes(d != nil)
	r.degraded.Store(d)
}

// retainsLog reports whether the log must not be compacted. The last intact state may be on a node that is
// down, and a degraded replica can update it only with entries.
func (r *Replica) retainsLog() bool {
	d := r.Degraded()
	return d != nil && !r.host.Alone() && r.machine.logged.Load()-d.logged < degradedLogBytes
}
