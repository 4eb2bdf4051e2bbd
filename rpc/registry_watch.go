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

// snapshotPage is how many instances one query of a snapshot reads.
const snapshotPage = 10_000

// instanceFilter selects a service, or all of them.
func instanceFilter(namespace uint32, service string) feed.Filter {
	if service == "" {
		return feed.Services(namespace)
	}
	return feed.Service(namespace, service)
}

// pollInstances returns instances, after the next change if the request has a wait.
func (h registryHandler) pollInstances(ctx context.Context, req *conclavev1.ListInstancesRequest) (*queryv1.Answer, error) {
	return poll{
		namespace: req.GetNamespace(),
		wait:      req.GetWait(),
		after:     req.GetAfterRevision(),
		filter:    func(namespace uint32) feed.Filter { return instanceFilter(namespace, req.GetService()) },
		query: func() *queryv1.Query {
			return &queryv1.Query{Body: &queryv1.Query_ListInstances{ListInstances: &queryv1.ListInstances{
				Service:      req.GetService(),
				AfterService: req.GetAfterService(),
				AfterId:      req.GetAfterId(),
				Limit:        pageSize(req.GetLimit()),
			}}}
		},
		newest: func(answer *queryv1.Answer) (newest int64, certain bool) {
			for _, i := range answer.GetListInstances().GetInstances() {
				newest = max(newest, i.GetModRevision())
			}
			return newest, false // some may have left
		},
	}.ask(ctx, h.core)
}

// watchInstances sends all instances, then each change. Changes that happen while a message
// is being sent are sent together.
func (h registryHandler) watchInstances(ctx context.Context, req *conclavev1.WatchInstancesRequest, send func(*conclavev1.WatchInstancesResponse) error) error {
	where, err := h.cluster.Namespace(ctx, req.GetNamespace())
	if err != nil {
		return apierror.Unanswered(ctx, err)
	}
	ctx, done := h.whileWatched(ctx, where.Shard)
	defer done()
	sub, err := h.cluster.Subscribe(ctx, where.Shard, instanceFilter(where.ID, req.GetService()))
	if err != nil {
		return apierror.Unanswered(ctx, err)
	}
	defer sub.Close()

	read := linearizable
	for {
		told, err := h.tellInstances(ctx, where, req.GetService(), read, send)
		if err != nil {
			return apierror.Unanswered(ctx, err)
		}
		err = tellChanges(ctx, sub, told, send)
		if !errors.Is(err, feed.ErrLagging) && !errors.Is(err, feed.ErrReset) {
			return apierror.Unanswered(ctx, err)
		}
		read = local // a new snapshot has what was missed
	}
}

// tellInstances sends a snapshot and returns its revision. A snapshot of many pages may
// include later changes, which are then sent again.
func (h registryHandler) tellInstances(ctx context.Context, where api.Namespace, service string, read api.ReadOptions, send func(*conclavev1.WatchInstancesResponse) error) (int64, error) {
	snapshot := &conclavev1.WatchInstancesResponse{Snapshot: true}
	page := &queryv1.ListInstances{Service: service, Limit: snapshotPage}
	for {
		answer, err := h.ask(ctx, where, read, &queryv1.Query{
			Body: &queryv1.Query_ListInstances{ListInstances: page},
		})
		if err != nil {
			return 0, err
		}
		if snapshot.Revision == 0 {
			snapshot.Revision = answer.GetRevision()
		}
		list := answer.GetListInstances()
		for _, i := range list.GetInstances() {
			snapshot.Changes = append(snapshot.Changes, &conclavev1.InstanceChange{Instance: translate.Instance(i)})
		}
		if !list.GetMore() || len(list.GetInstances()) == 0 {
			return snapshot.Revision, send(snapshot)
		}
		last := list.GetInstances()[len(list.GetInstances())-1]
		page = &queryv1.ListInstances{
			Service:      service,
			AfterService: last.GetService(),
			AfterId:      last.GetId(),
			Limit:        snapshotPage,
		}
	}
}

// tellChanges sends the changes after a revision until an error occurs.
func tellChanges(ctx context.Context, sub *feed.Subscription, told int64, send func(*conclavev1.WatchInstancesResponse) error) error {
	for {
		batch, err := sub.Next(ctx)
		if err != nil {
			return err
		}
		changes := coalesce(batch.Events, told)
		if len(changes) == 0 {
			continue
		}
		told = batch.Events[len(batch.Events)-1].GetRevision()
		if err := send(&conclavev1.WatchInstancesResponse{Revision: told, Changes: changes}); err != nil {
			return err
		}
	}
}

// coalesce returns the last change of each instance, in order.
func coalesce(events []*queryv1.Event, after int64) []*conclavev1.InstanceChange {
	type name struct{ service, id string }
	last := make(map[name]int, len(events))
	for i, event := range events {
		changed := event.GetInstance().GetInstance()
		last[name{changed.GetService(), changed.GetId()}] = i
	}
	var changes []*conclavev1.InstanceChange
	for i, event := range events {
		change := event.GetInstance()
		id := name{change.GetInstance().GetService(), change.GetInstance().GetId()}
		if event.GetRevision() <= after || last[id] != i {
			continue
		}
		changes = append(changes, &conclavev1.InstanceChange{
			Instance: translate.Instance(change.GetInstance()),
			Removed:  change.GetRemoved(),
			Cause:    change.GetCause(),
		})
	}
	return changes
}
