package replica

import (
	"context"
	"io"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/raftpb"
)

// The methods in this file read a serving replica without a quorum.

// LogEntries returns about maxBytes of the entries in [from, to), even if they are not known to be committed.
func (r *Replica) LogEntries(from, to, maxBytes uint64) ([]raftpb.Entry, error) {
	return withHost(r.host.raft, func(*dragonboat.NodeHost) ([]raftpb.Entry, error) { // which keeps the log open
		return r.machine.raftLog.Entries(from, to, maxBytes)
	})
}

// SaveApplied writes a snapshot of what the replica has applied, which may be stale.
func (r *Replica) SaveApplied(ctx context.Context, out io.Writer) error {
	token, err := r.machine.PrepareSnapshot()
	if err != nil {
		return err
	}
	return r.machine.SaveSnapshot(token, out, ctx.Done())
}
