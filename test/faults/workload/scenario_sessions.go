package workload

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var sessionScenarios = []Scenario{
	{Name: "lease", Workload: history.DataScenarios, Proves: []string{"K9", "L3", "L7", "L8", "L9", "L10"}, run: leaseEnd},
	{Name: "expiry", Workload: history.DataScenarios, Proves: []string{"L1", "L5", "L7", "W4"}, run: leaseExpiry},
	{Name: "exit-on-loss", Workload: history.DataScenarios, Proves: []string{"R11"}, Every: 20 * time.Second, run: exitOnLoss},
	{Name: "large-session", Workload: history.DataScenarios, Proves: []string{"T4"}, Every: 30 * time.Second, run: largeSession},
}

// possess gives a session one grant of several kinds, an instance and the key "owned". It returns the guards.
func (t *trial) possess(s *conclave.Session) []conclave.Guard {
	must(t.sdk.Txn().Then(conclave.OpPut("owned", "", conclave.WithLease(s.ID())), conclave.OpEnqueue("q", nil)).Commit(t.ctx))
	must(s.Register(t.ctx, conclave.Instance{Service: "web", ID: "1", Address: "127.0.0.1:80"}))
	return []conclave.Guard{
		must(s.Mutex("m", conclave.WithLockDelay(time.Minute)).Lock(t.ctx)).Guard(),
		must(s.Election("e").Campaign(t.ctx, "")).Guard(),
		must(s.Worker("q", conclave.WithClaimFor(time.Hour)).Claim(t.ctx, 1))[0].Guard(),
	}
}

// possessed counts the terms, claims and instances that possess has left.
func (t *trial) possessed(c *conclave.Client) int {
	n := int(must(c.Queue("q").Stats(t.ctx)).Claimed) + len(collect(c.Instances(t.ctx, "web")))
	if must(c.Election("e").Info(t.ctx)).Leader != nil {
		n++
	}
	return n
}

func leaseEnd(t *trial) {
	ctx, s := t.ctx, t.session("owner", conclave.WithLabels(map[string]string{"zone": "a"}))
	t.possess(s)
	must(t.sdk.Put(ctx, "detached", "", conclave.WithLease(s.ID())))
	must(t.sdk.Put(ctx, "detached", "stays"))
	must(t.sdk.Put(ctx, "owned", "again", conclave.KeepLease()))
	lease := must(t.sdk.GetLease(ctx, s.ID()))
	t.Equal("L10", "the lease", []any{lease.Card.Identity, lease.Card.Labels, lease.Keys, len(lease.Owns)}, "[owner map[zone:a] [owned] 4]")
	t.Equal("L10", "its grants", len(must(s.Grants(ctx))), 3)
	t.Rejected("L8", "a grant of the same ID", errOf(t.sdk.GrantLease(ctx, conclave.WithLeaseID(s.ID()))), conclave.ErrLeaseExists)
	next := t.session("next")
	async(t, next.Mutex("m").Lock)
	t.until(func() bool { return must(t.sdk.Mutex("m").Info(ctx)).Waiting == 1 })
	before := t.revision()
	must(t.sdk.RenewLease(ctx, s.ID()))
	t.Equal("L9", "the revision after a renewal", t.revision(), before)

	s.Detach()
	must(t.sdk.RevokeLease(ctx, s.ID(), ""))
	m := must(t.sdk.Mutex("m").Info(ctx))
	t.Require("L7", m.Hold != nil && m.Hold.Lease == next.ID(), "after a revocation, the mutex is %+v", m)
	t.Equal("L3", "what the session has left", t.possessed(t.sdk), 0)
	t.Equal("K9", "the keys after the lease", t.keys(t.sdk), "[detached=stays]")
	t.Equal("L3", "the revision after the lease", t.revision(), before+1)
	t.Accepted("L8", "a grant of the ended ID", errOf(t.sdk.GrantLease(ctx, conclave.WithLeaseID(s.ID()))))
}

