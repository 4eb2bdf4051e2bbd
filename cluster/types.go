package cluster

import (
	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/diskspace"
	"github.com/conclavehq/conclave/cluster/internal/governor"
	"github.com/conclavehq/conclave/cluster/internal/membership"
	"github.com/conclavehq/conclave/cluster/internal/recovery"
	"github.com/conclavehq/conclave/cluster/internal/registration"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	"github.com/conclavehq/conclave/cluster/internal/upgrade"
)

// SystemShard is the Raft shard that has the nodes, the namespaces and the users.
const SystemShard = api.SystemShard

// DefaultNamespace exists from the start.
const DefaultNamespace = api.DefaultNamespace

// The errors that calls return. After all but ErrOutcomeUnknown and ErrUnfinished, the call had no
// effect and can be retried.
var (
	// ErrNoLeader means that the shard had no leader before the call's deadline.
	ErrNoLeader = api.ErrNoLeader
	// ErrUnavailable means that the call could not be served before its deadline.
	ErrUnavailable = api.ErrUnavailable
	// ErrStopped means that this node is stopping. It matches ErrUnavailable.
	ErrStopped = api.ErrStopped
	// ErrOverloaded means that too many commands are waiting.
	ErrOverloaded = api.ErrOverloaded
	// ErrNoSpace means that a node's disk is too full for a command that grows the state or deletes
	// much at once.
	ErrNoSpace = api.ErrNoSpace
	// ErrTooLarge means that a command does not fit in a log entry.
	ErrTooLarge = api.ErrTooLarge
	// ErrOutcomeUnknown means that the command may have been applied, or may still be. Only a
	// command with a request ID is safe to retry.
	ErrOutcomeUnknown = api.ErrOutcomeUnknown
	// ErrNoShard means that the shard does not exist.
	ErrNoShard = api.ErrNoShard
	// ErrUnfinished means that a permission change is committed, but not yet enforced on all shards.
	ErrUnfinished = api.ErrUnfinished
)

type (
	// RefusedError is a rejection, returned by calls that have no result to carry it.
	RefusedError = api.RefusedError
	// RemovedError is the fatal error of a node that was removed from its cluster.
	RemovedError = api.RemovedError
	// ForceRejectedError is the startup error of a node that must not become a new cluster.
	ForceRejectedError = api.ForceRejectedError

	// Peer is a member in the operator's configuration: its name and peer URL.
	Peer = api.Peer
	// Namespace is a namespace and the shard that has it.
	Namespace = api.Namespace
	// ReadOptions sets how current the result of a query must be. The zero value is linearizable.
	ReadOptions = api.ReadOptions
	// Outcome is the outcome of one of the commands given to ProposeAll.
	Outcome = api.Outcome
	// ShardStatus is a node's view of one shard.
	ShardStatus = api.ShardStatus

	// NamespaceOptions are the settings of a new namespace.
	NamespaceOptions = api.NamespaceOptions
	// PlacementChange changes the placement policy.
	PlacementChange = api.PlacementChange
	// PlacementEffect is what a PlacementChange does.
	PlacementEffect = api.PlacementEffect
	// Placement is a node's view of the policy, the nodes and the data shards.
	Placement = api.Placement
	// PlacedNode is a node with the numbers of its data replicas.
	PlacedNode = api.PlacedNode
	// PlacedShard is a data shard with its replicas.
	PlacedShard = api.PlacedShard
	// PlacedReplica is a replica of a data shard.
	PlacedReplica = api.PlacedReplica

	// Machine is the state machine of one replica.
	Machine = replica.Machine
	// MachineConfig is the configuration of a replica's machine.
	MachineConfig = replica.MachineConfig

	// MemoryError is the ErrNoSpace that names a node at its memory limit.
	MemoryError = api.MemoryError
	// FitError is the ErrNoSpace of a restore that would bring a node to a limit.
	FitError = api.FitError
	// RaftMemory has the buffer sizes of the Raft engine.
	RaftMemory = replica.Memory
	// DiskRoom is the space on this node's disk.
	DiskRoom = diskspace.Usage
	// KeyHistory is the disk space of the keys and of their history.
	KeyHistory = diskspace.KeyHistory

	// Member is a node of the cluster: its record and its current status.
	Member = membership.Member
	// Conflict is a peer that is running, but not as the member that this node knows.
	Conflict = registration.Conflict

	// DropOptions say what the drop of a shard may delete.
	DropOptions = governor.DropOptions
	// Upgrade is the state of a rolling upgrade.
	Upgrade = upgrade.State

	// Holdings describes the contents of a data directory.
	Holdings = recovery.Holdings
	// Draft is the state of a new cluster while Convert fills it.
	Draft = recovery.Draft
	// Conversion describes the data that was written to a Draft.
	Conversion = recovery.Conversion
)
