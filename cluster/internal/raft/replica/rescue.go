package replica

import (
	"context"
	"io"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/raftpb"

	"github.com/conclavehq/conclave/internal/format/backup"
	"github.com/conclavehq/conclave/internal/format/keys"
)

// The methods in this file read a serving replica without a quorum.

// LogEntries returns about maxBytes of the entries in [from, to), even if they are not known to be committed.
func (r *Replica) LogEntries(from, to, maxBytes uint64) ([]raftpb.Entry, error) {
	return withHost(r.host.raft, func(*dragonboat.NodeHost) ([]raftpb.Entry, error) { // which keeps the log open
		return r.machine.raftLog.Entries(from, to, maxBytes)
	})
}

// SaveIsolated is Save with all namespaces but one dropped.
func (r *Replica) SaveIsolated(ctx context.Context, namespace uint32, out io.Writer) error {
	return r.save(ctx, out, func(token any, out io.Writer) error {
		return SaveIsolated(ctx, r.machine.Machine, token, namespace, out)
	})
}

// SaveIsolated writes a prepared snapshot with all namespaces but one dropped. The shard's log can continue it.
func SaveIsolated(ctx context.Context, m Machine, token any, namespace uint32, out io.Writer) error {
	return backup.Pipe(func(state io.Writer) error {
		return m.SaveOnly(token, namespace, state, ctx.Done())
	}, func(state io.Reader) error { return backup.Isolate(out, state, keys.Namespace(namespace)) })
}
