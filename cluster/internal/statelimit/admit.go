package statelimit

import (
	"slices"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/diskspace"
	"github.com/conclavehq/conclave/cluster/internal/quota"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	"github.com/conclavehq/conclave/cluster/leader"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// Gate admits the commands for which the shard's nodes have memory and disk space, and their namespace has quota.
type Gate struct {
	Memory *Monitor
	Quota  *quota.Monitor
	Disk   *diskspace.Monitor
}

// Submit has a replica propose encoded commands, as diskspace.Monitor.Submit does, except those
// for which a node with a replica of the shard lacks memory. They fail with an *api.MemoryError.
func (g Gate) Submit(to *replica.Replica, places []leader.Place, commands [][]byte) ([]leader.Place, error) {
	worst := g.Memory.worst(to.Shard())
	if worst == nil {
		return g.Quota.Submit(g.Disk, to, places, commands)
	}
	rejected := make([]bool, len(commands))
	var admitted [][]byte
	for i, command := range commands {
		if rejected[i] = Rejects(worst.pressure, command); !rejected[i] {
			admitted = append(admitted, command)
		}
	}
	queued, err := g.Quota.Submit(g.Disk, to, nil, admitted)
	if err != nil {
		return nil, err
	}
	rejection := leader.Rejected(&api.MemoryError{Node: worst.node})
	for i := range commands {
		if rejected[i] {
			places = append(places, rejection)
		} else {
			places, queued = append(places, queued[0]), queued[1:]
		}
	}
	return places, nil
}

// Rejects reports whether a command is rejected under pressure: it may grow the state (see
// marks.proto), and is not known to grow only what is on disk.
func Rejects(p pressure, encoded []byte) bool {
	if !entry.MarksOf(encoded).Grows {
		return false
	}
	var command logv1.Command
	if command.UnmarshalVT(encoded) != nil {
		return true
	}
	switch body := command.GetBody().(type) {
	case *logv1.Command_Put:
		return body.Put.GetLeaseId() != 0
	case *logv1.Command_Txn:
		return growsMemory(body.Txn)
	case *logv1.Command_GrantLease:
		return p >= critical // workers need new sessions to drain the queues
	case *logv1.Command_UpdateInstance:
		return len(body.UpdateInstance.GetMetadata()) > 0 // an instance must be able to drain or report a failure
	case *logv1.Command_RestoreNamespace:
		return !body.RestoreNamespace.GetAbandon()
	case *logv1.Command_CreateNamespace:
		return body.CreateNamespace.GetName() != api.DefaultNamespace // a new cluster cannot start without it
	}
	return true
}

// growsMemory reports whether either branch of a transaction adds a job, or a key to a lease.
func growsMemory(txn *logv1.Txn) bool {
	grows := func(op *logv1.TxnOp) bool {
		return op.GetEnqueue() != nil || op.GetPut().GetLeaseId() != 0 || growsMemory(op.GetTxn())
	}
	return slices.ContainsFunc(txn.GetSuccess(), grows) || slices.ContainsFunc(txn.GetFailure(), grows)
}
