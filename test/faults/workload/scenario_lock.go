package workload

import (
	"cmp"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var lockScenarios = []Scenario{
	{Name: "lock-order", Workload: history.Locks, Random: true, Every: 8 * time.Second, Proves: []string{"R4", "M2", "M4", "M5", "M18"}, run: walkLock},
	{Name: "mutex", Workload: history.Mutexes, Proves: []string{"M2", "M6", "M7", "M8", "M9", "M10", "M13", "R6"}, run: mutexRules},
	{Name: "deadlock", Workload: history.Locks, Proves: []string{"M22"}, run: deadlockRules},
	{Name: "requests", Workload: history.Mutexes, Proves: []string{"R12"}, run: requestRules},
	{Name: "grant-limit", Workload: history.Mutexes, Proves: []string{"R13"}, run: timeLimitRules},
	{Name: "abandon", Workload: history.Mutexes, Proves: []string{"R14"}, run: abandonRules},
	{Name: "history", Workload: history.Mutexes, Proves: []string{"R15"}, run: historyRules},
	{Name: "upgrade", Workload: history.Locks, Proves: []string{"M20"}, run: upgradeRules},
}

// awaitLock requests a mutex in the background, and returns when it has n waiters.
func (t *trial) awaitLock(ctx context.Context, s *conclave.Session, name string, n int64, opts ...conclave.MutexOption) func() (*conclave.Hold, error) {
	var ended atomic.Bool
	result := async(t, func(context.Context) (*conclave.Hold, error) {
		defer ended.Store(true)
		return s.Mutex(name, opts...).Lock(ctx)
	})
	t.until(func() bool { return ended.Load() || must(t.sdk.GetMutex(t.ctx, name)).Waiting == n })
	return result
}

func mutexRules(t *trial) {
	ctx, admin := t.ctx, t.sdk.Mutex("m")
	first, second, third := t.session("first"), t.session("second"), t.session("third")
	delay := conclave.WithLockDelay(time.Minute)
	holder := func() string { return cmp.Or(must(admin.Info(ctx)).Hold, &conclave.HoldInfo{}).Card.Identity }
	hold := must(first.Mutex("m", delay, conclave.Reentrant(), conclave.WithPurpose("billing")).Lock(ctx))
	card := must(admin.Info(ctx)).Hold.Card
	t.Equal("M13", "the holder", []any{card.Identity, card.Purpose, card.Since.IsZero()}, []any{"first", "billing", false})

	before := t.revision()
	_, err := second.Mutex("m").TryLock(ctx)
	t.Rejected("M6", "a request that does not wait", err, conclave.ErrHeld)
	t.Equal("M6", "the token in the rejection, and the revision", []any{details(err).Token, t.revision()}, []any{hold.Token(), before})
	t.Rejected("M7", "a second request of the holder", errOf(first.Mutex("m").TryLock(ctx)), conclave.ErrAlreadyHeld)
	again := must(first.Mutex("m", delay, conclave.Reentrant()).Lock(first.Keeping(ctx, hold.Ref())))
	t.Equal("M7", "the token of a reentrant request", again.Token(), hold.Token())
	t.Rejected("M8", "a release with another token", t.sdk.ReleaseMutex(ctx, "m", hold.Token()+1), conclave.ErrStaleToken)
	t.Rejected("M8", "a release of a free mutex", t.sdk.ReleaseMutex(ctx, "free", hold.Token()), conclave.ErrNotHeld)

	granted := t.awaitLock(ctx, second, "m", 1, delay)
	t.awaitLock(ctx, third, "m", 2)
	t.OK(again.Unlock(ctx))
	t.Equal("M7", "the holder after one of two releases", holder(), "first")
	t.OK(anyOf(t, hold.Unlock, first.Close)(ctx))
	t.Equal("M2", "the holder after a release, which starts no lock-delay", holder(), "second")

	next := must(granted())
	t.Rejected("M10", "a break of an earlier token", errOf(admin.Break(ctx, "stuck", "operator", conclave.OnlyToken(hold.Token()))), conclave.ErrStaleToken)
	began := time.Now()
	must(admin.Break(ctx, "stuck", "operator", conclave.OnlyToken(next.Token())))
	info := must(admin.Info(ctx))
	must(admin.Break(ctx, "it has exited", "operator", conclave.Immediately()))
	if time.Since(began) > 50*time.Second {
		t.OK(errAbandoned)
	}
	t.Equal("M9", "the hold and the waiters during a lock-delay", []any{info.Hold == nil, info.Waiting}, []any{true, 1})
	last := cmp.Or(info.LastBreak, &conclave.BreakInfo{})
	t.Equal("M10", "the last break", []any{last.Token, last.Holder.Identity, last.Actor, last.Reason}, []any{next.Token(), "second", "operator", "stuck"})
	t.Equal("R6", "whether the break names its user", last.User == "root", t.load.cfg.Profile != nil)
	t.Equal("M10", "the holder after a break of the lock-delay", holder(), "third")
}

// upgradeRules upgrades a reader while a writer waits.
func upgradeRules(t *trial) {
	ctx, admin := t.ctx, t.sdk.Mutex("m")
	holder := func() string { return cmp.Or(must(admin.Info(ctx)).Hold, &conclave.HoldInfo{}).Card.Identity }
	hold := must(t.session("upgrader").Mutex("m", conclave.Upgradable()).Lock(ctx))
	t.Rejected("M20", "a second upgradable reader", errOf(t.session("second").Mutex("m", conclave.Upgradable()).TryLock(ctx)), conclave.ErrHeld)
	reader := must(t.session("reader").Mutex("m", conclave.Shared()).Lock(ctx))
	t.Rejected("M20", "the upgrade of a plain reader beside another", reader.Upgrade(ctx), conclave.ErrDeadlock)

	shared := hold.Token()
	t.awaitLock(ctx, t.session("writer"), "m", 1)
	upgraded := async(t, func(ctx context.Context) (any, error) { return nil, hold.Upgrade(ctx) })
	t.until(func() bool { return must(admin.Info(ctx)).Waiting == 2 })
	t.OK(reader.Unlock(ctx))
	t.Equal("M20", "the holder after the other reader has left", holder(), "upgrader")
	must(upgraded())
	t.Require("M20", hold.Token() > shared, "the token went from %d to %d in an upgrade", shared, hold.Token())
	t.OK(hold.Downgrade(ctx))
	info := must(admin.Info(ctx))
	t.Equal("M20", "the readers and the waiters after a downgrade", []any{info.Used, info.Waiting}, []any{1, 1})
}

// deadlockRules builds a chain of holders that wait for each other, and tries to close it.
func deadlockRules(t *trial) {
	n := 2 + t.rand.IntN(3)
	sessions, holds := make([]*conclave.Session, n), make([]*conclave.Hold, n)
	for i := range n {
		sessions[i] = t.session(fmt.Sprint(i))
		holds[i] = must(sessions[i].Mutex(fmt.Sprint(i)).Lock(t.ctx))
	}
	keeping := func(i int) context.Context { return sessions[i].Keeping(t.ctx, holds[i].Ref()) }
	var granted func() (*conclave.Hold, error)
	for i := range n - 1 {
		granted = t.awaitLock(keeping(i), sessions[i], fmt.Sprint(i+1), 1)
	}
	_, err := sessions[n-1].Mutex("0").Lock(keeping(n - 1))
	t.Rejected("M22", "the wait that closes a cycle", err, conclave.ErrDeadlock)
	t.Equal("M22", "the length of the cycle", len(details(err).Circle()), n)

	// Another task of that session does not keep its hold, so it may wait.
	other := t.awaitLock(t.ctx, sessions[n-1], "0", 1)
	t.OK(holds[n-1].Unlock(t.ctx))
	t.Accepted("M22", "the last wait of the chain", errOf(granted()))
	t.OK(sessions[0].Close(t.ctx))
	t.Accepted("M22", "a wait that could succeed", errOf(other()))

	nested := t.session("nested")
	slots := nested.Semaphore("slots", 2)
	both := nested.Keeping(nested.Keeping(t.ctx, must(slots.Lock(t.ctx)).Ref()), must(slots.Lock(t.ctx)).Ref())
	t.Rejected("M22", "a wait for a semaphore whose slots it keeps", errOf(slots.Lock(both)), conclave.ErrDeadlock)

	// A multi-lock that needs b is queued at a.
	multi, single := t.session("multi"), t.session("single")
	must(t.session("third").Mutex("a").Lock(t.ctx))
	x, b := must(multi.Mutex("x").Lock(t.ctx)), must(single.Mutex("b").Lock(t.ctx))
	async(t, func(ctx context.Context) (conclave.Holds, error) {
		return multi.All(multi.Mutex("a"), multi.Mutex("b")).Lock(multi.Keeping(ctx, x.Ref()))
	})
	t.until(func() bool { return must(t.sdk.GetMutex(t.ctx, "a")).Waiting == 1 })
	t.Rejected("M22", "a cycle through a multi-lock", errOf(single.Mutex("x").Lock(single.Keeping(t.ctx, b.Ref()))), conclave.ErrDeadlock)
}
