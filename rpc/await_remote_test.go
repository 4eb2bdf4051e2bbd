package rpc

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/statemachine/feed"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

// unreachable is a node without a replica, whose subscriptions fail once giveUp is closed.
type unreachable struct {
	*fake
	giveUp chan struct{}
}

func (u unreachable) Subscribe(ctx context.Context, _ uint64, _ feed.Filter) (*feed.Subscription, error) {
	select {
	case <-u.giveUp:
	case <-ctx.Done():
	}
	return nil, api.ErrUnavailable
}

// Promise R4: the caller has a place in line, so it must not be told that its request had no effect.
func TestAwaitWithoutReachableReplica(t *testing.T) {
	simtest.Real(t)
	synctest.Test(t, func(t *testing.T) {
		l, giveUp := newLine(), make(chan struct{})
		l.core.cluster = unreachable{l.fake, giveUp}
		done := l.acquire(t.Context())
		close(giveUp)
		if err := (<-done).err; apierror.From(err).Info.GetReason() != conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN {
			t.Errorf("after the subscription failed: %v", err)
		}

		l.core.cluster = unreachable{l.fake, nil}
		done = l.acquire(t.Context())
		synctest.Wait()
		l.drain()
		if err := (<-done).err; !errors.Is(err, apierror.ErrDraining) {
			t.Errorf("after a drain: %v", err)
		}
	})
}

// refusing is a node that rejects subscriptions.
type refusing struct {
	*fake
	refusal *logv1.Refusal
}

func (r refusing) Subscribe(context.Context, uint64, feed.Filter) (*feed.Subscription, error) {
	return nil, &api.RefusedError{Refusal: r.refusal}
}

// Promise R4: after a denial that the node cannot confirm, the caller still has its position in the wait queue.
func TestAwaitWithUnconfirmedDenial(t *testing.T) {
	simtest.Real(t)
	for reason, want := range map[logv1.Reason]string{
		logv1.Reason_REASON_STALE_RIGHTS:      "OUTCOME_UNKNOWN",
		logv1.Reason_REASON_PERMISSION_DENIED: "PERMISSION_DENIED",
	} {
		synctest.Test(t, func(t *testing.T) {
			l, refusal := newLine(), &logv1.Refusal{Reason: reason}
			l.core.cluster = refusing{l.fake, refusal}
			if got := reasonOf((<-l.acquire(t.Context())).err); got != want {
				t.Errorf("%v for the subscription gives %s, want %s", reason, got, want)
			}

			// The ticket is read only if it may have ended, as after a resend.
			l.core.cluster = l.fake
			first := l.propose
			l.propose = func(ctx context.Context, cmd *logv1.Command) (*logv1.Result, error) {
				result, err := first(ctx, cmd)
				result.Replayed = true
				return result, err
			}
			l.query = func(context.Context, api.ReadOptions, *queryv1.Query) (*queryv1.Answer, error) {
				return &queryv1.Answer{Refusal: refusal}, nil
			}
			if got := reasonOf((<-l.acquire(t.Context())).err); got != want {
				t.Errorf("%v for the read of the ticket gives %s, want %s", reason, got, want)
			}
		})
	}
}
