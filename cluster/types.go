package cluster

import (
	"github.com/conclavehq/conclave/cluster/internal/members/membership"
	"github.com/conclavehq/conclave/cluster/internal/members/registration"
	"github.com/conclavehq/conclave/cluster/internal/members/upgrade"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/cluster/internal/recover/recovery"
	"github.com/conclavehq/conclave/cluster/internal/serve/diskspace"
)

// The types of the components that Cluster passes on. Those that all components share are in package api.
type (

	// Machine is the state machine of one replica.
	Machine = replica.Machine
	// MachineConfig is the configuration of a replica's machine.
	MachineConfig = replica.MachineConfig

	// RaftMemory has the buffer sizes of the Raft engine.
	RaftMemory = replica.Memory
	// DiskSpace is the space on this node's disk.
	DiskSpace = diskspace.Usage
	// KeyHistory is the disk space of the keys and of their history.
	KeyHistory = diskspace.KeyHistory

	// Member is a node of the cluster: its record and its current status.
	Member = membership.Member
	// Conflict is a peer that is running, but not as the member that this node knows.
	Conflict = registration.Conflict

	// Upgrade is the state of a rolling upgrade.
	Upgrade = upgrade.State

	// Holdings describes the contents of a data directory.
	Holdings = recovery.Holdings
	// Draft is the state of a new cluster while Convert fills it.
	Draft = recovery.Draft
	// Conversion describes the data that was written to a Draft.
	Conversion = recovery.Conversion
)
