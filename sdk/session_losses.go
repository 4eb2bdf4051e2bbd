package conclave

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
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// listenForLosses starts watchLosses once, unless presence streams report the losses.
func (s *liveSession) listenForLosses() {
	if !s.presence.reportsLosses() {
		s.losses.Do(func() { s.start(s.watchLosses) })
	}
}

// lossStreamTimeout limits the wait for the first loss stream.
const lossStreamTimeout = time.Second

// awaitLossStream opens the loss stream before a grant that can be lost at once. The server does not store why
// a barrier's round was broken, so only a stream that is already open reports the reason.
func (s *liveSession) awaitLossStream(ctx context.Context) {
	if s.listenForLosses(); !s.presence.reportsLosses() && s.ctx.Err() == nil {
		pause.Unless(ctx, s.listened, lossStreamTimeout)
	}
}

// watchLosses listens for what the service takes away: holds that are broken, handed over or
// canceled, and finally the session itself. Without it, the session learns the same from its next
// renewal. It starts with the first grant, because a stream costs the node a hundred times what a
// lease does.
func (s *liveSession) watchLosses() {
	failures, nodes := backoff{}, len(s.client.endpoints.nodes)
	tried := sync.OnceFunc(func() { close(s.listened) })
	for s.ctx.Err() == nil {
		at, err := s.listen(&failures, tried)
		tried()
		if s.ctx.Err() != nil {
			return
		}
		if fault.Is(err, fault.LeaseNotFound, fault.NoNamespace) {
			s.keeper.check()
		}
		if err != nil && err != errEvicted && !fault.Is(err, fault.Resync) {
			level := slog.LevelDebug
			if failures.failures == warnAfterStreams {
				level = slog.LevelWarn
			}
			s.client.log.Log(s.ctx, level, "session: the loss stream failed; renewals detect losses until it reopens",
				"session", s.id, "endpoint", at.url, "error", err)
			// If it opens at no node, more failovers would only disturb the client's other calls.
			if failures.failures < nodes && fault.From(err).Retryable() {
				s.client.endpoints.failOver(at)
			}
		}
		pause.For(s.ctx, failures.next(1))
	}
}

// warnAfterStreams is how many consecutive failures of the loss stream cause a warning.
const warnAfterStreams = 10

// listen reads one stream until it ends.
func (s *liveSession) listen(failures *backoff, opened func()) (*node, error) {
	defer s.listening.Store(false)
	at, _, err := receive(s.ctx, s.client, (*services).WatchLease, &conclavev1.WatchLeaseRequest{
		Namespace: s.client.address(),
		LeaseId:   s.id,
	}, func(res *conclavev1.WatchLeaseResponse) bool {
		if !s.listening.Swap(true) {
			// From here on every loss is reported. Earlier ones may have been
			// missed.
			failures.reset()
			opened()
			s.start(s.findMissedLosses)
		}
		for _, lost := range slices.Backward(res.GetLost()) { // the end of the session is the last one, and says most
			s.lose(lost)
		}
		return true
	})
	return at, err
}

// findMissedLosses checks the grants without waiting for the next renewal.
func (s *liveSession) findMissedLosses() {
	ctx, cancel := context.WithTimeout(s.ctx, s.ttl/3)
	defer cancel()
	if err := s.confirm(ctx, s.grants.beliefs()); err != nil && s.ctx.Err() == nil {
		s.client.log.Debug("session: checking the grants failed; the next renewal checks them", "session", s.id, "error", err)
	}
}

// lose ends what the loss stream reports.
func (s *liveSession) lose(lost *conclavev1.Lost) {
	loss, ofSession := lossOf(lost), lost.GetKind() == conclavev1.Lost_KIND_UNSPECIFIED
	if ofSession {
		loss.Reason = fault.SessionLost
		if lost.GetCause() == "session expired" && lost.GetReason() == leases.Disconnected {
			loss = disconnected("the server has ended it")
		}
	}
	cause := loss.Err()
	if ofSession {
		s.deadline.stop(cause)
	} else {
		s.grants.lose(keyOfLost(lost), cause)
	}
	if lost.GetKind() == conclavev1.Lost_KIND_PARTITIONS && errors.Is(cause, fault.ErrLost) {
		s.removedFrom(keyOfLost(lost), cause)
	}
	s.logLoss(lost, cause)
}

func (s *liveSession) logLoss(lost *conclavev1.Lost, cause error) {
	level := slog.LevelWarn
	if errors.Is(cause, fault.ErrPartitionsChanged) {
		level = slog.LevelDebug
	}
	s.client.log.Log(s.ctx, level, "lost", "session", s.id, "what", lost.GetKind(), "name", lost.GetName(),
		"token", lost.GetToken(), "cause", cause)
}

func keyOfLost(lost *conclavev1.Lost) grantKey {
	return grantKey{kind: lost.GetKind(), name: lost.GetName(), token: lost.GetToken(), job: lost.GetJobId(), slot: lost.GetSlot()}
}

func lossOf(lost *conclavev1.Lost) fault.Info {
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
			e.Cause = fault.New(fault.StaleReceipt, "the receipt is stale")
		}
	}
	switch lost.GetCause() {
	case "broken", "handed over", "canceled", "buried", "kicked":
		e.Reason = fault.Broken
	case "timed out":
		e = timedOut(e.Token)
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

// timedOut describes the loss of a claim whose attempt has reached its time limit.
func timedOut(receipt int64) fault.Info {
	return fault.Info{Reason: fault.Lost, Message: fault.ErrJobTimeout.Error(), Token: receipt, Cause: fault.ErrJobTimeout}
}
