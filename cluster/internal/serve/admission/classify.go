package admission

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/leases"
	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// limits is a set of limits.
type limits uint8

const (
	// diskLimit is --min-free-space and --quota-backend-bytes.
	diskLimit limits = 1 << iota
	// memoryLimit is a node's share for state, and applies to what accumulates. criticalMemory is an eighth
	// above that, and also applies to what sessions hold and wait for.
	memoryLimit
	criticalMemory
	sizeQuota
	writeQuota

	memoryLimits = memoryLimit | criticalMemory
	quotas       = sizeQuota | writeQuota
	// storageLimits limit the bytes on disk, and spaceLimits those anywhere.
	storageLimits = diskLimit | sizeQuota
	spaceLimits   = storageLimits | memoryLimits
	allLimits     = diskLimit | memoryLimits | quotas
	// liveLimits apply to what ends with its session, and coldLimits to what takes no memory.
	liveLimits = allLimits &^ memoryLimit
	coldLimits = allLimits &^ memoryLimits
)

// liveTTL is the longest TTL that is usual for a session, and the default of etcd's. Longer leases mostly
// give single keys a lifetime, so they accumulate.
const liveTTL = time.Minute

// classify returns the limits that apply to a command: those of its kind, and those that depend on the state.
func (b *batch) classify(c *candidate, reached limits) (apply limits) {
	command := c.decode()
	if entry.MarksOf(c.encoded).Grows {
		apply = b.classifyGrowing(command) & reached
	}
	if apply != 0 || reached&spaceLimits == 0 {
		return apply
	}
	if reached&memoryLimits != 0 {
		apply = b.classifyKick(command)
	}
	if reached&storageLimits != 0 {
		apply |= b.classifyResponse(command)
	}
	return apply & reached
}

// classifyKick returns the limits that apply to a command if it is a kick. A dead job takes no memory, and
// a delayed one takes less than a ready one in a lane. Delayed jobs can always be kicked as fast as they drain.
func (b *batch) classifyKick(command *logv1.Command) limits {
	name, state := command.GetKickJobs().GetQueue(), logv1.JobState_JOB_STATE_UNSPECIFIED
	if kick := command.GetKickSelectedJobs(); kick != nil {
		name, state = kick.GetQueue(), cmp.Or(kick.GetState(), kick.GetOnlyState())
	} else if command.GetKickJobs() == nil {
		return 0
	}
	switch q := b.queue(command, name); {
	case state == logv1.JobState_JOB_STATE_CLAIMED:
	case state != logv1.JobState_JOB_STATE_DELAYED && q.GetDead() > 0:
		return memoryLimits
	case q.GetReady() >= manyJobs && b.hasLanes(command, name):
		return criticalMemory
	}
	return 0
}

// smallResponse is how many bytes of keys and values a stored response may have at any limit.
const smallResponse = 4 << 10

// classifyResponse returns the limits that apply because the response to a request ID is stored on disk.
// Previous values do not count, because each can be returned only once.
func (b *batch) classifyResponse(command *logv1.Command) limits {
	if command.GetRequestId() == nil || onlyReads(command.GetTxn()) {
		return 0
	}
	var read int64
	var puts []*logv1.Put // which later operations can read
	size := func(key, end []byte) int64 {
		bytes := b.to.State().KeyBytes(command.GetNamespaceId(), key, end)
		for _, put := range puts {
			if k := string(put.GetKey()); k == string(key) || k > string(key) && (k < string(end) || string(end) == "\x00") {
				bytes += int64(put.SizeVT())
			}
		}
		return bytes
	}
	eachOperation(command, func(op operation) {
		if put := op.GetPut(); put != nil {
			puts = append(puts, put)
		}
		inner, _ := op.(*logv1.TxnOp)
		switch r := inner.GetRange(); {
		case r == nil || r.GetCountOnly():
		case r.GetRevision() > 0:
			read += smallResponse + 1 // the size of past values is unknown
		default:
			read += size(r.GetKey(), r.GetRangeEnd())
		}
	})
	if read > smallResponse {
		return storageLimits
	}
	return 0
}

