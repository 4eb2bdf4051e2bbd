// Package charge charges requests, reads and writes to the budget.Account of their call. All APIs share it: Handler
// opens the account of an HTTP request, and Query and Propose hold memory for a response before it is built.
package charge

import (
	"context"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// pageBytes is how much of a range is read before there is memory for it.
const pageBytes = 4 << 20

// Querier is the Query method of a cluster.
type Querier func(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error)

// Query answers a query, and holds memory for the response in the account of ctx. If it must wait for that, it
// drops the answer and reads again.
func Query(ctx context.Context, query Querier, shard uint64, read api.ReadOptions, q *queryv1.Query) (answer *queryv1.Answer, err error) {
	account := budget.AccountOf(ctx)
	if account == nil {
		return query(ctx, shard, read, q)
	}
	if Lists(q) {
		read.Turns = account.Turns()
	}
	keys := q.GetRange()
	most := keys.GetLimitBytes()
	if most > pageBytes {
		keys.LimitBytes = pageBytes
		defer func() { keys.LimitBytes = most }()
	}
	for {
		err := account.Load(ctx, func() (int, error) {
			if answer, err = query(ctx, shard, read, q); err != nil || answer.GetRefusal() != nil {
				return 0, err
			}
			read.Serializable = true // this node has what the answer was read from
			if cutShort(keys, most, answer) {
				return 0, nil
			}
			return Cost(answer), nil
		}, func() { answer = nil })
		if err != nil {
			return nil, err
		}
		if !cutShort(keys, most, answer) {
			return answer, nil
		}
		factor := max(2, 1+answer.GetRange().GetCount()/Keys(answer))
		if keys.GetLimit() > 0 {
			factor = min(factor, 1+keys.GetLimit()/Keys(answer))
		}
		factor = min(max(factor, 2), 1+most/keys.LimitBytes)
		cost := Cost(answer) * int(factor)
		answer, keys.LimitBytes = nil, min(keys.LimitBytes*factor, most)
		if err := account.Wait(ctx, cost); err != nil {
			return nil, err
		}
	}
}

// Keys returns the number of keys in the answer to a range.
func Keys(answer *queryv1.Answer) int64 {
	return int64(len(answer.GetRange().GetKvs())) + answer.GetEncodedCount()
}

// cutShort reports whether an answer lacks keys because it was read with a lower limit than most bytes.
func cutShort(keys *logv1.Range, most int64, answer *queryv1.Answer) bool {
	return keys.GetLimitBytes() < most && answer.GetRange().GetMore() && Keys(answer) > 0 && Keys(answer) != keys.GetLimit()
}

// Lists reports whether the answer to a query may have more than one large value.
func Lists(q *queryv1.Query) bool {
	switch body := q.GetBody().(type) {
	case *queryv1.Query_Range:
		return len(body.Range.GetRangeEnd()) > 0 && body.Range.GetLimit() != 1 && !body.Range.GetCountOnly()
	case *queryv1.Query_GetHead, *queryv1.Query_GetTicket, *queryv1.Query_GetLease, *queryv1.Query_GetMutex, *queryv1.Query_GetElection,
		*queryv1.Query_GetJob, *queryv1.Query_GetJobOutcome, *queryv1.Query_GetQueue, *queryv1.Query_GetRate, *queryv1.Query_GetCounter,
		*queryv1.Query_GetBarrier, *queryv1.Query_GetSchedule, *queryv1.Query_GetGroup, *queryv1.Query_GetStatus, *queryv1.Query_HashKeys,
		*queryv1.Query_CountKeys, *queryv1.Query_CountLeases:
		return false
	}
	return true
}

// Cost returns the cost of the response to an answer.
func Cost(answer *queryv1.Answer) int {
	size := answer.SizeVT()
	switch body := answer.GetBody().(type) {
	case *queryv1.Answer_Range:
		if answer.GetEncodedCount() > 0 { // these keys are sent as they are
			return size
		}
		return budget.Response(size, len(body.Range.GetKvs()))
	case *queryv1.Answer_ReadTxn:
		return budget.Response(size, txnEntries(body.ReadTxn))
	}
	// Other pages have at most 1,000 entries.
	return budget.Response(size, min(size/64, 1000))
}
