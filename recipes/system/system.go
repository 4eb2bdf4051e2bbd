package system

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/format/starts"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// RegisterNode registers a node, or updates its addresses. A name belongs to one data
// directory: a node with another directory has lost its disk or uses another node's name, and
// is refused (promise S2).
//
//	            register                 register, same directory
//	(unknown) ───────────▶ MEMBER ◀──────────────────────────────┐
//	                         │ replace                           │
//	                         ▼                register, new one  │
//	                     AWAITED ────────────────────────────────┘
//	                     generation + 1, new replica ID
func RegisterNode(tx core.Tx, cmd *logv1.RegisterNode) (*logv1.RegisterNodeResult, *logv1.Refusal) {
	node := cmd.GetNode()
	if node.GetName() == "" || node.GetIncarnation() == 0 {
		return nil, core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "a node has a name and an incarnation")
	}
	if refusal := checkFormat(tx, node); refusal != nil {
		return nil, refusal
	}
	rec := &storagev1.NodeRecord{}
	if core.Load(tx, nodeKey(tx, node.GetName()), rec) {
		if refusal := checkIncarnation(rec, node); refusal != nil {
			return nil, refusal
		}
		if refusal := checkStart(rec, node); refusal != nil {
			return nil, refusal
		}
		if rec.GetStage() == member {
			rec.RemovedReplicaId = 0
		}
	} else if refusal := newNode(tx, node, rec); refusal != nil {
		return nil, refusal
	}
	rec.Incarnation = node.GetIncarnation()
	rec.PeerUrl = node.GetPeerUrl()
	rec.ClientUrls = node.GetClientUrls()
	rec.Version = node.GetVersion()
	rec.Format = node.GetFormat()
	rec.Zone = node.GetZone()
	if nonces := node.GetStartNonces(); len(nonces) > 0 {
		rec.Starts, rec.StartNonce = node.GetStarts(), nonces[0]
	}
	return &logv1.RegisterNodeResult{Node: saveNode(tx, node.GetName(), rec)}, nil
}

// newNode assigns a new node the replica ID that it requests, or the next unused one.
func newNode(tx core.Tx, node *logv1.Node, rec *storagev1.NodeRecord) *logv1.Refusal {
	numbers := loadNumbers(tx)
	replicaID := node.GetReplicaId()
	if replicaID == 0 {
		replicaID = numbers.LastReplicaId + 1
	}
	var refusal *logv1.Refusal
	scanNodes(tx, func(name string, other *storagev1.NodeRecord) bool {
		if other.GetReplicaId() == replicaID {
			refusal = core.Refuse(logv1.Reason_REASON_INVALID_ARGUMENT, "replica %d is node %q, not %q", replicaID, name, node.GetName())
		}
		return refusal == nil
	})
	if refusal != nil {
		return refusal
	}
	rec.Generation, rec.ReplicaId = 1, replicaID
	numbers.LastReplicaId = max(numbers.LastReplicaId, replicaID)
	saveNumbers(tx, numbers)
	return nil
}

// checkIncarnation refuses a node whose data directory was replaced, or is not the one
// that its name belongs to.
func checkIncarnation(rec *storagev1.NodeRecord, node *logv1.Node) *logv1.Refusal {
	switch {
	case rec.GetStage() == removed:
		return core.Refuse(logv1.Reason_REASON_NODE_NOT_FOUND, "node %q was removed from the cluster", node.GetName())
	case slices.Contains(rec.GetReplacedIncarnations(), node.GetIncarnation()):
		return core.Refuse(logv1.Reason_REASON_NODE_REPLACED,
			"node %q was replaced: this data directory is out of the cluster for good", node.GetName())
	case rec.GetIncarnation() != 0 && rec.GetIncarnation() != node.GetIncarnation():
		return core.Refuse(logv1.Reason_REASON_NODE_REPLACED,
			"node %q is known with another data directory: use that one, or replace the node first", node.GetName())
	}
	return nil
}

// checkStart refuses a node that does not know of its own latest start: its data
// directory is an old copy without what it acknowledged and voted for since (promise
// S2). A start that is older than those the node sends cannot be checked and passes.
func checkStart(rec *storagev1.NodeRecord, node *logv1.Node) *logv1.Refusal {
	if rec.GetStarts() == 0 || node.GetStarts() == 0 || starts.Known(node.GetStarts(), node.GetStartNonces(), rec.GetStarts(), rec.GetStartNonce()) {
		return nil
	}
	return core.Refuse(logv1.Reason_REASON_NODE_REPLACED,
		"node %q was started with an old copy of its data, which does not know of its start %d", node.GetName(), rec.GetStarts())
}

// checkFormat refuses a node whose program is older than those of all other nodes: they
// may already log commands that would stop it (promise S4). From format 11, its own record counts
// too, so the last node of a rolling upgrade can restart with the version that it has.
func checkFormat(tx core.Tx, node *logv1.Node) *logv1.Refusal {
	others := uint32(0)
	scanNodes(tx, func(name string, rec *storagev1.NodeRecord) bool {
		counts := name != node.GetName() || core.Since(tx, core.Format11) && rec.GetIncarnation() == node.GetIncarnation()
		if format := max(1, rec.GetFormat()); counts && rec.GetStage() != removed && (others == 0 || format < others) {
			others = format
		}
		return true
	})
	if max(1, node.GetFormat()) >= others {
		return nil
	}
	return core.Refuse(logv1.Reason_REASON_WRONG_STATE,
		"node %q runs a program that knows the log up to format %d, and all others use format %d: start the program that the others run",
		node.GetName(), max(1, node.GetFormat()), others)
}

