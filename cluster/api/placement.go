package api

import (
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/text/names"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// NamespaceOptions are the settings of a new namespace. A limit of 0 is none.
type NamespaceOptions struct {
	// MaxBytes limits its size, and MaxWrites its writes per second.
	MaxBytes, MaxWrites int64
	// OwnShard creates a shard for it alone. That requires placement.
	OwnShard bool
}

// Quota returns the limits for a command, nil if there are none.
func (o NamespaceOptions) Quota() *logv1.Quota {
	if o.MaxBytes == 0 && o.MaxWrites == 0 {
		return nil
	}
	return &logv1.Quota{MaxBytes: o.MaxBytes, MaxWrites: o.MaxWrites}
}

// PlacementChange changes the placement policy. Zero and nil fields keep their values.
type PlacementChange struct {
	Replicas    int
	RepairAfter time.Duration
	Balance     *bool
	// DryRun changes nothing.
	DryRun bool
}

// PlacementEffect is what a PlacementChange does.
type PlacementEffect struct {
	// ToleratedBefore and ToleratedAfter are how many nodes may fail at once without any shard
	// losing its quorum.
	ToleratedBefore, ToleratedAfter int
	Warnings                        []string
}

// Placement is a node's view of the policy, the nodes and the data shards.
type Placement struct {
	// Replicas is 0 while every node has every shard.
	Replicas    int
	RepairAfter time.Duration
	Balance     bool
	Nodes       []PlacedNode
	Shards      []PlacedShard
	Warnings    []string
}

// PlacedNode is a node with the numbers of its data replicas.
type PlacedNode struct {
	Name, Zone          string
	Reachable, Draining bool
	Replicas, Leaders   int
	// Irreplaceable is set if the other nodes have no capacity for its replicas.
	Irreplaceable bool
	// ZoneCriticalShards counts the shards that would no longer survive the loss of a zone if it were drained.
	ZoneCriticalShards int
}

// PlacedShard is a data shard.
type PlacedShard struct {
	ID uint64
	// Reserved is set if the shard belongs to one namespace.
	Creating, Reserved bool
	Namespaces         []Namespace
	Bytes              int64
	// Leader is empty if none is known.
	Leader   string
	Replicas []PlacedReplica
	// UnderReplicated is set if fewer voters are reachable than the policy and the number of nodes allow.
	UnderReplicated bool
	// Blocked is why a necessary move cannot begin, if one cannot.
	Blocked string
	// ZoneAtRisk is set if the shard loses its quorum when one zone fails.
	ZoneAtRisk bool
}

// PlacedReplica is a replica of a data shard.
type PlacedReplica struct {
	Node string
	// Role is "joining", "voting" or "leaving".
	Role      string
	Reachable bool
	// Replaces is the node whose replica a joining one replaces, if any.
	Replaces string
	// Reason and Since are set while it joins or leaves.
	Reason string
	Since  time.Time
}

// NamesIn lists the namespaces of some shards for a message.
func NamesIn(namespaces []*logv1.Namespace, shards ...uint64) string {
	var found []string
	for _, ns := range namespaces {
		if slices.Contains(shards, ns.GetShardId()) {
			found = append(found, ns.GetName())
		}
	}
	return names.List(found)
}

// DropOptions say what the drop of a shard may delete.
type DropOptions struct {
	// Lost allows the namespaces of a shard without a quorum.
	Lost bool
	// Quarantined allows the replicas of such a shard that a rescue cannot read.
	Quarantined bool
}
