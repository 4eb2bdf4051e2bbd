package rpc

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/conclavehq/conclave/cluster"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/statemachine/feed"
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
	return nil, cluster.ErrUnavailable
}

// Promise R4: the caller has a place in line, so it must not be told that its request had no effect.
func TestAwaitWithoutReachableReplica(t *testing.T) {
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
