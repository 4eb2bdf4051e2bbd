package inspect

import (
	"cmp"
	"context"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// The number of records that one query reads. An election has its leader's value, and a schedule the
// body of its job.
const (
	pageSize         = 1000
	electionPageSize = 100
	schedulePageSize = 10
)

// maxQueues is how many queues a reader without a limit visits before it skips the drained ones.
const maxQueues = 100_000

// Querier answers queries, as a cluster does.
type Querier interface {
	Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error)
}

// Reader reads one namespace on this node's replica. After an error, it reads nothing more. Its list
// methods visit the resources by name, and return whether they stopped at the reader's limit.
type Reader struct {
	ctx   context.Context
	from  Querier
	where api.Namespace
	limit int // 0: none
	err   error
	// MoreOutboxes reports that Outboxes may have omitted some.
	MoreOutboxes bool
}

// NewReader returns a reader for one call. A list visits about limit resources at most, or twice as many queues.
func NewReader(ctx context.Context, from Querier, where api.Namespace, limit int) *Reader {
	return &Reader{ctx: ctx, from: from, where: where, limit: limit}
}

// Namespace returns the reader's namespace.
func (r *Reader) Namespace() api.Namespace { return r.where }

// Err returns the first error.
func (r *Reader) Err() error { return r.err }

// Ask returns the answer to a query, or nil after an error. A rejection is an error, unless it has one
// of the tolerated reasons.
func (r *Reader) Ask(q *queryv1.Query, tolerated ...logv1.Reason) *queryv1.Answer {
	if r.err != nil {
		return nil
	}
	q.NamespaceId = r.where.ID
	answer, err := r.from.Query(r.ctx, r.where.Shard, api.ReadOptions{Serializable: true}, q)
	if refusal := answer.GetRefusal(); refusal != nil {
		for _, reason := range tolerated {
			if refusal.GetReason() == reason {
				return nil
			}
		}
		err = &api.RefusedError{Refusal: refusal}
	}
	if r.err = err; err != nil {
		return nil
	}
	return answer
}

// walk visits the rows of all pages. page returns those after a name.
func walk[Row, Name any](r *Reader, page func(after Name) (rows []Row, more bool), name func(Row) Name, visit func(Row)) (truncated bool) {
	var after Name
	for visited, more := 0, true; more; {
		if r.limit > 0 && visited >= r.limit {
			return true
		}
		var rows []Row
		rows, more = page(after)
		for _, row := range rows {
			after = name(row)
			visit(row)
		}
		visited += len(rows)
	}
	return false
}

// Mutexes visits the mutexes.
func (r *Reader) Mutexes(visit func(*queryv1.MutexInfo)) bool {
	return walk(r, func(after string) ([]*queryv1.MutexInfo, bool) {
		page := r.Ask(&queryv1.Query{Body: &queryv1.Query_ListMutexes{
			ListMutexes: &queryv1.ListMutexes{After: after, Limit: pageSize},
		}}).GetListMutexes()
		return page.GetMutexes(), page.GetMore()
	}, (*queryv1.MutexInfo).GetName, visit)
}

// Elections visits the elections.
func (r *Reader) Elections(visit func(*queryv1.ElectionInfo)) bool {
	return walk(r, func(after string) ([]*queryv1.ElectionInfo, bool) {
		page := r.Ask(&queryv1.Query{Body: &queryv1.Query_ListElections{
			ListElections: &queryv1.ListElections{After: after, Limit: electionPageSize},
		}}).GetListElections()
		return page.GetElections(), page.GetMore()
	}, (*queryv1.ElectionInfo).GetName, visit)
}

// Queues visits the queues, with their number of workers. Drained queues accumulate, so after the
// reader's limit or maxQueues, it continues with only those that have jobs or waiting workers.
func (r *Reader) Queues(visit func(*queryv1.QueueStats)) (truncated bool) {
	for after, visited, more := "", 0, true; more; {
		truncated = visited >= cmp.Or(r.limit, maxQueues)
		if r.limit > 0 && visited >= 2*r.limit {
			break
		}
		page := r.Ask(&queryv1.Query{Body: &queryv1.Query_ListQueues{
			ListQueues: &queryv1.ListQueues{After: after, Limit: pageSize, CountWorkers: true, InUse: truncated},
		}}).GetListQueues()
		for _, q := range page.GetQueues() {
			after = q.GetQueue()
			visit(q)
		}
		visited, more = visited+len(page.GetQueues()), page.GetMore()
	}
	return truncated
}

