package admission

import (
	"context"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/internal/leases"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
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
		if !addsMetadata(body.UpdateInstance) {
			return 0
		}
	case *logv1.Command_SetCounter:
		if body.SetCounter.GetValue() == 0 && !body.SetCounter.GetGiven() {
			return 0 // it deletes the counter
		}
	case *logv1.Command_SetRate:
		if body.SetRate.GetRate() == nil {
			return 0
		}
	case *logv1.Command_SetMutexLimit:
		if body.SetMutexLimit.GetRemove() {
			return 0
		}
	case *logv1.Command_RestoreNamespace:
		if body.RestoreNamespace.GetAbandon() {
			return 0
		}
		return allLimits &^ quotas // only an administrator of the cluster restores
	case *logv1.Command_CreateNamespace:
		if body.CreateNamespace.GetName() == api.DefaultNamespace {
			return 0 // a new cluster cannot start without it
		}
	}
	return allLimits
}

// blocking returns those of the reached limits that reject a command.
func (b *batch) blocking(c *candidate, reached limits) limits {
	if reached == 0 {
		return 0
	}
	command := c.decode()
	reached &= classify(command)
	if reached == 0 || b.resent(c) || leases.IsSession(command) && b.gate.sessions.take(b.to, command, time.Now()) {
		return 0
	}
	return reached
}

// resent reports whether a request has been decided, so that applying it only returns its result. If its
// first attempt is still in flight, the client's next retry finds it.
func (b *batch) resent(c *candidate) bool {
	id := c.decode().GetRequestId()
	if id == nil {
		return false
	}
	answer, err := b.to.State().Query(context.Background(), &queryv1.Query{
		NamespaceId: c.decode().GetNamespaceId(),
		Body:        &queryv1.Query_FindRequest{FindRequest: &queryv1.FindRequest{Client: id.GetClient(), Sequence: id.GetSequence()}},
	})
	return err == nil && answer.GetFindRequest().GetDecided()
}

func addsMetadata(update *logv1.UpdateInstance) bool {
	for _, value := range update.GetMetadata() {
		if value != "" {
			return true
		}
	}
	return false
}

// growsMemory reports whether either branch of a transaction adds a job, or a key to a lease.
func growsMemory(txn *logv1.Txn) bool {
	grows := func(op *logv1.TxnOp) bool {
		return op.GetEnqueue() != nil || op.GetPut().GetLeaseId() != 0 || growsMemory(op.GetTxn())
	}
	return slices.ContainsFunc(txn.GetSuccess(), grows) || slices.ContainsFunc(txn.GetFailure(), grows)
}
