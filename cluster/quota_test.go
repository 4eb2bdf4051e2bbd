package cluster_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine"
)

// tenant is a namespace with limits in the default namespace's shard, used through a follower.
type tenant struct {
	*node
	api.Namespace
}

func newTenant(t *testing.T, opts api.NamespaceOptions, change ...func(*cluster.Config)) tenant {
	r := newRig(t, 3, append(change, func(c *cluster.Config) { c.DataShards = 1 })...)
	follower := r.others(r.leader(r.nodes[0], shard))[0]
	var created *logv1.Namespace
	testkit.Eventually(t, patience, func(context.Context) (err error) { // until all nodes have reported their format
		created, err = follower.CreateNamespace(within(t), "blue", opts)
		return err
	})
	return tenant{follower, api.Namespace{Name: "blue", ID: created.GetId(), Shard: created.GetShardId()}}
}

func (b tenant) try(cmd *logv1.Command) (*logv1.Result, error) {
	cmd.NamespaceId = b.ID
	result, err := b.Propose(within(b.rig.t), b.Shard, cmd)
	if result.GetRefusal() != nil {
		err = &api.RefusedError{Refusal: result.GetRefusal()}
	}
	return result, err
}

func (b tenant) must(cmd *logv1.Command) *logv1.Result {
	b.rig.t.Helper()
	result, err := b.try(cmd)
	if err != nil {
		b.rig.t.Fatalf("%v: %v", cmd, err)
	}
	return result
}

// untilRejected repeats a put until a quota rejects it.
func (b tenant) untilRejected() (over *cluster.QuotaError) {
	b.rig.t.Helper()
	testkit.Eventually(b.rig.t, patience, func(context.Context) error {
		_, err := b.try(putCommand("probe", ""))
		if !errors.As(err, &over) {
			return fmt.Errorf("the put was not rejected by a quota: %v", err)
		}
		return nil
	})
	return over
}

// lock takes a lock with lease 7.
func (b tenant) lock() (token int64) {
	b.must(&logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: 7, TtlMs: 600_000}}})
	return b.must(&logv1.Command{Body: &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{Name: "m", LeaseId: 7}}}).GetRevision()
}

// cleanUp renews, releases, deletes and compacts.
func (b tenant) cleanUp(token int64) {
	b.must(&logv1.Command{Body: &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: 7}}})
	b.must(&logv1.Command{Body: &logv1.Command_ReleaseMutex{ReleaseMutex: &logv1.ReleaseMutex{Name: "m", Token: token}}})
	deleted := b.must(&logv1.Command{Body: &logv1.Command_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte{0}, RangeEnd: []byte{0}}}})
	b.must(&logv1.Command{Body: &logv1.Command_Compact{Compact: &logv1.Compact{Revision: deleted.GetRevision()}}})
}

func TestSizeQuota(t *testing.T) {
	testtier.Slow(t)
	const limit = 1 << 20
	blue := newTenant(t, api.NamespaceOptions{MaxBytes: limit})
	token := blue.lock()
	value := make([]byte, 64<<10)
	for i := range 20 {
		_, _ = rand.Read(value)
		if _, err := blue.try(putCommand(numbered("k", i), string(value))); err != nil && i < 15 {
			t.Fatalf("put %d, within the quota: %v", i, err)
		}
	}
	over := blue.untilRejected()
	if !errors.Is(over, api.ErrNoSpace) || !strings.Contains(over.Error(), `"blue"`) || !strings.Contains(over.Error(), "size quota of 1048576") {
		t.Errorf("rejected with %v", over)
	}
	blue.put("neighbor", "is not affected")

	blue.cleanUp(token)
	testkit.Eventually(t, patience, func(context.Context) error { return second(blue.try(putCommand("again", ""))) })
	for _, n := range blue.rig.nodes {
		testkit.Eventually(t, patience, func(context.Context) error {
			if used, most, err := n.NamespaceUsage(within(t), blue.Namespace); err != nil || used > limit || most != limit {
				return fmt.Errorf("node %s: %d of %d bytes, %v", n.Config.Name, used, most, err)
			}
			return nil
		})
	}
}

