package workload

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// wait requests a mutex in the background, and returns once the request waits.
func (t *timing) wait(m *conclave.Mutex) <-chan error {
	return t.waitIn(func() error { return errOf(m.Lock(t.ctx)) })
}

// waitIn is wait for any call that locks the mutex.
func (t *timing) waitIn(lock func() error) <-chan error {
	ended := make(chan error, 1)
	t.waiters.Go(func() { ended <- lock() })
	for pause.For(t.ctx, 50*time.Millisecond); must(t.sdk.GetMutex(t.ctx, t.name)).Waiting == 0; pause.For(t.ctx, 50*time.Millisecond) {
		if len(ended) > 0 {
			t.OK(cmp.Or(<-ended, errAbandoned))
		}
	}
	return ended
}

// stillWaits returns a read of whether a wait has not been granted yet.
func (t *timing) stillWaits(ended <-chan error) func() bool {
	return func() bool {
		if must(t.sdk.GetMutex(t.ctx, t.name)).Waiting > 0 {
			return true
		}
		t.Accepted("M2", "the wait for a freed mutex", <-ended)
		return false
	}
}

// lockDelay lets a hold expire, or breaks it. The next holder either waits already or keeps trying.
func (t *timing) lockDelay(lock func(*conclave.Session, string, ...conclave.MutexOption) *conclave.Mutex, expires bool) (pending func() bool) {
	next := lock(t.session(), t.name)
	ttl := time.Minute
	if expires {
		ttl = time.Second
	}
	t.earliest = t.load.history.Now()
	holder := t.session(conclave.WithTTL(ttl))
	must(lock(holder, t.name, conclave.WithLockDelay(t.length)).Lock(t.ctx))
	pending = t.unavailable(next)
	if t.chance(2) {
		pending = t.stillWaits(t.wait(next))
	}
	t.OK(context.Cause(holder.Context())) // the SDK revokes a lost session, which starts no delay
	if !expires {
		t.during(func() error {
			return errOf(t.sdk.BreakMutex(t.ctx, t.name, "measured", "timers", conclave.Immediately()))
		})
		return pending
	}
	for holder.Detach(); ; pause.For(t.ctx, 100*time.Millisecond) {
		asked := t.load.history.Now()
		_, alive, err := t.leaseLeft(t.ctx, int64(holder.ID()))
		if t.OK(err); !alive {
			t.latest = t.load.history.Now()
			return pending
		}
		t.earliest = asked
	}
}

// unavailable returns a read of whether a mutex cannot be locked yet.
func (t *timing) unavailable(m *conclave.Mutex) func() bool {
	return func() bool {
		_, err := m.TryLock(t.ctx)
		if !errors.Is(err, conclave.ErrHeld) && details(err).Reason != "LOCK_DELAY" {
			t.OK(err)
		}
		return err != nil
	}
}

// otherLockDelay breaks a hold that was upgraded, downgraded, or granted by a multi-lock.
func (t *timing) otherLockDelay() (pending func() bool) {
	holder, next, delay := t.session(), t.session().Mutex(t.name), conclave.WithLockDelay(t.length)
	switch t.rand.IntN(3) {
	case 0:
		t.OK(must(holder.Mutex(t.name, delay, conclave.Shared()).Lock(t.ctx)).Upgrade(t.ctx))
	case 1:
		t.OK(must(holder.Mutex(t.name, delay).Lock(t.ctx)).Downgrade(t.ctx))
	default:
		must(holder.All(holder.Mutex(t.name, delay), holder.Mutex(t.name+"/b", delay)).Lock(t.ctx))
	}
	t.during(func() error {
		return errOf(t.sdk.BreakMutex(t.ctx, t.name, "measured", "timers", conclave.Immediately()))
	})
	return t.unavailable(next)
}

// reservation frees the two mutexes of a waiting multi-lock in turns, and measures the fourth reservation.
func (t *timing) reservation() (pending func() bool) {
	const turns = 3
	t.length = 100 * time.Millisecond << turns
	holder, waiter, names := t.session(), t.session(), []string{t.name, t.name + "/b"}
	holds := []*conclave.Hold{must(holder.Mutex(names[0]).Lock(t.ctx)), must(holder.Mutex(names[1]).Lock(t.ctx))}
	t.waitIn(func() error { return errOf(waiter.All(waiter.Mutex(names[0]), waiter.Mutex(names[1])).Lock(t.ctx)) })
	for i := range turns {
		t.OK(holds[i%2].Unlock(t.ctx))
		holds[i%2] = must(holder.Mutex(names[i%2]).Lock(t.ctx))
	}
	t.during(func() error { return holds[1].Unlock(t.ctx) })
	reserved := t.unavailable(holder.Mutex(names[1]))
	return func() bool {
		pending := reserved()
		if must(t.sdk.GetMutex(t.ctx, t.name)).Waiting == 0 {
			t.OK(errAbandoned) // a fault has ended the wait
		}
		return pending
	}
}
