package reader

import (
	"context"
	"time"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/journal"
)

// fillTimeout is how long a query waits for the journals of other nodes.
const fillTimeout = time.Second

// fillGaps asks the shard's other replicas for the periods that the answer to a GetHistory lacks. What they
// do not provide in time remains a gap.
func (r *Reader) fillGaps(ctx context.Context, shard uint64, q *queryv1.Query, result *queryv1.GetHistoryResult) {
	history := q.GetGetHistory()
	createdMs := r.catalog.NamespaceByID(q.GetNamespaceId()).GetCreatedMs()
	oldestMs := createdMs // no replica has anything before it
	if r.JournalRetention > 0 {
		oldestMs = max(oldestMs, result.NowMs-(r.JournalRetention-time.Second).Milliseconds())
	}
	defer func() {
		history.Within = nil
		journal.BeginAt(history, result, createdMs)
	}()
	for _, p := range r.locator.Hosts(shard) {
		history.Within = journal.Missing(history, result)
		if _, silent := r.locator.Report(p.Name()); silent != 0 || len(history.Within) == 0 || history.Within[len(history.Within)-1].ToMs < oldestMs {
			continue
		}
		encoded, err := q.MarshalVT()
		if err != nil {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, fillTimeout)
		response, err := readRemote(ctx, p, &peerv1.ReadRequest{ShardId: shard, Queries: [][]byte{encoded}})
		cancel()
		var answers []*queryv1.Answer
		if err == nil {
			answers, err = response.Answers(1)
		}
		if err != nil {
			r.retries.Debug().Err(err).Uint64("shard", shard).Str("peer", p.Name()).Msg("cannot read the node's journal")
		} else if other := answers[0].GetGetHistory(); other != nil {
			journal.Fill(history, result, other)
		}
	}
}
