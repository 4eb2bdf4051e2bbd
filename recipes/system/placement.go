package system

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// SetPlacement sets the placement policy. The first one creates a row for each existing data shard,
// with the replicas that it has: one on each node, with the node's replica ID.
func SetPlacement(tx core.Tx, cmd *logv1.SetPlacement) (*logv1.SetPlacementResult, *logv1.Refusal) {
	if cmd.GetPlacement().GetReplicas() == 0 || len(cmd.GetShardIds()) == 0 {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a placement policy needs a number of replicas and a data shard")
	}
	numbers := loadNumbers(tx)
	if numbers.GetPlacement() == nil {
		replicas, refusal := replicasOnAllNodes(tx)
		if refusal != nil {
			return nil, refusal
		}
		for _, id := range cmd.GetShardIds() {
			saveShard(tx, &logv1.Shard{Id: id, State: logv1.Shard_STATE_ACTIVE, Replicas: replicas})
			numbers.LastShardId = max(numbers.GetLastShardId(), id)
		}
	}
	numbers.Placement = cmd.GetPlacement()
	saveNumbers(tx, numbers)
	placementChanged(tx)
	return &logv1.SetPlacementResult{}, nil
}

// replicasOnAllNodes returns the replicas of a shard without placement. It rejects a membership that
// is changing, because the shards may not agree with the node table then.
func replicasOnAllNodes(tx core.Tx) (replicas []*logv1.Replica, refusal *logv1.Refusal) {
	if refusal := oneAtATime(tx, ""); refusal != nil {
		return nil, refusal
	}
	scanNodes(tx, func(name string, rec *storagev1.NodeRecord) bool {
		replica := &logv1.Replica{Id: rec.GetReplicaId(), Node: name, Generation: rec.GetGeneration(), Role: voting}
		switch {
		case rec.GetStage() == removed:
			return true
		case rec.GetIncarnation() == 0:
			refusal = core.Refuse(logv1.Reason_REASON_WRONG_STATE, "node %q has not started yet: start it, or remove it with `conclave member remove %s`", name, name)
		case rec.GetLearner():
			leave(tx, replica, "a learner has no data replicas")
		}
		replicas = append(replicas, replica)
		return refusal == nil
	})
	return replicas, refusal
}

// DrainNode marks a node as draining, or removes the mark.
func DrainNode(tx core.Tx, cmd *logv1.DrainNode) (*logv1.DrainNodeResult, *logv1.Refusal) {
	policy, refusal := loadPolicy(tx)
	if refusal != nil {
		return nil, refusal
	}
	rec := &storagev1.NodeRecord{}
	if !core.Load(tx, nodeKey(tx, cmd.GetName()), rec) || rec.GetStage() == removed {
		return nil, core.Refuse(logv1.Reason_REASON_NODE_NOT_FOUND, "there is no node %q", cmd.GetName())
	}
	if cmd.GetUndo() && rec.GetStage() == removing {
		return nil, beingRemoved(cmd.GetName())
	}
	if others := countEligible(tx) - 1; !cmd.GetUndo() && eligible(rec) && others < int(policy.GetReplicas()) {
		return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE,
			"node %q cannot be drained: each shard needs %d nodes, and %d would remain; first add one with `conclave member add`",
			cmd.GetName(), policy.GetReplicas(), others)
	}
	rec.Draining = !cmd.GetUndo()
	saveNode(tx, cmd.GetName(), rec)
	return &logv1.DrainNodeResult{}, nil
}

// GetPlacement returns the policy and the shard table.
func GetPlacement(r core.Reader, _ *queryv1.GetPlacement) (*queryv1.GetPlacementResult, *logv1.Refusal) {
	numbers := loadNumbers(r)
	return &queryv1.GetPlacementResult{Placement: numbers.GetPlacement(), Shards: loadShards(r), LastShardId: numbers.GetLastShardId()}, nil
}

func loadPolicy(r core.Reader) (*logv1.Placement, *logv1.Refusal) {
	policy := loadNumbers(r).GetPlacement()
	if policy == nil {
		return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE, "every node has every shard: first run `conclave placement set --replicas 3`")
	}
	return policy, nil
}

// eligible reports whether a node may get data replicas.
func eligible(rec *storagev1.NodeRecord) bool {
	return rec.GetStage() == member && rec.GetIncarnation() != 0 && !rec.GetLearner() && !rec.GetDraining()
}

func countEligible(r core.Reader) (count int) {
	scanNodes(r, func(_ string, rec *storagev1.NodeRecord) bool {
		if eligible(rec) {
			count++
		}
		return true
	})
	return count
}

func placementChanged(tx core.Tx) {
	tx.NextRevision()
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_System{System: &queryv1.SystemEvent{Placement: true}}})
}
