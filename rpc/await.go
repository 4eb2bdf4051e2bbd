package rpc

import (
	"context"
	"errors"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/internal/streamlimit"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// await waits until the position in the wait queue that a command got is granted. result is that
// of the log entry that created the position, or answered a retry.
//
// The position outlives the call (promise R4): only the wait's bound, the end of the
// session, the Cancel calls and the loss of the permission end it.
func (s *core) await(ctx context.Context, where api.Namespace, cmd *logv1.Command, ticket int64, result *logv1.Result) (*queryv1.TicketEvent, error) {
	grant, err := s.awaitEnd(ctx, where, cmd, ticket, result)
	if err == nil || apierror.From(err).Info.GetReason() != conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED {
		return grant, err
	}
	if failed := s.rights.Withdraw(ctx, where.Shard, cmd, ticket); failed != nil {
		f := apierror.New(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN,
			"the permission was revoked during the wait, which could not be canceled and may have been granted; close the session")
		f.Cause = failed
		return nil, f
	}
	return nil, err
}

// awaitEnd waits for the end of a ticket, and returns the grant.
func (s *core) awaitEnd(ctx context.Context, where api.Namespace, cmd *logv1.Command, ticket int64, result *logv1.Result) (*queryv1.TicketEvent, error) {
	ctx, done := s.edge.Waiting(auth.Waiting(ctx, cmd))
	defer done()
	ctx, released := s.whileLed(ctx, where.Shard)
	defer released()

	// The subscription begins before the ticket is read, so an end that the
	// answer does not show yet comes through it.
	sub, err := s.cluster.Subscribe(ctx, where.Shard, feed.Ticket(where.ID, ticket))
	if err != nil {
		return nil, stillQueued(ctx, err)
	}
	defer sub.Close()

	read := api.ReadOptions{Serializable: true, MinIndex: result.GetIndex()}
	for waiting := !result.GetReplayed() && sub.WillSeeEnd(ticket, result.GetIndex()); ; waiting = false {
		if !waiting {
			answer, err := s.ask(ctx, where, read, &queryv1.Query{
				Body: &queryv1.Query_GetTicket{GetTicket: &queryv1.GetTicket{Ticket: ticket}},
			})
			if err != nil {
				return nil, stillQueued(ctx, err)
			}
			if end := answer.GetGetTicket(); end.GetOutcome() != logv1.TicketOutcome_TICKET_OUTCOME_WAITING {
				return granted(end)
			}
		}
		if err := streamlimit.MayWait(ctx); err != nil {
			return nil, resendLater(err)
		}
		end, err := nextEnd(ctx, sub)
		switch {
		case errors.Is(err, feed.ErrLagging), errors.Is(err, feed.ErrReset):
			continue // the state has what was missed
		case err != nil:
			return nil, stillQueued(ctx, err)
		}
		return granted(end)
	}
}

// resendLater turns the rejection of a call whose request stays in its wait queue into the error that says so.
func resendLater(rejection error) error {
	cause := apierror.From(rejection)
	f := apierror.New(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN, "the request stays in the wait queue, so send it again; %s", cause.Message)
	f.Info.RetryAfter = cause.Info.GetRetryAfter()
	return f
}

// nextEnd waits for the event that ends a ticket.
func nextEnd(ctx context.Context, sub *feed.Subscription) (*queryv1.TicketEvent, error) {
	for {
		batch, err := sub.Next(ctx)
		if err != nil {
			return nil, err
		}
		for _, event := range batch.Events {
			if end := event.GetTicket(); end != nil {
				return end, nil
			}
		}
	}
}

// granted returns the grant, or an error if the wait ended otherwise.
func granted(end *queryv1.TicketEvent) (*queryv1.TicketEvent, error) {
	var f *apierror.Error
	switch end.GetOutcome() {
	case logv1.TicketOutcome_TICKET_OUTCOME_GRANTED:
		return end, nil
	case logv1.TicketOutcome_TICKET_OUTCOME_TIMED_OUT:
		f = apierror.New(conclavev1.ErrorReason_ERROR_REASON_WAIT_TIMEOUT,
			"the wait timed out; try again, or wait longer")
	case logv1.TicketOutcome_TICKET_OUTCOME_CANCELED:
		f = apierror.New(conclavev1.ErrorReason_ERROR_REASON_WAIT_CANCELED,
			"the wait was canceled")
	case logv1.TicketOutcome_TICKET_OUTCOME_SESSION_LOST:
		f = apierror.New(conclavev1.ErrorReason_ERROR_REASON_SESSION_LOST,
			"the session ended during the wait; open a new session and try again")
	default:
		f = apierror.New(conclavev1.ErrorReason_ERROR_REASON_TICKET_NOT_FOUND,
			"the wait has ended, and its outcome is no longer kept; try again with a new request_id")
	}
	if detail := end.GetDetail(); detail != "" {
		f.Message += " (" + apierror.Reword(detail) + ")"
	}
	return nil, f
}

// stillQueued translates the error of a call that ended before its wait.
func stillQueued(ctx context.Context, err error) error {
	if cause := apierror.SentAway(ctx); cause != nil {
		return cause
	}
	// These errors would tell the caller that its request had no effect.
	unreachable := errors.Is(err, api.ErrNoLeader) || errors.Is(err, api.ErrUnavailable) || refusedWith(err, logv1.Reason_REASON_STALE_RIGHTS)
	if ctx.Err() == nil && !unreachable {
		return err
	}
	return apierror.New(conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN,
		"the call ended before the wait did, and the position in the wait queue is kept; resend the same request to keep waiting, or cancel the wait").EndedBy(ctx)
}
