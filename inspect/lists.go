package inspect

import (
	"context"

	"github.com/conclavehq/conclave/cluster"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// pageSize is the number of records that one query reads.
const pageSize = 1000

// Querier answers queries, as a cluster does.
type Querier interface {
	Query(ctx context.Context, shard uint64, read cluster.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error)
}

// reader reads one namespace on this node's replica. After an error, it reads nothing more.
type reader struct {
	ctx   context.Context
	from  Querier
	where cluster.Namespace
	err   error
}

// ask returns the answer to a query, or nil after an error.
func (r *reader) ask(q *queryv1.Query) *queryv1.Answer {
	if r.err != nil {
		return nil
	}
	q.NamespaceId = r.where.ID
	answer, err := r.from.Query(r.ctx, r.where.Shard, cluster.ReadOptions{Serializable: true}, q)
	if refusal := answer.GetRefusal(); refusal != nil {
		err = &cluster.RefusedError{Refusal: refusal}
	}
	if r.err = err; err != nil {
		return nil
	}
	return answer
}

// walk visits the rows of all pages. page returns those after a name.
func walk[Row any](page func(after string) (rows []Row, more bool), name func(Row) string, visit func(Row)) {
	for after, more := "", true; more; {
		var rows []Row
		rows, more = page(after)
		for _, row := range rows {
			visit(row)
			after = name(row)
		}
	}
}

func (r *reader) mutexes(visit func(*queryv1.MutexInfo)) {
	walk(func(after string) ([]*queryv1.MutexInfo, bool) {
		page := r.ask(&queryv1.Query{Body: &queryv1.Query_ListMutexes{
			ListMutexes: &queryv1.ListMutexes{After: after, Limit: pageSize},
		}}).GetListMutexes()
		return page.GetMutexes(), page.GetMore()
	}, (*queryv1.MutexInfo).GetName, visit)
}

func (r *reader) elections(visit func(*queryv1.ElectionInfo)) {
	walk(func(after string) ([]*queryv1.ElectionInfo, bool) {
		page := r.ask(&queryv1.Query{Body: &queryv1.Query_ListElections{
			ListElections: &queryv1.ListElections{After: after, Limit: pageSize},
		}}).GetListElections()
		return page.GetElections(), page.GetMore()
	}, (*queryv1.ElectionInfo).GetName, visit)
}

func (r *reader) queues(visit func(*queryv1.QueueStats)) {
	walk(func(after string) ([]*queryv1.QueueStats, bool) {
		page := r.ask(&queryv1.Query{Body: &queryv1.Query_ListQueues{
			ListQueues: &queryv1.ListQueues{After: after, Limit: pageSize, CountWorkers: true},
		}}).GetListQueues()
		return page.GetQueues(), page.GetMore()
	}, (*queryv1.QueueStats).GetQueue, visit)
}

func (r *reader) services(visit func(*queryv1.ServiceSummary)) {
	walk(func(after string) ([]*queryv1.ServiceSummary, bool) {
		page := r.ask(&queryv1.Query{Body: &queryv1.Query_ListServices{
			ListServices: &queryv1.ListServices{After: after, Limit: pageSize},
		}}).GetListServices()
		return page.GetServices(), page.GetMore()
	}, (*queryv1.ServiceSummary).GetService, visit)
}

// schedules uses small pages, because each schedule has the body of its job.
func (r *reader) schedules(visit func(*queryv1.ScheduleInfo)) {
	walk(func(after string) ([]*queryv1.ScheduleInfo, bool) {
		page := r.ask(&queryv1.Query{Body: &queryv1.Query_ListSchedules{
			ListSchedules: &queryv1.ListSchedules{After: after, Limit: 10},
		}}).GetListSchedules()
		return page.GetSchedules(), page.GetMore()
	}, (*queryv1.ScheduleInfo).GetName, visit)
}

func (r *reader) leases() int64 {
	return r.ask(&queryv1.Query{Body: &queryv1.Query_CountLeases{CountLeases: &queryv1.CountLeases{}}}).GetCountLeases().GetLeases()
}

func (r *reader) keys() int64 {
	return r.ask(&queryv1.Query{Body: &queryv1.Query_CountKeys{CountKeys: &queryv1.CountKeys{}}}).GetCountKeys().GetKeys()
}