// leaseExpiry lets a waiting session expire. Its competitors act as soon as a read misses the lease, which
// may be before the removal is committed.
func leaseExpiry(t *trial) {
	ctx, other := t.ctx, t.session("other")
	hold := must(other.Mutex("m").Lock(ctx))
	id := must(t.sdk.GrantLease(ctx, conclave.WithTTL(3*time.Second)))
	exists := func() bool {
		lease, err := t.sdk.GetLease(ctx, id)
		return !errors.Is(err, conclave.ErrLeaseNotFound) && must(lease, err) != nil
	}
	// The SDK would renew the lease, and cancel its waits.
	post := func(method string, req proto.Message) {
		node := t.rand.IntN(len(t.load.cfg.Endpoints))
		c := t.rawClient()
		t.background.Go(func() { _, _ = t.post(c, node, method, req) }) // the state shows its effect
	}
	post("MutexService/AcquireMutex", &conclavev1.AcquireMutexRequest{Namespace: t.name, Name: "delayed", LeaseId: int64(id), LockDelay: durationpb.New(time.Minute)})
	post("MutexService/AcquireMutex", &conclavev1.AcquireMutexRequest{Namespace: t.name, Name: "m", LeaseId: int64(id), WaitForever: true})
	post("BarrierService/EnterBarrier", &conclavev1.EnterBarrierRequest{Namespace: t.name, Name: "b", Parties: 2, LeaseId: int64(id), WaitForever: true})
	began := time.Now()
	t.sleep(time.Second)
	if must(t.sdk.Mutex("delayed").Info(ctx)).Hold == nil || must(t.sdk.Mutex("m").Info(ctx)).Waiting == 0 || t.rounds("b") != "[waiting 1/0]" {
		t.OK(errAbandoned)
	}
	for t.sleep(2800*time.Millisecond - time.Since(began)); exists(); {
		t.sleep(20 * time.Millisecond)
	}
	renewed := async(t, func(ctx context.Context) (time.Duration, error) { return t.sdk.RenewLease(ctx, id) })
	async(t, other.Barrier("b", 2).Enter)
	t.OK(hold.Unlock(ctx))
	t.Accepted("L5", "a lock after the expiry of its only waiter", errOf(other.Mutex("m").TryLock(ctx)))
	t.Rejected("L1", "a renewal after a read missed the lease", errOf(renewed()), conclave.ErrLeaseNotFound)
	_, err := other.Mutex("delayed").TryLock(ctx)
	if time.Since(began) > time.Minute {
		t.OK(errAbandoned)
	}
	t.Rejected("L7", "a lock during its delay", err, conclave.ErrHeld)
	t.awaitRounds("W4", "b", "[waiting 1/0]")
}

// largeSession ends a session that needs two steps, while transactions try its guards.
func largeSession(t *trial) {
	const perRequest = 16
	ctx, s := t.ctx, t.session("large")
	guards := t.possess(s)
	var requests []func() (conclave.Holds, error)
	for i := range 63 + t.rand.IntN(3) {
		var mutexes []*conclave.Mutex
		for j := range perRequest {
			mutexes = append(mutexes, s.Mutex(fmt.Sprintf("a%02d.%d", i, j)))
		}
		requests = append(requests, async(t, s.All(mutexes...).Lock))
	}
	for _, granted := range requests {
		must(granted())
	}
	next := t.session("next")
	s.Detach()
	revoked := async(t, func(ctx context.Context) (int64, error) { return t.sdk.RevokeLease(ctx, s.ID(), "") })
	var writes []func() (*conclave.TxnResult, error)
	for i := range 12 {
		txn := t.sdk.Txn().If(guards[i%len(guards)], conclave.Version("owned").Equal(0)).Then(conclave.OpPut("late", ""))
		writes = append(writes, async(t, txn.Commit))
		t.sleep(t.between(0, 300*time.Microsecond))
	}
	must(revoked())
	hold, err := next.Mutex("m").TryLock(ctx)
	t.Accepted("T4", "a lock of the ended session's mutex", err)
	for _, written := range writes {
		if _, err := written(); !errors.Is(err, conclave.ErrGuardFailed) {
			t.OK(err)
		}
	}
	t.Equal("T4", "the keys of the session, and those written with its guards after its end", t.keys(t.sdk), "[]")
	t.eventually("T4", "the last step", func() bool { return t.possessed(t.sdk) == 0 })
	t.Equal("T4", "the mutexes that are left", len(collect(t.sdk.Mutexes(ctx, "a"))), 0)
	t.Accepted("T4", "the guard of the next holder after the last step", t.tryGuard(hold.Guard()))
}

// exitOnLoss cuts off a process whose code never checks its hold.
func exitOnLoss(t *trial) {
	const step = 20 * time.Millisecond
	opts := append(t.dialOptions(), conclave.WithExitOnLoss())
	var steps atomic.Int64
	var failed atomic.Bool
	holder := t.load.cfg.Machines.Spawn(t.name, func(ctx context.Context) {
		c, err := conclave.Dial(ctx, t.load.cfg.Endpoints, opts...)
		failed.Store(err != nil || c.WithSession(ctx, func(inner context.Context, s *conclave.Session) error {
			return s.Mutex("m").Do(inner, func(context.Context, *conclave.Hold) error {
				for steps.Add(1); pause.For(ctx, step); {
					steps.Add(1)
				}
				return nil
			})
		}, conclave.WithTTL(3*time.Second)) != nil)
	})
	defer holder.Signal(syscall.SIGKILL)
	next := t.session("next")
	if t.until(func() bool { return steps.Load() > 0 || failed.Load() }); failed.Load() {
		t.OK(errAbandoned)
	}
	for node := range t.load.cfg.Endpoints {
		holder.Cut(node, true, true)
	}
	must(next.Mutex("m").Lock(t.ctx))
	before := steps.Load()
	t.sleep(3 * step)
	t.Equal("R11", "the steps of the former holder since the next grant", steps.Load()-before, 0)
}
