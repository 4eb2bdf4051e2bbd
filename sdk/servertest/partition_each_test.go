package servertest

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Guarantee V9: members come and go, and their calls fail, panic and stop slowly.
func TestCallsNeverOverlap(t *testing.T) {
	testtier.Slow(t)
	const members, partitions = 4, 16
	c := alone(t)
	var working, calls [partitions]atomic.Int32
	work := func(ctx context.Context, p conclave.Partition) error {
		if working[p.Number].Add(1) > 1 {
			t.Errorf("two calls run for partition %d", p.Number)
		}
		defer working[p.Number].Add(-1)
		if calls[p.Number].Add(1) < 3 {
			if p.Number%2 == 0 {
				panic("out of range")
			}
			return errors.New("half a page is missing")
		}
		<-ctx.Done()
		pause.For(context.Background(), time.Duration(p.Number)*25*time.Millisecond)
		if p.Context().Err() != nil {
			t.Errorf("partition %d has ended before its call: %v", p.Number, context.Cause(p.Context()))
		}
		return ctx.Err()
	}
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	var left atomic.Int32
	for i := range members {
		all.Go(func() {
			pause.For(ctx, time.Duration(i)*600*time.Millisecond)
			first, leave := context.WithTimeout(ctx, 3*time.Second)
			defer leave()
			for _, member := range []context.Context{first, ctx} {
				if err := c.Partitions("pages", partitions).DoEach(member, work); err != nil {
					t.Error(err)
				}
				left.Add(1)
			}
		})
	}
	testkit.Until(t, patience, "the group settles", func() bool {
		info, err := c.Group("pages").Info(t.Context())
		done := err == nil && info.Size == members && left.Load() == members
		for i := range working {
			done = done && working[i].Load() == 1 && len(info.Members[i%members].Partitions) == partitions/members
		}
		return done
	})
	stop()
	all.Wait()
	if info, err := c.Group("pages").Info(t.Context()); err != nil || info.Size != 0 {
		t.Errorf("after all have left: %+v, error %v", info, err)
	}
}

// hookedContext calls a function at the next check of its error.
type hookedContext struct {
	context.Context
	hook atomic.Pointer[func()]
}

func (c *hookedContext) Err() error {
	if hook := c.hook.Swap(nil); hook != nil {
		(*hook)()
	}
	return c.Context.Err()
}

func TestRebalanceDoesNotHideALoss(t *testing.T) {
	testtier.Slow(t)
	c := alone(t)
	member, rival := open(t, c), open(t, c)
	base, stop := context.WithCancel(t.Context())
	var others sync.WaitGroup
	defer others.Wait()
	defer stop()
	ctx, calls := &hookedContext{Context: base}, make(chan context.Context, 2)
	others.Go(func() {
		<-calls
		call := <-calls
		ctx.hook.Store(new(func() { // the member's next check follows the rebalance
			_, _ = c.RevokeLease(base, member.ID(), "")
			<-call.Done()
		}))
		_ = rival.Partitions("pages", 2).DoEach(base, func(context.Context, conclave.Partition) error { return nil })
	})
	err := member.Partitions("pages", 2).DoEach(ctx, func(ctx context.Context, _ conclave.Partition) error {
		calls <- ctx
		<-ctx.Done()
		return nil
	})
	if !errors.Is(err, conclave.ErrSessionLost) {
		t.Errorf("got %v, want the loss of the session", err)
	}
}