// Services visits the services.
func (r *Reader) Services(visit func(*queryv1.ServiceSummary)) bool {
	return walk(r, func(after string) ([]*queryv1.ServiceSummary, bool) {
		page := r.Ask(&queryv1.Query{Body: &queryv1.Query_ListServices{
			ListServices: &queryv1.ListServices{After: after, Limit: pageSize},
		}}).GetListServices()
		return page.GetServices(), page.GetMore()
	}, (*queryv1.ServiceSummary).GetService, visit)
}

// Schedules visits the schedules.
func (r *Reader) Schedules(visit func(*queryv1.ScheduleInfo)) bool {
	return walk(r, func(after string) ([]*queryv1.ScheduleInfo, bool) {
		page := r.Ask(&queryv1.Query{Body: &queryv1.Query_ListSchedules{
			ListSchedules: &queryv1.ListSchedules{After: after, Limit: schedulePageSize},
		}}).GetListSchedules()
		return page.GetSchedules(), page.GetMore()
	}, (*queryv1.ScheduleInfo).GetName, visit)
}

// Rates visits the rate limits.
func (r *Reader) Rates(visit func(*queryv1.RateInfo)) bool {
	return walk(r, func(after string) ([]*queryv1.RateInfo, bool) {
		page := r.Ask(&queryv1.Query{Body: &queryv1.Query_ListRates{
			ListRates: &queryv1.ListRates{After: after, Limit: pageSize},
		}}).GetListRates()
		return page.GetRates(), page.GetMore()
	}, (*queryv1.RateInfo).GetName, visit)
}

// Counters visits the counters.
func (r *Reader) Counters(visit func(*queryv1.CounterInfo)) bool {
	return walk(r, func(after string) ([]*queryv1.CounterInfo, bool) {
		page := r.Ask(&queryv1.Query{Body: &queryv1.Query_ListCounters{
			ListCounters: &queryv1.ListCounters{After: after, Limit: pageSize},
		}}).GetListCounters()
		return page.GetCounters(), page.GetMore()
	}, (*queryv1.CounterInfo).GetName, visit)
}

// Barriers visits the barriers.
func (r *Reader) Barriers(visit func(*queryv1.BarrierInfo)) bool {
	return walk(r, func(after string) ([]*queryv1.BarrierInfo, bool) {
		page := r.Ask(&queryv1.Query{Body: &queryv1.Query_ListBarriers{
			ListBarriers: &queryv1.ListBarriers{After: after, Limit: pageSize},
		}}).GetListBarriers()
		return page.GetBarriers(), page.GetMore()
	}, (*queryv1.BarrierInfo).GetName, visit)
}

// Groups visits the partition groups.
func (r *Reader) Groups(visit func(*queryv1.GroupInfo)) bool {
	return walk(r, func(after string) ([]*queryv1.GroupInfo, bool) {
		page := r.Ask(&queryv1.Query{Body: &queryv1.Query_ListGroups{
			ListGroups: &queryv1.ListGroups{After: after, Limit: pageSize},
		}}).GetListGroups()
		return page.GetGroups(), page.GetMore()
	}, (*queryv1.GroupInfo).GetName, visit)
}

// Leases visits the leases by ID, with the counts of their possessions if counts is set.
func (r *Reader) Leases(counts bool, visit func(*queryv1.LeaseInfo)) bool {
	return walk(r, func(after int64) ([]*queryv1.LeaseInfo, bool) {
		page := r.Ask(&queryv1.Query{Body: &queryv1.Query_ListLeases{
			ListLeases: &queryv1.ListLeases{AfterLeaseId: after, Limit: pageSize, Brief: true, Counts: counts},
		}}).GetListLeases()
		return page.GetLeases(), page.GetMore()
	}, (*queryv1.LeaseInfo).GetLeaseId, visit)
}

func (r *Reader) countLeases() *queryv1.CountLeasesResult {
	return r.Ask(&queryv1.Query{Body: &queryv1.Query_CountLeases{CountLeases: &queryv1.CountLeases{}}}).GetCountLeases()
}

func (r *Reader) countKeys() int64 {
	return r.Ask(&queryv1.Query{Body: &queryv1.Query_CountKeys{CountKeys: &queryv1.CountKeys{}}}).GetCountKeys().GetKeys()
}
