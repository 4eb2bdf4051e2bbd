package rpc

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/pause"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// expiredUsableFor is how long a balancer may use an instance that has only expired. Addresses are reused.
const expiredUsableFor = 5 * time.Minute

// From manyWatchers of a service at a node, each pauses after a message for pausePerWatcher times their number, up
// to maxPause. The changes of a deployment then share messages. maxPause is far below the time of a drain (G9).
const (
	manyWatchers    = 20
	pausePerWatcher = time.Millisecond
	maxPause        = 200 * time.Millisecond
)

// filter selects the changes of the instances.
func (k serviceKey) filter() feed.Filter {
	if k.service == "" {
		return feed.Services(k.namespace)
	}
	return feed.Instance(k.namespace, k.service, k.id)
}

// pollInstances returns instances, after the next change if the request has a wait.
func (h registryHandler) pollInstances(ctx context.Context, req *conclavev1.ListInstancesRequest) (*queryv1.Answer, error) {
	return poll{
		namespace: req.GetNamespace(),
		wait:      req.GetWait(),
		after:     req.GetAfterRevision(),
		filter:    func(namespace uint32) feed.Filter { return serviceKey{namespace, req.GetService(), ""}.filter() },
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
// is being sent, or in the pause after it, are sent together.
func (h registryHandler) watchInstances(ctx context.Context, req *conclavev1.WatchInstancesRequest, send func(proto.Message) error) error {
	where, err := h.cluster.Namespace(ctx, req.GetNamespace())
	if err != nil {
		return apierror.Unanswered(ctx, err)
	}
	ctx, done := h.whileWatched(ctx, where.Shard)
	defer done()
	of := serviceKey{where.ID, req.GetService(), req.GetId()}
	sub, err := h.cluster.Subscribe(ctx, where.Shard, of.filter())
	if err != nil {
		return apierror.Unanswered(ctx, err)
	}
	defer sub.Close()
	sub.Charge(ctx)

	read := linearizable
	for {
		told, err := h.tellInstances(ctx, where, of, read, send)
		if err != nil {
			return apierror.Unanswered(ctx, err)
		}
		err = h.tellChanges(ctx, of, sub, told, send)
		if !errors.Is(err, feed.ErrLagging) && !errors.Is(err, feed.ErrReset) {
			return apierror.Unanswered(ctx, err)
		}
		read = local // a new snapshot has what was missed
	}
}

// changesKey identifies the changes of a service from one revision to another, which have so many events.
type changesKey struct {
	serviceKey
	first, last int64
	events      int
}

// tellChanges sends the changes after a revision until an error occurs.
func (h registryHandler) tellChanges(ctx context.Context, of serviceKey, sub *feed.Subscription, told int64, send func(proto.Message) error) error {
	for {
		batch, err := sub.Next(ctx)
		if err != nil {
			return err
		}
		first := slices.IndexFunc(batch.Events, func(e *queryv1.Event) bool { return e.GetRevision() > told })
		if first < 0 {
			continue
		}
		events := batch.Events[first:]
		last := events[len(events)-1].GetRevision()
		told = last
		err = send(h.encodings.Find(changesKey{of, events[0].GetRevision(), last, len(events)}, func() proto.Message {
			return coalesce(of, events)
		}))
		if err != nil {
			return err
		}
		if watchers := sub.Subscribers(); watchers >= manyWatchers {
			pause.For(ctx, min(time.Duration(watchers)*pausePerWatcher, maxPause))
		}
	}
}

// coalesce returns a message with the last change of each instance, in order.
func coalesce(of serviceKey, events []*queryv1.Event) *conclavev1.WatchInstancesResponse {
	type name struct{ service, id string }
	last := make(map[name]int, len(events))
	for i, event := range events {
		changed := event.GetInstance().GetInstance()
		last[name{changed.GetService(), changed.GetId()}] = i
	}
	res := &conclavev1.WatchInstancesResponse{Revision: events[len(events)-1].GetRevision()}
	for i, event := range events {
		change := event.GetInstance()
		id := name{change.GetInstance().GetService(), change.GetInstance().GetId()}
		if last[id] != i {
			continue
		}
		res.Changes = append(res.Changes, &conclavev1.InstanceChange{
			Instance: translate.Instance(change.GetInstance()),
			Removed:  change.GetRemoved(),
			Cause:    change.GetCause(),
		})
		if change.GetExpiredMs() != 0 && of.isBalanced() {
			res.Expired = append(res.Expired, &conclavev1.ExpiredInstance{
				Id: id.id, Address: change.GetInstance().GetAddress(), UsableFor: durationpb.New(expiredUsableFor),
			})
		}
	}
	return res
}
