package servertest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Promise T4: the leader takes the steps that release a large session. A semaphore's slot follows
// all mutexes.
func TestLargeSessionIsReleased(t *testing.T) {
	testtier.Slow(t)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := alone(t)
	large, next := open(t, c, conclave.WithTTL(time.Hour)), open(t, c, conclave.WithTTL(time.Hour))
	var lockers sync.WaitGroup
	for i := range 50 {
		lockers.Go(func() {
			for j := range 25 {
				if _, err := large.Mutex(fmt.Sprintf("m%d/%d", i, j)).TryLock(ctx); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	lockers.Wait()
	if _, err := large.Semaphore("s", 1).Lock(ctx); err != nil {
		t.Fatal(err)
	}
	if released, err := c.RevokeLease(ctx, large.ID(), ""); err != nil || released != 1000 {
		t.Fatalf("the first commit released %d, %v; want 1000", released, err)
	}
	if _, err := next.Semaphore("s", 1).Lock(ctx); err != nil {
		t.Fatal(err)
	}
}

// Promise V4: in a large group, a timer assigns what a member yields.
func TestLargeGroupRebalances(t *testing.T) {
	testtier.Slow(t)
	const members = 40
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	c := alone(t)
	// join adds a member, and returns a channel that is closed once it has partitions.
	join := func() <-chan struct{} {
		group, working := open(t, c, conclave.WithTTL(time.Hour)).Partitions("g", members), make(chan struct{})
		began := sync.OnceFunc(func() { close(working) })
		running.Go(func() {
			err := group.Do(ctx, func(ctx context.Context, _ conclave.Partitions) error {
				began()
				<-ctx.Done()
				return nil
			})
			if ctx.Err() == nil {
				t.Errorf("a member stopped: %v", err)
			}
		})
		return working
	}
	for _, joining := range []int{1, members - 1} {
		var working []<-chan struct{}
		for range joining {
			working = append(working, join())
		}
		for _, began := range working {
			select {
			case <-began:
			case <-ctx.Done():
				t.Fatal("a member never got a partition")
			}
		}
	}
}

// Promise D4: a revision that the node reads in parts arrives once and in order.
func TestWatchOfLargeRevision(t *testing.T) {
	const txns, each = 45, 100
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := alone(t)
	key := func(i int) string { return fmt.Sprintf("k%05d", i) }
	var last conclave.Revision
	for i := range txns {
		var puts []conclave.Op
		for j := range each {
			puts = append(puts, conclave.OpPut(key(i*each+j), "v"))
		}
		res, err := c.Txn().Then(puts...).Commit(ctx)
		if err != nil {
			t.Fatal(err)
		}
		last = res.Revision
	}
	if _, err := c.Delete(ctx, "k", conclave.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Put(ctx, key(txns*each), "after"); err != nil {
		t.Fatal(err)
	}
	seen := 0
	for event, err := range c.Watch(ctx, "k", conclave.WithPrefix(), conclave.FromRevision(last+1)) {
		if err != nil || event.KV.Key != key(seen) || (event.Type == conclave.EventPut) != (seen == txns*each) {
			t.Fatalf("event %d: %+v, %v", seen, event, err)
		}
		if seen++; seen > txns*each {
			break
		}
	}
}
