package system

import (
	"strconv"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// The members change one node at a time. A command records the wish, and the node's stage
// says what is left to do. When the shards have the members that it asks for, FinishNode
// ends the stage.
//
//	           add               finish              remove              finish
//	(unknown) ─────▶ ADDING ─────────────▶ MEMBER ─────────────▶ REMOVING ──────▶ REMOVED
//	                   ▲ ▲                   │                                       │
//	                   │ └─ promote, replace ┘                                       │
//	                   └──────── add: generation + 1, new replica ID ────────────────┘

// unnamed begins the name of a node that is added without one.
const unnamed = "#"

const (
	member   = logv1.Node_STAGE_UNSPECIFIED
	adding   = logv1.Node_STAGE_ADDING
	removing = logv1.Node_STAGE_REMOVING
	removed  = logv1.Node_STAGE_REMOVED
)

// AddNode makes room for a new node. Until the node registers, adding it again returns the
// same result.
func AddNode(tx core.Tx, cmd *logv1.AddNode) (*logv1.AddNodeResult, *logv1.Refusal) {
	numbers := loadNumbers(tx)
	numbers.LastReplicaId = max(numbers.GetLastReplicaId(), cmd.GetLastFounderId())
	name := cmd.GetName()
	if name == "" {
		name = unnamed + strconv.FormatUint(numbers.GetLastReplicaId()+1, 10)
	}
	rec := &storagev1.NodeRecord{}
	known := core.Load(tx, nodeKey(tx, name), rec)
	if known && rec.GetStage() == adding && rec.GetIncarnation() == 0 && rec.GetPeerUrl() == cmd.GetPeerUrl() && rec.GetLearner() == cmd.GetLearner() {
		return &logv1.AddNodeResult{Node: nodeInfo(name, rec)}, nil
	}
	if known && rec.GetStage() != removed {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "there is a node %q already", name)
	}
	if refusal := oneAtATime(tx, name); refusal != nil {
		return nil, refusal
	}
	format := uint32(0)
	var refusal *logv1.Refusal
	scanNodes(tx, func(other string, rec *storagev1.NodeRecord) bool {
		if rec.GetStage() == removed {
			return true
		}
		if rec.GetPeerUrl() == cmd.GetPeerUrl() {
			refusal = core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "%s is the peer URL of node %q", cmd.GetPeerUrl(), other)
		}
		if format == 0 || rec.GetFormat() < format {
			format = rec.GetFormat()
		}
		return refusal == nil
	})
	if refusal != nil {
		return nil, refusal
	}
	numbers.LastReplicaId++
	saveNumbers(tx, numbers)
	return &logv1.AddNodeResult{Node: saveNode(tx, name, &storagev1.NodeRecord{
		Generation:           rec.GetGeneration() + 1,
		ReplicaId:            numbers.GetLastReplicaId(),
		PeerUrl:              cmd.GetPeerUrl(),
		ReplacedIncarnations: rec.GetReplacedIncarnations(),
		Format:               format, // the node has not started yet, so no newer format can be assumed
		Stage:                adding,
		Learner:              cmd.GetLearner(),
		JoinsAsLearner:       true,
	})}, nil
}

// RemoveNode takes a node out of the cluster for good. It also calls off an addition.
func RemoveNode(tx core.Tx, cmd *logv1.RemoveNode) (*logv1.RemoveNodeResult, *logv1.Refusal) {
	rec := &storagev1.NodeRecord{}
	known := core.Load(tx, nodeKey(tx, cmd.GetName()), rec)
	switch {
	case !known && cmd.GetReplicaId() == 0:
		return nil, core.Refuse(logv1.Reason_REASON_NODE_NOT_FOUND, "there is no node %q", cmd.GetName())
	case !known:
		rec.Generation, rec.ReplicaId = 1, cmd.GetReplicaId()
	case rec.GetStage() == removing || rec.GetStage() == removed:
		return &logv1.RemoveNodeResult{Node: nodeInfo(cmd.GetName(), rec)}, nil
	}
	if refusal := oneAtATime(tx, cmd.GetName()); refusal != nil {
		return nil, refusal
	}
	voters := false
	scanNodes(tx, func(name string, other *storagev1.NodeRecord) bool {
		voters = voters || name != cmd.GetName() && other.GetStage() == member && !other.GetLearner()
		return !voters
	})
	if !voters {
		return nil, core.Refuse(logv1.Reason_REASON_WRONG_STATE, "node %q is the only one that votes, so it cannot be removed", cmd.GetName())
	}
	rec.Stage = removing
	return &logv1.RemoveNodeResult{Node: saveNode(tx, cmd.GetName(), rec)}, nil
}

