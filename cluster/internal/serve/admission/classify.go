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

// The demands of commands that store something.
var (
	newJob = demand{memory: newWork, jobSpace: newWork}
	// A backlog could not drain without the jobs that its handlers add (guarantee Q23).
	nextStep = demand{memory: continuing, jobSpace: continuing}
	// stored takes no memory, and accumulating does.
	stored       = demand{keySpace: continuing}
	accumulating = demand{memory: continuing, keySpace: continuing}
	// coordination ends with its session.
	coordination = demand{headroom: continuing}
	// leased is for the keys and leases that are the locks, terms and instances of etcd's clients.
	leased = demand{leasedSpace: continuing, headroom: continuing}
	// manyLeased replaces it while such keys are what fills the memory.
	manyLeased = demand{memory: continuing, leasedSpace: continuing}
)

// liveTTL is the longest TTL that is usual for a session, and the default of etcd's. Longer leases mostly
// give single keys a lifetime, so they accumulate.
const liveTTL = time.Minute

// classify returns the demand of a command. It reads the state only as far as the levels require.
func (b *batch) classify(c *candidate, l levels) (d demand) {
	command := c.decode()
	if entry.MarksOf(c.encoded).Grows {
		if d = b.classifyGrowing(command); d != (demand{}) {
			d[writes] = continuing
		}
	}
	if l[keySpace] == full && d[leasedSpace] != ending && !b.resemblesLock(c) {
		d[keySpace] = continuing
	}
	if l[memory] != normal {
		d[memory] = max(d[memory], b.classifyKick(command))
	}
	if l[keySpace] == full && b.storesLargeResponse(command) {
		d[keySpace] = continuing
	}
	if l[headroom] == full && b.createsQueue(command) { // not before, because workers may set a policy at every start
		d[headroom] = continuing
	}
	return d
}

// resemblesLock reports whether a command with leases or leased keys can be a lock, a term or an instance of etcd's
// APIs. It has no request ID, it is small, and so are the TTLs of its keys. Each of those is new, or its creation is compared.
func (b *batch) resemblesLock(c *candidate) bool {
	command := c.decode()
	resembles := command.GetRequestId() == nil && len(c.encoded) <= smallWrite
	eachOperation(command, func(op operation) {
		if put := op.GetPut(); put.GetLeaseId() != 0 && resembles {
			lease := b.ask(command, &queryv1.Query{Body: &queryv1.Query_GetLease{GetLease: &queryv1.GetLease{LeaseId: put.GetLeaseId()}}})
			resembles = lease.GetGetLease().GetLease().GetTtlMs() <= liveTTL.Milliseconds() && (comparesCreation(command.GetTxn(), put.GetKey()) ||
				b.ask(command, &queryv1.Query{Body: &queryv1.Query_Range{Range: &logv1.Range{Key: put.GetKey(), CountOnly: true}}}).GetRange().GetCount() == 0)
		}
	})
	return resembles
}

func comparesCreation(txn *logv1.Txn, key []byte) bool {
	return slices.ContainsFunc(txn.GetCompares(), func(c *logv1.Compare) bool {
		return c.GetTarget() == logv1.CompareTarget_COMPARE_TARGET_CREATE_REVISION && string(c.GetKey()) == string(key)
	})
}

// classifyKick returns what a command is to the memory if it is a kick. A dead job takes no memory, and
// a delayed job takes less than a ready job in a lane. Delayed jobs can always be kicked as fast as they drain.
func (b *batch) classifyKick(command *logv1.Command) work {
	name, state := command.GetKickJobs().GetQueue(), logv1.JobState_JOB_STATE_UNSPECIFIED
	if kick := command.GetKickSelectedJobs(); kick != nil {
		name, state = kick.GetQueue(), cmp.Or(kick.GetState(), kick.GetOnlyState())
	} else if command.GetKickJobs() == nil {
		return ending
	}
	switch q := b.queue(command, name); {
	case state == logv1.JobState_JOB_STATE_CLAIMED:
	case state != logv1.JobState_JOB_STATE_DELAYED && q.GetDead() > 0:
		return newWork
	case q.GetReady() >= manyJobs && b.hasLanes(command, name):
		return continuing
	}
	return ending
}

// smallResponse is how many bytes of keys and values a stored response may have at any limit.
const smallResponse = 4 << 10

