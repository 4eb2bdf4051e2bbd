package rpc

import (
	"context"
	"errors"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/streamlimit"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// maybePause is how long a poll waits if it cannot tell whether a change is relevant. It
// bounds both the delay and the number of queries.
const maybePause = time.Second

// poll is a query that waits for an answer newer than the caller's.
type poll struct {
	namespace string
	wait      *durationpb.Duration
	after     int64
	filter    func(namespace uint32) feed.Filter
	// query returns a new query each time.
	query func() *queryv1.Query
	// newest returns the revision of the last change in the answer. certain reports that
	// there was no later one, such as a deletion, which leaves no revision.
	newest func(*queryv1.Answer) (revision int64, certain bool)
}

// ask returns an answer at once if it is news, otherwise after the next change or at the
// end of the wait.
func (p poll) ask(ctx context.Context, s *core) (*queryv1.Answer, error) {
	where, err := s.cluster.Namespace(ctx, p.namespace)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	wait := p.wait.AsDuration()
	if wait <= 0 {
		return s.ask(ctx, where, linearizable, p.query())
	}

	ctx, done := s.edge.Waiting(ctx)
	defer done()
	ctx, released := s.whileLed(ctx, where.Shard)
	defer released()
	sub, err := s.cluster.Subscribe(ctx, where.Shard, p.filter(where.ID))
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	defer sub.Close()
	answer, err := s.ask(ctx, where, linearizable, p.query())
	if err != nil {
		return nil, err
	}
	newest, certain := p.newest(answer)
	if newest > p.after {
		return answer, nil
	}
	if !certain && answer.GetRevision() > p.after {
		wait = min(wait, maybePause)
	}

	if err := streamlimit.MayWait(ctx); err != nil {
		return nil, err
	}
	index, err := nextChange(ctx, sub, min(p.after, answer.GetRevision()), wait)
	if err != nil {
		return nil, apierror.Unanswered(ctx, err)
	}
	return s.ask(ctx, where, api.ReadOptions{Serializable: true, MinIndex: index}, p.query())
}

// nextChange waits for an event after a revision, for at most wait, and returns the log index up to which
// all events are known. Older events arrive if this node was behind when it subscribed.
func nextChange(ctx context.Context, sub *feed.Subscription, known int64, wait time.Duration) (uint64, error) {
	bounded, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	batch, err := sub.Next(bounded)
	for err == nil && batch.Events[len(batch.Events)-1].GetRevision() <= known {
		batch, err = sub.Next(bounded)
	}
	switch {
	case errors.Is(err, feed.ErrLagging), errors.Is(err, feed.ErrReset):
		return 0, nil // something happened
	case err != nil && bounded.Err() != nil && ctx.Err() == nil:
		return 0, nil // the wait is over
	}
	return batch.Index, err
}