// isStored reports whether a schedule exists as it is put. Applications put theirs at every start.
func (b *batch) isStored(command *logv1.Command, put *logv1.PutSchedule) bool {
	answer := b.ask(command, &queryv1.Query{Body: &queryv1.Query_GetSchedule{GetSchedule: &queryv1.GetSchedule{Name: put.GetName()}}})
	stored := answer.GetGetSchedule().GetSchedule().GetSchedule()
	return stored != nil && proto.Equal(stored, put.GetSchedule())
}

// classifyGrowing returns the limits that apply to a command with the mark "grows" (see marks.proto).
func (b *batch) classifyGrowing(command *logv1.Command) limits {
	switch body := command.GetBody().(type) {
	case *logv1.Command_Put, *logv1.Command_Txn, *logv1.Command_Enqueue:
		return b.classifyWrites(command)
	case *logv1.Command_GrantLease:
		if body.GrantLease.GetTtlMs() > liveTTL.Milliseconds() && (b.nodes.nearCritical || b.fills(command, keys.KindSessions, keys.KindLeasedKeys)) {
			return allLimits
		}
		return liveLimits
	case *logv1.Command_AcquireMutex, *logv1.Command_AcquireLocks, *logv1.Command_Campaign,
		*logv1.Command_Proclaim, *logv1.Command_RegisterInstance, *logv1.Command_AwaitCounter, *logv1.Command_EnterBarrier,
		*logv1.Command_JoinGroup:
		return liveLimits
	case *logv1.Command_UpdateInstance:
		if !addsMetadata(body.UpdateInstance) {
			return 0
		}
		return liveLimits
	case *logv1.Command_AddCounter, *logv1.Command_TakeIds:
		return coldLimits
	case *logv1.Command_SetCounter:
		if body.SetCounter.GetValue() == 0 && !body.SetCounter.GetGiven() {
			return 0 // it deletes the counter
		}
		return coldLimits
	case *logv1.Command_PutSchedule:
		if b.isStored(command, body.PutSchedule) {
			return 0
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
	reached = b.classify(c, reached)
	if reached == 0 || b.resent(c) || isSession(command) && b.gate.sessions.takeSession(b.to, command, time.Now()) {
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
	find := &queryv1.FindRequest{Client: id.GetClient(), Sequence: id.GetSequence()}
	return b.ask(c.decode(), &queryv1.Query{Body: &queryv1.Query_FindRequest{FindRequest: find}}).GetFindRequest().GetDecided()
}

func addsMetadata(update *logv1.UpdateInstance) bool {
	for _, value := range update.GetMetadata() {
		if value != "" {
			return true
		}
	}
	return false
}

// classifyWrites returns the limits that apply to a put, a job, or both branches of a transaction. Leased keys are
// the locks, terms and instances of etcd's clients, unless they are what fills the memory. Next steps fit until
// memory is halfway to critical.
func (b *batch) classifyWrites(command *logv1.Command) limits {
	apply, stepsFit := coldLimits, !b.nodes.nearCritical && b.areNextSteps(command)
	eachOperation(command, func(op operation) {
		switch leased := op.GetPut().GetLeaseId() != 0; {
		case op.GetEnqueue() != nil && !stepsFit,
			leased && (b.nodes.most == nil || b.fills(command, keys.KindLeasedKeys)):
			apply = allLimits
		case leased, op.GetEnqueue() != nil:
			apply |= liveLimits
		}
	})
	return apply
}

// fills reports whether records of one of some kinds, in a command's namespace, take the most memory.
func (b *batch) fills(command *logv1.Command, kinds ...keys.Kind) bool {
	most := b.nodes.most
	return most.GetNamespaceId() == command.GetNamespaceId() &&
		slices.ContainsFunc(kinds, func(kind keys.Kind) bool { return kind.String() == most.GetKind() })
}

// isSession reports whether a command grants a session of the native API. etcd's APIs send no request
// ID, and v3 no card.
func isSession(command *logv1.Command) bool {
	grant := command.GetGrantLease()
	return grant != nil && (command.GetRequestId() != nil || grant.GetCard() != nil && grant.GetCard().GetPurpose() != leases.V2Purpose)
}