// Promise S8: keys do not stop the locks of etcd's clients, which are small keys with a short lease and no request ID.
func TestLocksOfEtcdOverASizeQuota(t *testing.T) {
	testtier.Slow(t)
	blue := newTenant(t, api.NamespaceOptions{})
	leasedPut := func(key string, lease int64, size int) *logv1.Command {
		return &logv1.Command{Body: &logv1.Command_Put{Put: &logv1.Put{Key: []byte(key), Value: make([]byte, size), LeaseId: lease}}}
	}
	limit := func(bytes int64) {
		if _, err := blue.SetQuota(within(t), "blue", &bytes, nil); err != nil {
			t.Fatal(err)
		}
	}
	blue.lock()
	value := make([]byte, 600<<10)
	_, _ = rand.Read(value)
	blue.must(putCommand("large", string(value)))
	limit(500 << 10)
	blue.untilRejected()

	blue.must(&logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: 8, TtlMs: 60_000}}})
	blue.must(leasedPut("lock", 8, 100))
	proclaim := &logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{
		Compares: []*logv1.Compare{{Key: []byte("lock"), Target: logv1.CompareTarget_COMPARE_TARGET_CREATE_REVISION, Operator: logv1.CompareOperator_COMPARE_OPERATOR_GREATER}},
		Success:  []*logv1.TxnOp{{Op: &logv1.TxnOp_Put{Put: leasedPut("lock", 8, 100).GetPut()}}},
	}}}
	blue.must(proclaim)
	native := leasedPut("new", 8, 100)
	native.RequestId = &logv1.RequestId{Client: "c", Sequence: 1}
	for name, put := range map[string]*logv1.Command{
		"a large key": leasedPut("new", 8, 8<<10), "a long lease": leasedPut("new", 7, 100), "an overwrite": leasedPut("lock", 8, 100), "the native API": native,
	} {
		if _, err := blue.try(put); !errors.Is(err, api.ErrNoSpace) {
			t.Errorf("%s: %v", name, err)
		}
	}

	limit(300 << 10)
	testkit.Until(t, patience, "a lock is rejected at twice the quota", func() bool { return errors.Is(second(blue.try(proclaim)), api.ErrNoSpace) })
}

func TestRaisedSizeQuotaAdmitsTheNextWrite(t *testing.T) {
	testtier.Slow(t)
	blue := newTenant(t, api.NamespaceOptions{MaxBytes: 1})
	blue.node = blue.rig.leader(blue.node, blue.Shard) // it knows the new quota when SetQuota returns
	for range 3 {
		blue.untilRejected()
		for _, limit := range []int64{1 << 30, 1} {
			if _, err := blue.SetQuota(within(t), "blue", &limit, nil); err != nil {
				t.Fatal(err)
			}
			if limit > 1 {
				blue.must(putCommand("k", "v"))
			}
		}
	}
}

func TestWriteQuota(t *testing.T) {
	testtier.Slow(t)
	blue := newTenant(t, api.NamespaceOptions{MaxBytes: 1 << 30})
	token := blue.lock()
	if ns, err := blue.SetQuota(within(t), "blue", nil, new(int64(1))); err != nil || ns.GetQuota().GetMaxBytes() != 1<<30 {
		t.Fatalf("%v, %v", ns, err)
	}
	over := blue.untilRejected()
	if !errors.Is(over, api.ErrOverloaded) || over.RetryAfter <= 0 || !strings.Contains(over.Error(), `"blue" is over its write quota of 1 `) {
		t.Errorf("rejected with %+v", *over)
	}
	blue.put("neighbor", "is not affected")
	blue.cleanUp(token)

	if _, err := blue.SetQuota(within(t), "blue", new(int64(0)), new(int64(0))); err != nil {
		t.Fatal(err)
	}
	for _, n := range blue.rig.nodes {
		testkit.Eventually(t, patience, func(context.Context) error {
			if stats := n.TenantStats(); len(stats) > 0 {
				return fmt.Errorf("node %s still follows %v", n.Config.Name, stats)
			}
			return nil
		})
	}
	for range 5 {
		blue.must(putCommand("unlimited", ""))
	}
}

// Both tenants write through the same follower, so their commands share its messages to the leader.
func TestQuietTenantBesideFlood(t *testing.T) {
	blue := newTenant(t, api.NamespaceOptions{}, func(c *cluster.Config) { c.MaxQueuedOps = 100 })
	var rejected atomic.Int64
	var flood sync.WaitGroup
	defer flood.Wait()
	ctx, stop := context.WithCancel(within(t))
	defer stop()
	for range 40 {
		flood.Go(func() {
			var commands []*logv1.Command
			for range 10 {
				commands = append(commands, putCommand("flood", ""))
			}
			for ctx.Err() == nil {
				blue.ProposeAll(ctx, shard, commands, func(decided []api.Outcome) {
					if errors.Is(decided[0].Err, api.ErrOverloaded) {
						rejected.Add(1)
					}
				})
			}
		})
	}
	for beside := 0; beside < 20; { // puts during which the flood was rejected
		before := rejected.Load()
		if blue.must(putCommand("quiet", "")); rejected.Load() > before {
			beside++
		}
		if ctx.Err() != nil {
			t.Fatal("the flood does not fill the queue")
		}
	}
}