// ReplaceNode frees a node's name for a new data directory, which joins as a new
// replica. The old directory can never rejoin. Until the new one joins, ReplaceNode
// returns the same result again.
func ReplaceNode(tx core.Tx, cmd *logv1.ReplaceNode) (*logv1.ReplaceNodeResult, *logv1.Refusal) {
	rec := &storagev1.NodeRecord{}
	if !core.Load(tx, nodeKey(tx, cmd.GetName()), rec) {
		return nil, core.Refuse(logv1.Reason_REASON_NODE_NOT_FOUND, "there is no node %q", cmd.GetName())
	}
	switch {
	case rec.GetStage() == removing || rec.GetStage() == removed:
		return nil, core.Refuse(logv1.Reason_REASON_NODE_NOT_FOUND, "there is no node %q any more", cmd.GetName())
	case rec.GetIncarnation() == 0:
		return &logv1.ReplaceNodeResult{Node: nodeInfo(cmd.GetName(), rec), RemovedReplicaId: rec.GetRemovedReplicaId()}, nil
	}
	if refusal := oneAtATime(tx, ""); refusal != nil {
		return nil, refusal
	}
	numbers := loadNumbers(tx)
	numbers.LastReplicaId = max(numbers.GetLastReplicaId(), cmd.GetLastFounderId()) + 1
	saveNumbers(tx, numbers)

	if cmd.GetStaged() {
		rec.Stage = adding
	}
	rec.JoinsAsLearner = rec.GetLearner() // the number of votes stays the same
	rec.ReplacedIncarnations = append(rec.ReplacedIncarnations, rec.Incarnation)
	rec.RemovedReplicaId = rec.ReplicaId
	rec.Incarnation = 0
	rec.Starts, rec.StartNonce = 0, 0 // a new directory counts from 1
	rec.Generation++
	rec.ReplicaId = numbers.LastReplicaId
	return &logv1.ReplaceNodeResult{
		Node:             saveNode(tx, cmd.GetName(), rec),
		RemovedReplicaId: rec.RemovedReplicaId,
	}, nil
}

// ListNodes returns all nodes, by name, and on request also those that were removed.
func ListNodes(r core.Reader, q *queryv1.ListNodes) (*queryv1.ListNodesResult, *logv1.Refusal) {
	result := &queryv1.ListNodesResult{}
	scanNodes(r, func(name string, rec *storagev1.NodeRecord) bool {
		if rec.GetStage() != removed || q.GetRemoved() {
			result.Nodes = append(result.Nodes, nodeInfo(name, rec))
		}
		return true
	})
	return result, nil
}

func scanNodes(r core.Reader, visit func(name string, rec *storagev1.NodeRecord) bool) {
	core.ScanNames(r, keys.NodeRecord, "", "", func(name string, key, value []byte) bool {
		rec := &storagev1.NodeRecord{}
		core.Decode(key, value, rec)
		return visit(name, rec)
	})
}

// saveNode writes a node and emits the change.
func saveNode(tx core.Tx, name string, rec *storagev1.NodeRecord) *logv1.Node {
	tx.NextRevision()
	core.Save(tx, nodeKey(tx, name), rec)
	node := nodeInfo(name, rec)
	tx.Emit(&queryv1.Event{Body: &queryv1.Event_System{System: &queryv1.SystemEvent{Node: node}}})
	return node
}

func nodeKey(r core.Reader, name string) []byte {
	return keys.Name(keys.Prefix(r.Namespace(), keys.NodeRecord), name)
}

func nodeInfo(name string, rec *storagev1.NodeRecord) *logv1.Node {
	node := &logv1.Node{
		Name:        name,
		Incarnation: rec.GetIncarnation(),
		Generation:  rec.GetGeneration(),
		ReplicaId:   rec.GetReplicaId(),
		PeerUrl:     rec.GetPeerUrl(),
		ClientUrls:  rec.GetClientUrls(),
		Version:     rec.GetVersion(),
		Format:      rec.GetFormat(),

		Stage:          rec.GetStage(),
		Learner:        rec.GetLearner(),
		JoinsAsLearner: rec.GetJoinsAsLearner(),

		Zone:     rec.GetZone(),
		Draining: rec.GetDraining(),
	}
	if rec.GetStage() != member {
		node.RemovedReplicaId = rec.GetRemovedReplicaId()
	}
	if rec.GetStarts() != 0 {
		node.Starts, node.StartNonces = rec.GetStarts(), []uint64{rec.GetStartNonce()}
	}
	return node
}

func numbersKey(r core.Reader) []byte { return keys.Prefix(r.Namespace(), keys.SystemRecord) }

// loadNumbers returns the last used replica and namespace IDs, which are never reused.
func loadNumbers(r core.Reader) *storagev1.SystemRecord {
	numbers := &storagev1.SystemRecord{}
	core.Load(r, numbersKey(r), numbers)
	return numbers
}

func saveNumbers(tx core.Tx, numbers *storagev1.SystemRecord) { core.Save(tx, numbersKey(tx), numbers) }
