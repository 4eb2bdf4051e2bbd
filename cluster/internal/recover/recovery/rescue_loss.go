package recovery

import (
	"context"
	"fmt"
	"maps"
	"slices"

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
	return fmt.Errorf("no directory has %s with an intact state: add the directories of those nodes%s", last.describe(lost), other)
}

// reportDamage warns of the states and logs that cannot be used in full.
func (req RescueRequest) reportDamage(all []*stoppedNode, shards []uint64) {
	for _, r := range all {
		states, logs := r.damage(shards)
		for _, problem := range states {
			req.Warn("%s", problem)
		}
		for _, problem := range logs {
			req.Warn("%s; without its log, a state lacks the latest writes unless the node was stopped gracefully", problem)
		}
	}
}

// report warns of the lost shards, and of what each saved one may lack.
func (req RescueRequest) report(all []*stoppedNode, last tables, sources map[uint64]*source, lost []uint64) {
	if len(lost) > 0 {
		req.Warn("the snapshot omits %s", last.describe(lost))
	}
	for _, shard := range slices.Sorted(maps.Keys(sources)) {
		s := sources[shard]
		from := string(s.state.opts.Dir)
		if s.log != s.state {
			from = fmt.Sprintf("the state in %s and the log in %s", from, s.log.opts.Dir)
		}
		req.Warn("%s comes from %s, and may lack writes %s", last.label(shard), from, s.lossBegins(shard))
		for _, r := range all {
			if other := r.shards[shard]; other != nil && other.log != nil && other.log.Commit > s.end.Index {
				req.Warn("shard %d is saved up to entry %d, but the log in %s shows that entry %d was committed: acknowledged writes are missing",
					shard, s.end.Index, r.opts.Dir, other.log.Commit)
			}
		}
	}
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
