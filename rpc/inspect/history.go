package inspect

import (
	"errors"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Recorded has the types of resources that have a history.
var Recorded = []logv1.Thing{logv1.Thing_THING_MUTEX, logv1.Thing_THING_ELECTION, logv1.Thing_THING_SERVICE, logv1.Thing_THING_PARTITION}

// History asks the journal.
func (r *Reader) History(q *queryv1.GetHistory) *queryv1.GetHistoryResult {
	return r.Ask(&queryv1.Query{Body: &queryv1.Query_GetHistory{GetHistory: q}}).GetGetHistory()
}

// HistoryIfKnown is History for a caller that can do without it. It returns nil if the replica is on a node
// that has not been upgraded yet.
func (r *Reader) HistoryIfKnown(q *queryv1.GetHistory) *queryv1.GetHistoryResult {
	if r.err != nil {
		return nil
	}
	result := r.History(q)
	if refused, ok := errors.AsType[*api.RefusedError](r.err); ok && refused.Refusal.GetReason() == logv1.Reason_REASON_UNKNOWN_COMMAND {
		r.err = nil
	}
	return result
}