// measured is a machine that counts how often each namespace's size is queried.
type measured struct {
	*statemachine.Machine
	queries *[8]atomic.Int64 // by namespace ID
}

func (m measured) Query(ctx context.Context, q *queryv1.Query) (*queryv1.Answer, error) {
	if q.GetGetUsage() != nil {
		m.queries[q.GetNamespaceId()].Add(1)
	}
	return m.Machine.Query(ctx, q)
}

func TestIdleTenantIsNotMeasured(t *testing.T) {
	var queries [8]atomic.Int64
	n := newRig(t, 1, func(c *cluster.Config) {
		c.DataShards = 1
		c.NewMachine = func(c cluster.MachineConfig) cluster.Machine {
			return measured{newMachine(c).(*statemachine.Machine), &queries}
		}
	}).nodes[0]
	var idle *logv1.Namespace
	for _, name := range []string{"busy", "idle"} {
		testkit.Eventually(t, patience, func(context.Context) (err error) { // until the node has reported its format
			idle, err = n.CreateNamespace(within(t), name, api.NamespaceOptions{MaxBytes: 1 << 20})
			return err
		})
	}
	// write waits until a put is measured.
	write := func(i int) {
		before := n.TenantStats()[0].UsedBytes
		n.putIn("busy", numbered("k", i), strings.Repeat("v", 1000))
		testkit.Eventually(t, patience, func(context.Context) error {
			if stats := n.TenantStats(); stats[0].UsedBytes < before+1000 || len(stats) < 2 || !stats[1].Measured {
				return fmt.Errorf("the put is not measured: %+v", stats)
			}
			return nil
		})
	}
	testkit.Eventually(t, patience, func(context.Context) error {
		if stats := n.TenantStats(); len(stats) < 2 {
			return fmt.Errorf("the node follows %+v", stats)
		}
		return nil
	})
	write(0)
	write(1) // the round that measured the first has ended
	before := queries[idle.GetId()].Load()
	write(2)
	write(3)
	if after := queries[idle.GetId()].Load(); after != before {
		t.Errorf("the idle namespace was measured %d more times", after-before)
	}
}

// Guarantee Q23: however fast they arrive, retained jobs neither stop the locks nor are removed.
func TestJobsAreRejectedBeforeTheSizeQuota(t *testing.T) {
	testtier.Slow(t)
	const limit, size = 2 << 20, 16 << 10
	for _, retainMS := range []int64{0, 3_600_000} {
		blue := newTenant(t, api.NamespaceOptions{MaxBytes: limit})
		blue.lock()
		body, accepted := make([]byte, size), 0
		enqueue := func() error {
			for {
				_, _ = rand.Read(body)
				_, err := blue.Propose(within(t), blue.Shard, &logv1.Command{
					NamespaceId: blue.ID, Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: "q", Body: body, RetainMs: retainMS}},
				})
				if !errors.Is(err, api.ErrOverloaded) {
					return err
				}
			}
		}
		for ; accepted < 3*limit/size; accepted++ {
			if err := enqueue(); errors.Is(err, api.ErrNoSpace) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
			job := blue.must(&logv1.Command{Body: &logv1.Command_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{Queue: "q", LeaseId: 7}}}).GetClaimJobs().GetJobs()[0]
			blue.must(&logv1.Command{Body: &logv1.Command_AckJob{AckJob: &logv1.AckJob{Queue: "q", JobId: job.GetJobId(), Receipt: job.GetReceipt()}}})
		}
		if retainMS == 0 {
			if accepted < 3*limit/size {
				t.Errorf("the space of removed jobs has rejected job %d", accepted)
			}
			continue
		}
		if accepted*size < limit*3/4 || accepted*size > limit {
			t.Errorf("%d bytes of jobs were accepted", accepted*size)
		}
		for began := time.Now(); time.Since(began) < time.Second; { // longer than the quota's grace period
			if err := enqueue(); !errors.Is(err, api.ErrNoSpace) {
				t.Fatalf("another job: %v", err)
			}
		}
		blue.must(&logv1.Command{Body: &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{Name: "another", LeaseId: 7}}})
		purged := blue.must(&logv1.Command{Body: &logv1.Command_PurgeQueue{PurgeQueue: &logv1.PurgeQueue{Queue: "q"}}})
		if removed := purged.GetPurgeQueue().GetRemoved(); removed != int64(accepted) {
			t.Errorf("%d of %d jobs were retained", removed, accepted)
		}
		if !testkit.Poll(10*time.Second, func() bool { return enqueue() == nil }) {
			t.Error("jobs are still rejected after the purge")
		}
	}
}
