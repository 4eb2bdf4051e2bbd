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

// Promise V7: members come, go and stop slowly, and no partition is ever worked on by two.
func TestPartitionsNeverOverlap(t *testing.T) {
	testtier.Slow(t)
	const members, partitions = 5, 16
	c := alone(t)
	var working [partitions]atomic.Int32
	var left atomic.Int32
	work := func(ctx context.Context, mine conclave.Partitions) error {
		for _, p := range mine {
			if working[p.Number].Add(1) > 1 {
				t.Errorf("two work on partition %d", p.Number)
			}
		}
		<-ctx.Done()
		pause.For(context.Background(), 20*time.Millisecond) // it takes time to stop
		for _, p := range mine {
			working[p.Number].Add(-1)
		}
		return errors.New("half a page is missing") // does not matter after a change
	}
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	for i := range members {
		s := open(t, c)
		all.Go(func() {
			for round := 0; ctx.Err() == nil; round++ {
				member, leave := ctx, context.CancelFunc(func() {})
				if i > 1 && round < 2 {
					member, leave = context.WithTimeout(ctx, time.Duration(i)*400*time.Millisecond)
				}
				if err := s.Partitions("pages", partitions).Do(member, work); member.Err() == nil {
					t.Errorf("it left: %v", err)
				}
				leave()
				left.Add(1)
			}
		})
	}
	testkit.Until(t, patience, "the group settles", func() bool {
		info, err := c.Group("pages").Info(t.Context())
		done := err == nil && info.Size == members && left.Load() == 2*(members-2)
		for i := range working {
			done = done && working[i].Load() == 1
		}
		return done
	})
	stop()
	all.Wait()
	if info, err := c.Group("pages").Info(t.Context()); err != nil || info.Size != 0 {
		t.Errorf("after all have left: %+v, error %v", info, err)
	}
}

func TestStopAfterARebalanceIsNotReportedAsOne(t *testing.T) {
	testtier.Slow(t)
	c := alone(t)
	ctx, stop := context.WithCancel(t.Context())
	var rival sync.WaitGroup
	defer rival.Wait()
	defer stop()
	err := c.Partitions("pages", 2).Do(ctx, func(share context.Context, _ conclave.Partitions) error {
		rival.Go(func() {
			_ = c.Partitions("pages", 2).DoEach(ctx, func(context.Context, conclave.Partition) error { return nil })
		})
		<-share.Done()
		stop()
		return context.Cause(share)
	})
	if !errors.Is(err, context.Canceled) || errors.Is(err, conclave.ErrPartitionsChanged) {
		t.Errorf("got %v, want the context's error", err)
	}
}

// Promises V6 and V8
func TestMembershipEnds(t *testing.T) {
	testtier.Slow(t)
	c := alone(t)
	s, other := open(t, c), open(t, c)
	failed := errors.New("stopped half way")
	err := s.Partitions("pages", 4, conclave.Weight(2)).Do(t.Context(), func(ctx context.Context, mine conclave.Partitions) error {
		nobody := func(context.Context, conclave.Partitions) error { return nil }
		if err := s.Partitions("pages", 4).Do(ctx, nobody); !errors.Is(err, conclave.ErrAlreadyHeld) {
			t.Errorf("a member joins again: %v", err)
		}
		err := other.Partitions("pages", 5).Do(ctx, nobody)
		if e, ok := errors.AsType[*conclave.Error](err); !ok || e.Value != 4 || !errors.Is(err, conclave.ErrPartitionsDiffer) {
			t.Errorf("another number: %v", err)
		}
		if _, err := c.Put(t.Context(), "3", "", mine[3].Guard()); err != nil {
			t.Error(err)
		}
		if err := c.Group("pages").Break(t.Context(), s.ID(), "it hangs", "ann"); err != nil {
			t.Error(err)
		}
		if cause := ended(t, ctx); !errors.Is(cause, conclave.ErrBroken) {
			t.Errorf("it ended because of %v", cause)
		}
		if _, err := c.Put(t.Context(), "3", "", mine[3].Guard()); !errors.Is(err, conclave.ErrGuardFailed) {
			t.Errorf("a write after the end: %v", err)
		}
		return failed
	})
	if !errors.Is(err, failed) || !errors.Is(err, conclave.ErrBroken) || !errors.Is(err, conclave.ErrLost) {
		t.Errorf("Do returned %v", err)
	}
	err = s.Partitions("pages", 2).Do(t.Context(), func(ctx context.Context, mine conclave.Partitions) error {
		if mine.String() != "0-1" {
			t.Errorf("it has %v", mine)
		}
		return s.Close(t.Context())
	})
	if err != nil {
		t.Errorf("after the session was closed: %v", err)
	}
}
