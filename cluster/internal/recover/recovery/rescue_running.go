package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/format/backup"
)

// RescueRunning writes the state of a namespace as of the end of a running replica's log. Like Rescue,
// it includes entries that may not have been committed. It applies them to a temporary copy of the
// namespace, so the replica is unchanged if its quorum returns.
func RescueRunning(ctx context.Context, opts *Options, r *replica.Replica, namespace uint32, out io.Writer) (err error) {
	end, err := r.LogEnd()
	if err != nil {
		return err
	}
	if err := fileutil.MkdirAll(opts.Dir.Scratch()); err != nil {
		return err
	}
	s := &Staged{}
	if s.dir, err = os.MkdirTemp(opts.Dir.Scratch(), "rescue-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	err = backup.Pipe(
		func(isolated io.Writer) error { return r.SaveIsolated(ctx, namespace, isolated) },
		func(isolated io.Reader) error { return s.fill(ctx, opts, r.Shard(), isolated) })
	if err != nil {
		return err
	}
	machine := s.log.machine
	if next := machine.Applied() + 1; next <= end.Index {
		err := readLog(r.LogEntries, r.Shard(), next, end.Index, func(entries []dbsm.Entry) error {
			_, err := machine.Update(entries)
			return cmp.Or(err, ctx.Err())
		})
		if err != nil {
			return err
		}
		if now, err := r.LogEnd(); err != nil {
			return err
		} else if now.Term != end.Term {
			return fmt.Errorf("a leader has changed the log of shard %d: save the namespace without --rescue", r.Shard())
		}
	}
	token, err := machine.PrepareSnapshot()
	if err != nil {
		return err
	}
	return machine.SaveNamespace(token, namespace, 0, out, ctx.Done())
}
