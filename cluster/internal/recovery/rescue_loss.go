package recovery

import (
	"context"
	"fmt"
	"slices"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// checkLost returns an error unless the backup may omit the shards that no directory has.
func (req RescueRequest) checkLost(last tables, lost []uint64) error {
	usable := func(row *logv1.Shard) bool { // for the default namespace
		return row.GetOwner() == 0 && row.GetState() == logv1.Shard_STATE_ACTIVE && !slices.Contains(lost, row.GetId())
	}
	other := ""
	switch {
	case len(lost) == 0:
		return nil
	case req.Namespace != "":
	case !slices.ContainsFunc(last.rows, usable):
		other = " or, because a cluster needs a shared shard, save the other namespaces one by one"
	case req.DropLost:
		return nil
	default:
		other = " or, if they are lost, add --drop-lost"
	}
	return fmt.Errorf("no directory has %s: add the directories of those nodes%s", last.describe(lost), other)
}

// report warns of the lost shards, and of the age of each directory from which a shard is saved.
func (req RescueRequest) report(all []*remains, last tables, saved, lost []uint64) {
	if req.Warn == nil {
		return
	}
	if len(lost) > 0 {
		req.Warn("the snapshot omits %s", last.describe(lost))
	}
	for _, r := range all {
		shards := slices.DeleteFunc(slices.Clone(saved), func(id uint64) bool { return mostComplete(all, last, id) != r })
		if at := r.latest(); len(shards) > 0 && !at.IsZero() {
			req.Warn("the shards %v come from %s, whose last write was at %s", shards, r.opts.Dir, at.UTC().Format("2006-01-02 15:04:05 MST"))
		}
	}
}

// latest returns when the last entry of any shard was written, or the zero time if that is unknown.
func (r *remains) latest() (at time.Time) {
	for _, s := range r.shards {
		if written := s.latest(); written.After(at) {
			at = written
		}
	}
	return at
}

// dropShards deletes shards and their namespaces from a copy of the system shard.
func dropShards(system *offlineLog, rows []*logv1.Shard, shards []uint64) error {
	if err := unprotect(system, shards); err != nil {
		return fmt.Errorf("cannot omit the shards %v: %w", shards, err)
	}
	for _, row := range rows {
		if !slices.Contains(shards, row.GetId()) {
			continue
		}
		drop := &logv1.ChangeShard{ShardId: row.GetId(), Version: row.GetVersion(), Change: logv1.ChangeShard_CHANGE_DROP}
		if _, err := system.apply(&logv1.Command{Body: &logv1.Command_ChangeShard{ChangeShard: drop}}); err != nil {
			return fmt.Errorf("cannot omit shard %d: %w", row.GetId(), err)
		}
	}
	return nil
}

// unprotect removes the protection of the namespaces in lost shards. It must not block a rescue, because
// there is no cluster in which an operator could remove it.
func unprotect(system *offlineLog, shards []uint64) error {
	answer, err := system.machine.Query(context.Background(), &queryv1.Query{Body: &queryv1.Query_ListNamespaces{ListNamespaces: &queryv1.ListNamespaces{}}})
	for _, ns := range answer.GetListNamespaces().GetNamespaces() {
		if err == nil && ns.GetProtected() && slices.Contains(shards, ns.GetShardId()) {
			_, err = system.apply(&logv1.Command{Body: &logv1.Command_ProtectNamespace{ProtectNamespace: &logv1.ProtectNamespace{Name: ns.GetName()}}})
		}
	}
	return err
}
