package admission

import (
	"slices"

	"github.com/conclavehq/conclave/cluster/internal/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// limits is a set of limits.
type limits uint8

const (
	// diskLimit is --min-free-space and --quota-backend-bytes.
	diskLimit limits = 1 << iota
	// memoryLimit is a node's share for state. criticalMemory is an eighth above that.
	memoryLimit
	criticalMemory
	sizeQuota
	writeQuota

	memoryLimits = memoryLimit | criticalMemory
	quotas       = sizeQuota | writeQuota
	allLimits    = diskLimit | memoryLimits | quotas
)

// classify returns the limits that apply to a command with the mark "grows" (see marks.proto). None
// applies to other commands.
func classify(command *logv1.Command) limits {
	switch body := command.GetBody().(type) {
	case *logv1.Command_Put:
		if body.Put.GetLeaseId() == 0 {
			return allLimits &^ memoryLimits
		}
	case *logv1.Command_Txn:
		if !growsMemory(body.Txn) {
			return allLimits &^ memoryLimits
		}
	case *logv1.Command_GrantLease:
		return allLimits &^ memoryLimit
	case *logv1.Command_UpdateInstance:
		if len(body.UpdateInstance.GetMetadata()) == 0 {
			return diskLimit
		}
	case *logv1.Command_RestoreNamespace:
		if body.RestoreNamespace.GetAbandon() {
			return diskLimit
		}
		return allLimits &^ quotas // only an administrator of the cluster restores
	case *logv1.Command_CreateNamespace:
		if body.CreateNamespace.GetName() == api.DefaultNamespace {
			return quotas // a new cluster cannot start without it
		}
	}
	return allLimits
}

// growsMemory reports whether either branch of a transaction adds a job, or a key to a lease.
func growsMemory(txn *logv1.Txn) bool {
	grows := func(op *logv1.TxnOp) bool {
		return op.GetEnqueue() != nil || op.GetPut().GetLeaseId() != 0 || growsMemory(op.GetTxn())
	}
	return slices.ContainsFunc(txn.GetSuccess(), grows) || slices.ContainsFunc(txn.GetFailure(), grows)
}
