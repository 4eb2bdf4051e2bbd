package grant

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/api/leases"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// listenForLosses starts watchLosses once, unless presence streams report the losses.
func (s *Session) listenForLosses() {
	if s.Presence == nil {
		s.losses.Do(func() { s.Start(s.watchLosses) })
	}
}

// lossStreamTimeout limits the wait for the first loss stream.
const lossStreamTimeout = time.Second

// AwaitLossStream opens the loss stream before a grant that can be lost at once. The server does not store why
// a barrier's round was broken, so only a stream that is already open reports the reason.
func (s *Session) AwaitLossStream(ctx context.Context) {
	if s.listenForLosses(); s.Presence == nil && s.Ctx.Err() == nil {
		pause.Unless(ctx, s.listened, lossStreamTimeout)
	}
}

// watchLosses listens for what the service takes away: holds that are broken, handed over or
// canceled, and finally the session itself. Without it, the session learns the same from its next
// renewal. It starts with the first grant, because a stream costs the node a hundred times what a
// lease does.
func (s *Session) watchLosses() {
	failures, nodes := call.Backoff{}, len(s.client.Endpoints.Nodes)
	tried := sync.OnceFunc(func() { close(s.listened) })
	for s.Ctx.Err() == nil {
		at, err := s.listen(&failures, tried)
		tried()
		if s.Ctx.Err() != nil {
			return
		}
		if fault.Is(err, fault.LeaseNotFound, fault.NoNamespace) {
			s.Keeper.Check()
		}
		if err != nil && err != call.ErrEvicted && !fault.Is(err, fault.Resync) {
			level := slog.LevelDebug
			if failures.Failures == warnAfterStreams {
				level = slog.LevelWarn
			}
			s.client.Log.Log(s.Ctx, level, "session: the loss stream failed; renewals detect losses until it reopens",
				"session", s.id, "endpoint", at.URL, "error", err)
			// If it opens at no node, more failovers would only disturb the client's other calls.
			if failures.Failures < nodes && fault.From(err).Retryable() {
				s.client.Endpoints.FailOver(at)
			}
		}
		wait := failures.Next(1)
		if fault.Is(err, fault.Overloaded) && failures.Failures > nodes { // every node is full
			wait += fault.From(err).RetryAfter
		}
		pause.For(s.Ctx, wait)
	}
}

// warnAfterStreams is how many consecutive failures of the loss stream cause a warning.
const warnAfterStreams = 10

// listen reads one stream until it ends.
func (s *Session) listen(failures *call.Backoff, opened func()) (*call.Node, error) {
	defer s.listening.Store(false)
	at, _, err := call.Receive(s.Ctx, s.client, (*call.Streams).Losses, &conclavev1.WatchLeaseRequest{
		Namespace: s.client.NamespaceAddress(),
		LeaseId:   s.id,
	}, func(res *conclavev1.WatchLeaseResponse) bool {
		if !s.listening.Swap(true) {
			// From here on every loss is reported. Earlier ones may have been
			// missed.
			failures.Reset()
			opened()
			s.Start(s.findMissedLosses)
		}
		for _, lost := range slices.Backward(res.GetLost()) { // the end of the session is the last one, and says most
			s.lose(lost)
		}
		return true
	})
	return at, err
}

// findMissedLosses checks the grants without waiting for the next renewal. With a shorter timeout, a slow
// cluster would cause a failover, which reopens the stream and so causes the next check.
func (s *Session) findMissedLosses() {
	ctx, cancel := context.WithTimeout(s.Ctx, s.TTL)
	defer cancel()
	if err := s.Confirm(ctx, s.Grants.Snapshot()); err != nil && s.Ctx.Err() == nil {
		s.client.Log.Debug("session: checking the grants failed; the next renewal checks them", "session", s.id, "error", err)
	}
}

// lose ends what the loss stream reports.
func (s *Session) lose(lost *conclavev1.Lost) {
	loss, ofSession := lossOf(s.client.Errors, lost), lost.GetKind() == conclavev1.Lost_KIND_UNSPECIFIED
	if ofSession {
		loss.Reason = fault.SessionLost
		if lost.GetCause() == "session expired" && lost.GetReason() == leases.Disconnected {
			loss = disconnected("the server has ended it")
		}
	}
	cause := s.client.Errors.Of(loss)
	if ofSession {
		s.Deadline.Stop(cause)
	} else {
		s.Grants.Lose(keyOfLost(lost), cause)
	}
	if lost.GetKind() == conclavev1.Lost_KIND_PARTITIONS && errors.Is(cause, fault.ErrLost) {
		s.removedFrom(keyOfLost(lost), cause)
	}
	s.logLoss(lost, cause)
}

func (s *Session) logLoss(lost *conclavev1.Lost, cause error) {
	level := slog.LevelWarn
	if errors.Is(cause, fault.ErrPartitionsChanged) {
		level = slog.LevelDebug
	}
	s.client.Log.Log(s.Ctx, level, "lost", "session", s.id, "what", lost.GetKind(), "name", lost.GetName(),
		"token", lost.GetToken(), "cause", cause)
}

func keyOfLost(lost *conclavev1.Lost) Key {
	return Key{Kind: lost.GetKind(), Name: lost.GetName(), Token: lost.GetToken(), Job: lost.GetJobId(), Slot: lost.GetSlot()}
}

func lossOf(errs fault.Builder, lost *conclavev1.Lost) fault.Info {
	e := fault.Info{
		Reason:  fault.Lost,
		Message: lost.GetCause(),
		Token:   lost.GetToken(),
		Actor:   lost.GetActor(),
		User:    lost.GetUser(),
	}
	if e.Message == "" {
		e.Message = "the session no longer holds it: it was broken, or released by another client"
		if lost.GetKind() == conclavev1.Lost_KIND_CLAIM { // as if an extension had found out
			e.Cause = errs.New(fault.StaleReceipt, "the receipt is stale")
		}
	}
	switch lost.GetCause() {
	case "broken", "handed over", "canceled", "buried", "kicked":
		e.Reason = fault.Broken
	case "time limit":
		e.Reason, e.Message = fault.TimeLimit, "it has reached its time limit"
	case "timed out":
		e = TimedOut(e.Token)
	case "changed":
		e.Reason = fault.PartitionsChanged
	case "session closed": // by others: Close ends the session here first
		e.Message = "the session was revoked"
	}
	if lost.GetActor() != "" {
		e.Message += " by " + lost.GetActor()
	}
	if lost.GetReason() != "" {
		e.Message += ", because: " + lost.GetReason()
	}
	return e
}

// TimedOut describes the loss of a claim whose attempt has reached its time limit.
func TimedOut(receipt int64) fault.Info {
	return fault.Info{Reason: fault.Lost, Message: fault.ErrJobTimeout.Error(), Token: receipt, Cause: fault.ErrJobTimeout}
}