// storesLargeResponse reports whether the response that is stored for a request ID has many keys and values.
// Previous values do not count, because each can be returned only once.
func (b *batch) storesLargeResponse(command *logv1.Command) bool {
	if command.GetRequestId() == nil || onlyReads(command.GetTxn()) {
		return false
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
	return read > smallResponse
}

// isStored reports whether a schedule exists as it is put. Applications put theirs at every start.
func (b *batch) isStored(command *logv1.Command, put *logv1.PutSchedule) bool {
	answer := b.ask(command, &queryv1.Query{Body: &queryv1.Query_GetSchedule{GetSchedule: &queryv1.GetSchedule{Name: put.GetName()}}})
	stored := answer.GetGetSchedule().GetSchedule().GetSchedule()
	return stored != nil && proto.Equal(stored, put.GetSchedule())
}

// classifyGrowing returns the demand of a command with the mark "grows" (see marks.proto).
func (b *batch) classifyGrowing(command *logv1.Command) demand {
	d, exempt := accumulating, false
	switch body := command.GetBody().(type) {
	case *logv1.Command_Put, *logv1.Command_Txn, *logv1.Command_Enqueue:
		d = b.classifyWrites(command)
	case *logv1.Command_RunSchedule, *logv1.Command_FireSchedule:
		d = newJob
	case *logv1.Command_GrantLease:
		if short := body.GrantLease.GetTtlMs() <= liveTTL.Milliseconds(); short && isSession(command) {
			d = coordination
		} else if short {
			d = leased
		}
	case *logv1.Command_AcquireMutex, *logv1.Command_AcquireLocks, *logv1.Command_Campaign,
		*logv1.Command_Proclaim, *logv1.Command_RegisterInstance, *logv1.Command_AwaitCounter, *logv1.Command_EnterBarrier,
		*logv1.Command_JoinGroup:
		d = coordination
	case *logv1.Command_UpdateInstance:
		d, exempt = coordination, !addsMetadata(body.UpdateInstance)
	case *logv1.Command_AddCounter, *logv1.Command_TakeIds:
		d = stored
	case *logv1.Command_SetCounter:
		d, exempt = stored, body.SetCounter.GetValue() == 0 && !body.SetCounter.GetGiven()
	case *logv1.Command_PutSchedule:
		exempt = b.isStored(command, body.PutSchedule)
	case *logv1.Command_SetRate:
		exempt = body.SetRate.GetRate() == nil
	case *logv1.Command_SetMutexLimit:
		exempt = body.SetMutexLimit.GetRemove()
	case *logv1.Command_RestoreNamespace:
		exempt = body.RestoreNamespace.GetAbandon()
	case *logv1.Command_CreateNamespace:
		exempt = body.CreateNamespace.GetName() == api.DefaultNamespace // a new cluster cannot start without it
	}
	if exempt {
		return demand{}
	}
	return d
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

// classifyWrites returns the demand of a put, a job, or both branches of a transaction. A job is a next step if its
// client has marked it, or if its transaction acks a job or has a claim as a guard.
func (b *batch) classifyWrites(command *logv1.Command) (d demand) {
	inHandler := slices.ContainsFunc(command.GetTxn().GetGuards(), func(g *logv1.Guard) bool { return g.GetClaim() != nil })
	eachOperation(command, func(op operation) { inHandler = inHandler || op.GetAckJob() != nil })
	most := b.nodes.most // nil if a node has not reported it yet
	keysFill := most == nil || most.GetNamespaceId() == command.GetNamespaceId() && most.GetKind() == keys.KindLeasedKeys.String()
	eachOperation(command, func(op operation) {
		switch job, put := op.GetEnqueue(), op.GetPut(); {
		case job != nil && (inHandler || job.GetContinuing()):
			d = d.and(nextStep)
		case job != nil:
			d = d.and(newJob)
		case put.GetLeaseId() != 0 && keysFill:
			d = d.and(manyLeased)
		case put.GetLeaseId() != 0:
			d = d.and(leased)
		case put != nil:
			d = d.and(stored)
		}
	})
	return d
}

// isSession reports whether a command grants a session of the native API. etcd's APIs send no request
// ID, and v3 no card.
func isSession(command *logv1.Command) bool {
	grant := command.GetGrantLease()
	return grant != nil && (command.GetRequestId() != nil || grant.GetCard() != nil && grant.GetCard().GetPurpose() != leases.V2Purpose)
}
