package recovery

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/fileutil"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// survivor is a stopped node's replica of a shard. Its state and its log fail separately.
type survivor struct {
	replica.Machine
	opts   *Options
	record datadir.Replica
	// log is nil if the node's log store does not open.
	log *replica.StoppedLog
	// A state with damage is never used. A log with damage is used as far as it can be read.
	stateDamage, logDamage error
	// only is the namespace to which the state is narrowed, or 0.
	only uint32
}

// openState opens the state, and reads all of its records. Damage is not an error. Call Close even if it fails.
func (r *survivor) openState(ctx context.Context, dataShards int) error {
	dir := r.opts.Dir
	r.Machine = r.opts.NewMachine(replica.MachineConfig{
		Shard: r.record.Shard, Replica: r.record.ID, Dir: dir.State(r.record.Shard, r.record.ID), Existing: true,
		Results: func(uint64, []*logv1.Result) {}, DataShards: dataShards, Log: r.opts.Log,
		Damaged: func(string) {}, // the read fails too
	})
	q, err := dir.Quarantined(r.record)
	if err != nil {
		return err
	}
	if q != nil && q.Diverged {
		r.stateDamage = fmt.Errorf("it is quarantined (%s); to use it nevertheless, delete %s", q.Reason, dir.QuarantinePath(r.record))
		return nil
	}
	if err = r.readState(ctx); ctx.Err() != nil || err != nil && fileutil.Environmental(err) {
		return fmt.Errorf("cannot read the state of shard %d in %s: %w", r.record.Shard, dir, cmp.Or(ctx.Err(), err))
	}
	if r.stateDamage = err; err != nil || r.logDamage != nil {
		return nil
	}
	copied, err := dir.CopiedIndex(r.record)
	if _, continues := r.log.Next(r.Applied()); !continues {
		r.logDamage = fmt.Errorf("the Raft log of shard %d in %s begins after entry %d, at which the state ends", r.record.Shard, dir, r.Applied())
	} else if r.Applied() > max(r.log.Last(), copied) {
		r.logDamage = fmt.Errorf("the Raft log of shard %d in %s ends at entry %d, but the state has applied entry %d", r.record.Shard, dir, r.log.Last(), r.Applied())
	}
	return err
}

func (r *survivor) readState(ctx context.Context) error {
	if _, err := r.Open(ctx.Done()); err != nil {
		return err
	}
	if r.log != nil {
		if err := r.log.ApplySnapshot(r.Machine); err != nil {
			return err
		}
	}
	token, err := r.PrepareSnapshot()
	if err != nil {
		return err
	}
	return r.save(ctx, token, io.Discard)
}

// narrow opens a damaged state again for one namespace, which the damage may have spared. r may be nil.
func (r *survivor) narrow(ctx context.Context, namespace uint32) error {
	if r == nil || r.stateDamage == nil {
		return nil
	}
	_ = r.Close() // it may report the damage again
	r.only = namespace
	return r.openState(ctx, 1)
}

// save writes a prepared snapshot of the state.
func (r *survivor) save(ctx context.Context, token any, out io.Writer) error {
	if r.only != 0 {
		return replica.SaveIsolated(ctx, r.Machine, token, r.only, out)
	}
	return r.SaveSnapshot(token, out, ctx.Done())
}

// stateProblem describes stateDamage.
func (r *survivor) stateProblem() string {
	return fmt.Sprintf("the state of shard %d in %s is damaged: %v", r.record.Shard, r.opts.Dir, r.stateDamage)
}