// PromoteNode gives a learner its vote. It changes nothing if the node votes.
func PromoteNode(tx core.Tx, cmd *logv1.PromoteNode) (*logv1.PromoteNodeResult, *logv1.Refusal) {
	rec := &storagev1.NodeRecord{}
	if !core.Load(tx, nodeKey(tx, cmd.GetName()), rec) || rec.GetStage() == removing || rec.GetStage() == removed {
		return nil, core.Refuse(logv1.Reason_REASON_NODE_NOT_FOUND, "there is no node %q", cmd.GetName())
	}
	if !rec.GetLearner() {
		return &logv1.PromoteNodeResult{Node: nodeInfo(cmd.GetName(), rec)}, nil
	}
	if refusal := oneAtATime(tx, cmd.GetName()); refusal != nil {
		return nil, refusal
	}
	rec.Learner, rec.Stage = false, adding
	return &logv1.PromoteNodeResult{Node: saveNode(tx, cmd.GetName(), rec)}, nil
}

// UpdateNode changes the address of a node, or names one that was added without a name. The
// name may be that of a removed node.
func UpdateNode(tx core.Tx, cmd *logv1.UpdateNode) (*logv1.UpdateNodeResult, *logv1.Refusal) {
	name, rec := cmd.GetName(), &storagev1.NodeRecord{}
	if !core.Load(tx, nodeKey(tx, name), rec) || rec.GetStage() == removed {
		return nil, core.Refuse(logv1.Reason_REASON_NODE_NOT_FOUND, "there is no node %q", name)
	}
	if cmd.GetPeerUrl() != "" {
		rec.PeerUrl = cmd.GetPeerUrl()
	}
	if cmd.GetNewName() != "" {
		former := &storagev1.NodeRecord{}
		known := core.Load(tx, nodeKey(tx, cmd.GetNewName()), former)
		if !strings.HasPrefix(name, unnamed) || known && former.GetStage() != removed {
			return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "node %q cannot get the name %q", name, cmd.GetNewName())
		}
		tx.Delete(nodeKey(tx, name))
		name = cmd.GetNewName()
		rec.Generation = former.GetGeneration() + 1
		rec.ReplacedIncarnations = former.GetReplacedIncarnations()
	}
	return &logv1.UpdateNodeResult{Node: saveNode(tx, name, rec)}, nil
}

// FinishNode ends a node's stage. It changes nothing if the node has another stage by now.
func FinishNode(tx core.Tx, cmd *logv1.FinishNode) (*logv1.FinishNodeResult, *logv1.Refusal) {
	name, rec := cmd.GetName(), &storagev1.NodeRecord{}
	if !core.Load(tx, nodeKey(tx, name), rec) {
		return nil, core.Refuse(logv1.Reason_REASON_NODE_NOT_FOUND, "there is no node %q", name)
	}
	if rec.GetStage() != cmd.GetStage() || rec.GetReplicaId() != cmd.GetReplicaId() {
		return &logv1.FinishNodeResult{Node: nodeInfo(name, rec)}, nil
	}
	switch rec.GetStage() {
	case adding:
		rec.Stage, rec.RemovedReplicaId = member, 0
	case removing:
		rec = gone(rec)
	}
	return &logv1.FinishNodeResult{Node: saveNode(tx, name, rec)}, nil
}

// gone returns what stays on record of a node that is out.
func gone(rec *storagev1.NodeRecord) *storagev1.NodeRecord {
	return &storagev1.NodeRecord{
		Generation: rec.GetGeneration(), ReplicaId: rec.GetReplicaId(), ReplacedIncarnations: outgoing(rec), Stage: removed,
	}
}

// outgoing returns the data directories of a node that can never rejoin: the replaced directories and
// the present directory.
func outgoing(rec *storagev1.NodeRecord) []uint64 {
	former := rec.GetReplacedIncarnations()
	if rec.GetIncarnation() != 0 {
		former = append(former, rec.GetIncarnation())
	}
	return former
}

// oneAtATime refuses a change of a node while another node changes: each change alone leaves a
// majority, but two could leave none. A removal that still waits for its data replicas to move does
// not count: it changes no vote in the system shard yet, and may need another change to finish.
func oneAtATime(r core.Reader, name string) *logv1.Refusal {
	var refusal *logv1.Refusal
	scanNodes(r, func(other string, rec *storagev1.NodeRecord) bool {
		switch {
		case other == name:
		case rec.GetStage() == adding:
			refusal = core.Refuse(logv1.Reason_REASON_WRONG_STATE,
				"node %q is being added: start it and wait until it has caught up, or call that off with `conclave member remove %s`", other, other)
		case rec.GetStage() == removing && !hasPlacedReplica(r, other):
			refusal = beingRemoved(other)
		}
		return refusal == nil
	})
	return refusal
}

func beingRemoved(name string) *logv1.Refusal {
	return core.Refuse(logv1.Reason_REASON_WRONG_STATE, "node %q is being removed: wait until that is done", name)
}
