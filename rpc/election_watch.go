package rpc

import (
	"context"
	"errors"

	"github.com/conclavehq/conclave/cluster/api"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/statemachine/feed"
)

func electionQuery(name string, candidates int32) *queryv1.Query {
	return &queryv1.Query{Body: &queryv1.Query_GetElection{
		GetElection: &queryv1.GetElection{Name: name, Candidates: candidates},
	}}
}

// pollElection returns an election, after its next change if the request has a wait.
func (h electionHandler) pollElection(ctx context.Context, req *conclavev1.GetElectionRequest) (*queryv1.Answer, error) {
	return poll{
		namespace: req.GetNamespace(),
		wait:      req.GetWait(),
		after:     req.GetAfterRevision(),
		filter:    func(namespace uint32) feed.Filter { return feed.Election(namespace, req.GetName()) },
		query:     func() *queryv1.Query { return electionQuery(req.GetName(), pageSize(req.GetCandidates())) },
		newest: func(answer *queryv1.Answer) (int64, bool) {
			leader := answer.GetGetElection().GetElection().GetLeader()
			return leader.GetRevision(), leader != nil
		},
	}.ask(ctx, h.core)
}

// observe sends the current leader, then each change.
func (h electionHandler) observe(ctx context.Context, req *conclavev1.ObserveElectionRequest, send func(*conclavev1.ObserveElectionResponse) error) error {
	where, err := h.cluster.Namespace(ctx, req.GetNamespace())
	if err != nil {
		return apierror.Unanswered(ctx, err)
	}
	ctx, done := h.whileWatched(ctx, where.Shard)
	defer done()
	sub, err := h.cluster.Subscribe(ctx, where.Shard, feed.Election(where.ID, req.GetName()))
	if err != nil {
		return apierror.Unanswered(ctx, err)
	}
	defer sub.Close()
	sub.Charge(ctx)
	told, err := h.tellLeader(ctx, where, req.GetName(), linearizable, send)
	if err != nil {
		return err
	}

	for {
		batch, err := sub.Next(ctx)
		switch {
		case errors.Is(err, feed.ErrLagging), errors.Is(err, feed.ErrReset):
			// An observer only needs the current leader.
			told, err = h.tellLeader(ctx, where, req.GetName(), local, send)
			if err != nil {
				return err
			}
			continue
		case err != nil:
			return apierror.Unanswered(ctx, err)
		}
		for _, event := range batch.Events {
			if event.GetRevision() <= told {
				continue // the answer showed it
			}
			told = event.GetRevision()
			change := &conclavev1.ObserveElectionResponse{
				Revision: told,
				Leader:   translate.Leader(event.GetElection().GetLeader()),
			}
			if err := send(change); err != nil {
				return err
			}
		}
	}
}

// tellLeader sends the current leader and returns the revision that was read.
func (h electionHandler) tellLeader(ctx context.Context, where api.Namespace, name string, read api.ReadOptions, send func(*conclavev1.ObserveElectionResponse) error) (int64, error) {
	answer, err := h.ask(ctx, where, read, electionQuery(name, 0))
	if err != nil {
		return 0, apierror.Unanswered(ctx, err)
	}
	return answer.GetRevision(), send(&conclavev1.ObserveElectionResponse{
		Revision: answer.GetRevision(),
		Leader:   translate.Leader(answer.GetGetElection().GetElection().GetLeader()),
	})
}
