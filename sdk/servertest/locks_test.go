package servertest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

func TestReadersAndWriters(t *testing.T) {
	c := alone(t)
	var readers, writers atomic.Int64
	var group sync.WaitGroup
	for i := range 8 {
		s := open(t, c)
		group.Go(func() {
			for n := range 20 {
				if (i+n)%4 == 0 {
					err := s.Mutex("rw").Do(t.Context(), func(context.Context, *conclave.Hold) error {
						if writers.Add(1) != 1 || readers.Load() != 0 {
							t.Errorf("a writer is not alone")
						}
						writers.Add(-1)
						return nil
					})
					if err != nil {
						t.Error(err)
					}
					continue
				}
				err := s.Mutex("rw", conclave.Shared()).Do(t.Context(), func(context.Context, *conclave.Hold) error {
					readers.Add(1)
					if writers.Load() != 0 {
						t.Errorf("a reader is there with a writer")
					}
					readers.Add(-1)
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
}

func TestUpgrade(t *testing.T) {
	c := alone(t)
	one, two := open(t, c), open(t, c)
	hold, err := one.Mutex("doc", conclave.Upgradable()).Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	other, err := two.Mutex("doc", conclave.Shared()).Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	// Two readers who waited for each other would never end.
	if err := other.Upgrade(t.Context()); !errors.Is(err, conclave.ErrDeadlock) || !other.Held() {
		t.Errorf("the plain reader's upgrade: %v, held %v", err, other.Held())
	}

	// A wait that is given up leaves a reader.
	ctx, cancel := context.WithCancel(t.Context())
	gone := make(chan error)
	go func() { gone <- hold.Upgrade(ctx) }()
	testkit.Until(t, patience, "one waiter", func() bool { return info(t, c, "doc").Waiting == 1 })
	cancel()
	if err := <-gone; !errors.Is(err, context.Canceled) || !hold.Held() {
		t.Errorf("the canceled upgrade: %v, held %v", err, hold.Held())
	}
	testkit.Until(t, patience, "no waiter", func() bool { return info(t, c, "doc").Waiting == 0 })
	if used := info(t, c, "doc").Used; used != 2 {
		t.Errorf("%d readers are left", used)
	}

	before := other.Token()
	go func() { gone <- hold.Upgrade(t.Context()) }()
	testkit.Until(t, patience, "one waiter", func() bool { return info(t, c, "doc").Waiting == 1 })
	if err := other.Unlock(t.Context()); err != nil {
		t.Error(err)
	}
	if err := <-gone; err != nil {
		t.Fatal(err)
	}
	if hold.Token() <= before {
		t.Errorf("the writer's token %d is not above the reader's, %d", hold.Token(), before)
	}
	if _, err := c.Put(t.Context(), "doc", "1", hold.Guard()); err != nil {
		t.Error(err)
	}
	if _, err := two.Mutex("doc", conclave.Shared()).TryLock(t.Context()); !errors.Is(err, conclave.ErrHeld) {
		t.Errorf("a reader beside the writer: %v", err)
	}
	if err := hold.Downgrade(t.Context()); err != nil {
		t.Fatal(err)
	}
	again, err := two.Mutex("doc", conclave.Shared()).TryLock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(again.Unlock(t.Context()), hold.Unlock(t.Context())); err != nil {
		t.Error(err)
	}
	if used := info(t, c, "doc").Used; used != 0 {
		t.Errorf("%d units are still in use", used)
	}
}

// A downgrade leaves a hold that can be released, whatever it was before.
func TestDowngrade(t *testing.T) {
	c := alone(t)
	first, second := open(t, c), open(t, c)
	writer, err := first.Mutex("down").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := writer.Downgrade(t.Context()); err != nil {
		t.Fatal(err)
	}
	reader, err := second.Mutex("down", conclave.Shared()).TryLock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := reader.Downgrade(t.Context()); err != nil || reader.Slot() != 1 {
		t.Errorf("a reader's downgrade moved it to slot %d: %v", reader.Slot(), err)
	}
	if _, err := c.Put(t.Context(), "down", "1", reader.Guard(), writer.Guard()); err != nil {
		t.Error(err)
	}
	if err := errors.Join(writer.Unlock(t.Context()), reader.Unlock(t.Context())); err != nil {
		t.Error(err)
	}
	if used := info(t, c, "down").Used; used != 0 {
		t.Errorf("%d units are still in use", used)
	}
}

func TestSemaphoreSlots(t *testing.T) {
	c := alone(t)
	var taken [3]atomic.Bool
	var group sync.WaitGroup
	for range 12 {
		s := open(t, c)
		group.Go(func() {
			for range 10 {
				err := s.Semaphore("gpu", 3).Do(t.Context(), func(_ context.Context, h *conclave.Hold) error {
					if taken[h.Slot()].Swap(true) {
						return fmt.Errorf("slot %d is taken twice", h.Slot())
					}
					taken[h.Slot()].Store(false)
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()

	if err := c.Mutex("gpu").SetLimit(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	s := open(t, c)
	if _, err := s.Semaphore("gpu", 3, conclave.Take(2)).TryLock(t.Context()); !errors.Is(err, conclave.ErrInvalid) {
		t.Errorf("two slots with a limit of one: %v", err)
	}
	if err := c.Mutex("gpu").RemoveLimit(t.Context()); err != nil {
		t.Error(err)
	}
}

// Programs that lock the same mutexes together never wait for each other for ever, whatever their
// order.
func TestAllInAnyOrder(t *testing.T) {
	c := alone(t)
	names := []string{"acc/1", "acc/2", "acc/3", "acc/4"}
	var inUse [4]atomic.Bool
	var group sync.WaitGroup
	for i := range 6 {
		s := open(t, c)
		random := rand.New(rand.NewPCG(1, uint64(i)))
		group.Go(func() {
			for range 15 {
				pair := random.Perm(len(names))[:2]
				err := s.All(s.Mutex(names[pair[0]]), s.Mutex(names[pair[1]])).Do(t.Context(), func(context.Context, conclave.Holds) error {
					for _, n := range pair {
						if inUse[n].Swap(true) {
							return fmt.Errorf("%s is held twice", names[n])
						}
					}
					for _, n := range pair {
						inUse[n].Store(false)
					}
					return nil
				})
				if err != nil {
					t.Error(err)
				}
			}
		})
	}
	group.Wait()
	for m, err := range c.Mutexes(t.Context(), "acc/") {
		t.Errorf("%+v is left, %v", m, err)
	}
}

func TestDeadlockIsNamed(t *testing.T) {
	c := reading(alone(t))
	one, two := open(t, c, conclave.WithIdentity("one")), open(t, c, conclave.WithIdentity("two"))
	waits := make(chan error)
	err := two.Mutex("dead/b").Do(t.Context(), func(ctx context.Context, _ *conclave.Hold) error {
		go func() {
			waits <- one.Mutex("dead/a").Do(t.Context(), func(ctx context.Context, _ *conclave.Hold) error {
				return one.Mutex("dead/b").Do(ctx, func(context.Context, *conclave.Hold) error { return nil })
			})
		}()
		testkit.Until(t, patience, "one waiter", func() bool { return info(t, c, "dead/b").Waiting == 1 })
		_, err := two.Mutex("dead/a").Lock(ctx)
		return err
	})
	if !errors.Is(err, conclave.ErrDeadlock) || !errors.Is(err, conclave.ErrWaitTimeout) {
		t.Errorf("the second one got %v", err)
	}
	if e, ok := errors.AsType[*conclave.Error](err); !ok || len(e.Circle()) != 2 || e.Circle()[1].Card.Identity != "one" {
		t.Errorf("the circle of %v is wrong", err)
	}
	if err := <-waits; err != nil { // it could go on once the other gave up
		t.Error(err)
	}
}

func info(t *testing.T, c *conclave.Client, name string) *conclave.MutexInfo {
	t.Helper()
	m, err := c.GetMutex(t.Context(), name)
	if err != nil {
		t.Error(err)
		return &conclave.MutexInfo{}
	}
	return m
}
