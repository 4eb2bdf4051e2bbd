package rpc

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/budget"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/streamlimit"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// leaseWatch is one call of WatchLease.
type leaseWatch struct {
	*core
	where   api.Namespace
	leaseID int64
	events  *feed.Subscription
	write   func(*conclavev1.WatchLeaseResponse) error
	// heartbeat is the interval between the confirmations of a presence stream, and 0 for other streams.
	heartbeat  time.Duration
	sendFailed bool
}

func (h leaseHandler) WatchLease(ctx context.Context, req *conclavev1.WatchLeaseRequest, stream sender[*conclavev1.WatchLeaseResponse]) error {
	err := asked(req, func(c *check) {
		c.lease("lease_id", req.GetLeaseId())
		c.presence(req.GetPresence())
	})
	if err != nil {
		return err
	}
	if req.GetPresence() == nil {
		err = streamlimit.Watch(ctx, req.GetNamespace())
	} else {
		err = streamlimit.Presence(ctx, req.GetNamespace(), func() bool { return h.attachedBefore(ctx, req) })
	}
	if err != nil {
		return err
	}
	budget.AccountOf(ctx).Exempt() // a loss must not wait
	return h.watchLease(ctx, req, stream.Send)
}

// watchLosses is WatchLease on a pipeline, where the end of a stream says nothing about a connection.
func (h leaseHandler) watchLosses(ctx context.Context, req *conclavev1.WatchLeaseRequest, stream sender[*conclavev1.WatchLeaseResponse]) error {
	if req.GetPresence() != nil {
		return apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "a presence stream cannot be part of a pipeline")
	}
	return h.WatchLease(ctx, req, stream)
}

// watchLease sends what a session loses, and ends with the session.
func (s *core) watchLease(ctx context.Context, req *conclavev1.WatchLeaseRequest, send func(*conclavev1.WatchLeaseResponse) error) (err error) {
	w := leaseWatch{core: s, leaseID: req.GetLeaseId(), write: send}
	if w.where, err = s.cluster.Namespace(ctx, req.GetNamespace()); err != nil {
		return apierror.Unanswered(ctx, err)
	}
	if s.avoided(req.GetPresence()) {
		return w.send(&conclavev1.WatchLeaseResponse{Avoided: true})
	}
	ctx, done := s.whileLed(ctx, w.where.Shard)
	defer done()
	if w.events, err = s.cluster.Subscribe(ctx, w.where.Shard, feed.Lease(w.where.ID, w.leaseID)); err != nil {
		return apierror.Unanswered(ctx, err)
	}
	defer w.events.Close()
	if req.GetPresence() != nil {
		return w.servePresence(ctx, req.GetPresence())
	}
	return w.serveLosses(ctx)
}

// serveLosses serves a stream that is not attached.
func (w *leaseWatch) serveLosses(ctx context.Context) error {
	if _, err := w.leaseRevision(ctx, w.where, w.leaseID, linearizable); err != nil {
		return err
	}
	// From here on, the caller will hear of every loss.
	if err := w.send(&conclavev1.WatchLeaseResponse{}); err != nil {
		return err
	}
	return w.follow(ctx)
}

// follow sends the session's losses. It returns nil only when the session has ended.
func (w *leaseWatch) follow(ctx context.Context) error {
	budget.AccountOf(ctx).Settle(0) // what was read of the session is not needed any more
	for {
		batch, err := w.next(ctx)
		if errors.Is(err, feed.ErrLagging) || errors.Is(err, feed.ErrReset) {
			return w.missedLosses(ctx, w.where, w.leaseID, w.send)
		}
		if err != nil {
			return apierror.Unanswered(ctx, err)
		}
		lost, ended := losses(batch.Events)
		if len(lost) > 0 {
			if err := w.send(&conclavev1.WatchLeaseResponse{Lost: lost}); err != nil {
				return err
			}
		}
		if ended {
			return nil
		}
	}
}

// next waits for events. If a heartbeat is due first, it sends that and returns no events.
func (w *leaseWatch) next(ctx context.Context) (feed.Batch, error) {
	if w.heartbeat == 0 {
		return w.events.Next(ctx)
	}
	idle, cancel := context.WithTimeout(ctx, w.heartbeat)
	defer cancel()
	batch, err := w.events.Next(idle)
	if errors.Is(err, context.DeadlineExceeded) && idle.Err() != nil && ctx.Err() == nil {
		err = w.confirm()
	}
	return batch, err
}

func (w *leaseWatch) send(res *conclavev1.WatchLeaseResponse) error {
	err := w.write(res)
	w.sendFailed = err != nil
	return err
}

// leaseRevision returns the revision at which a lease exists, or LEASE_NOT_FOUND.
func (s *core) leaseRevision(ctx context.Context, where api.Namespace, id int64, read api.ReadOptions) (int64, error) {
	answer, err := s.ask(ctx, where, read, &queryv1.Query{
		Body: &queryv1.Query_GetLease{GetLease: &queryv1.GetLease{LeaseId: id}},
	})
	return answer.GetRevision(), err
}

// missedLosses ends a stream from which events were dropped. Only the caller can compare
// what the session holds with what it believes to hold.
func (s *core) missedLosses(ctx context.Context, where api.Namespace, id int64, send func(*conclavev1.WatchLeaseResponse) error) error {
	revision, err := s.leaseRevision(ctx, where, id, local)
	if refusedWith(err, logv1.Reason_REASON_LEASE_NOT_FOUND) {
		// The leader attaches a presence stream, so this replica may not have applied the grant yet.
		revision, err = s.leaseRevision(ctx, where, id, linearizable)
	}
	if refusedWith(err, logv1.Reason_REASON_LEASE_NOT_FOUND) {
		return send(&conclavev1.WatchLeaseResponse{Lost: []*conclavev1.Lost{{Cause: "session ended"}}})
	}
	if err != nil {
		return apierror.Unanswered(ctx, err)
	}
	return resync(revision, "session events were dropped; check the session's grants and watch again")
}

// resync returns the error for a watcher that has missed something.
func resync(revision int64, sentence string) error {
	f := apierror.New(conclavev1.ErrorReason_ERROR_REASON_RESYNC, "%s", sentence)
	f.Info.Revision = revision
	return f
}

// losses translates the events of a lease; ended reports whether the lease itself ended.
func losses(events []*queryv1.Event) (lost []*conclavev1.Lost, ended bool) {
	for _, event := range events {
		switch body := event.GetBody().(type) {
		case *queryv1.Event_Lost:
			lost = append(lost, &conclavev1.Lost{
				Kind:   conclavev1.Lost_Kind(body.Lost.GetKind()),
				Name:   body.Lost.GetName(),
				Token:  body.Lost.GetToken(),
				Slot:   body.Lost.GetSlot(),
				JobId:  body.Lost.GetJobId(),
				Cause:  body.Lost.GetCause(),
				Reason: body.Lost.GetReason(),
				Actor:  body.Lost.GetActor(),
				User:   body.Lost.GetUser(),
			})
		case *queryv1.Event_Lease:
			ended = true
			cause := "session expired"
			if body.Lease.GetCause() == "revoked" {
				cause = "session closed"
			}
			lost = append(lost, &conclavev1.Lost{Cause: cause, Reason: body.Lease.GetReason()})
		}
	}
	return lost, ended
}
