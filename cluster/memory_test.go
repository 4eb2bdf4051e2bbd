package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// While one node's in-memory state is at its limit, every node rejects what adds to that state and
// names that node. Everything else continues, and writes resume when the state shrinks.
func TestMemoryLimit(t *testing.T) {
	testtier.Slow(t)
	const limit = 64 << 10
	r := newRig(t, 3, func(c *cluster.Config) {
		if c.Name == "b" {
			c.StateMemory = limit
		}
	})
	propose := func(n *node, cmd *logv1.Command) error {
		cmd.NamespaceId = namespace
		return second(n.Propose(within(t), shard, cmd))
	}
	must := func(cmd *logv1.Command) {
		t.Helper()
		if err := propose(r.nodes[0], cmd); err != nil {
			t.Fatal(err)
		}
	}
	wantFull := func(names ...string) {
		t.Helper()
		testkit.Eventually(t, patience, func(context.Context) error {
			for _, n := range r.nodes {
				if got := n.Status().NoMemory; !slices.Equal(got, names) {
					return fmt.Errorf("%s reports %v", n.Config.Name, got)
				}
			}
			return nil
		})
	}
	grant := func(id int64) *logv1.Command {
		return &logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: id, TtlMs: 600_000}}}
	}
	limited := &logv1.Command{Body: &logv1.Command_SetQueuePolicy{SetQueuePolicy: &logv1.SetQueuePolicy{Queue: "q", MaxRunning: new(int64(1))}}}
	pause := &logv1.Command{Body: &logv1.Command_PauseQueue{PauseQueue: &logv1.PauseQueue{Queue: "q"}}}
	resume := &logv1.Command{Body: &logv1.Command_ResumeQueue{ResumeQueue: &logv1.ResumeQueue{Queue: "q"}}}
	must(limited) // creates the queue
	must(grant(7))
	must(grant(9))
	leased := &logv1.Txn{}
	for i := range 100 {
		put := &logv1.Put{Key: fmt.Appendf(nil, "%01000d", i), LeaseId: 9}
		leased.Success = append(leased.Success, &logv1.TxnOp{Op: &logv1.TxnOp_Put{Put: put}})
	}
	must(&logv1.Command{Body: &logv1.Command_Txn{Txn: leased}})
	wantFull("b")

	for _, n := range r.nodes {
		for _, cmd := range []*logv1.Command{grant(10), {Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{}}}} {
			err := propose(n, cmd)
			if full, ok := errors.AsType[*api.MemoryError](err); !ok || full.Node != "b" || !errors.Is(err, api.ErrNoSpace) {
				t.Errorf("%T through %s: %v", cmd.GetBody(), n.Config.Name, err)
			}
		}
		for _, cmd := range append(harmless(), putCommand("k", "cold"), pause, resume, limited) {
			if err := propose(n, cmd); err != nil {
				t.Errorf("%T through %s: %v", cmd.GetBody(), n.Config.Name, err)
			}
		}
		n.wantValue("k", "cold", api.ReadOptions{})
	}

	// A node whose stored state exceeds its limit starts.
	b := r.node("b")
	b.stop()
	r.startAll(b)
	b.wantValue("k", "cold", api.ReadOptions{})
	wantFull("b")

	must(&logv1.Command{Body: &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: 9}}})
	wantFull()
	must(grant(10))
}

// With placement, a node at its memory limit only affects the shards that it has a replica of.
func TestMemoryLimitWithPlacement(t *testing.T) {
	testtier.Full(t)
	r := newPlacedRig(t, 4, func(c *cluster.Config) { c.DataShards = 1 })
	with, without := r.split(shard)
	fill := func(n *node) {
		n.stop()
		n.Config.StateMemory = 1
		r.startAll(n)
		testkit.Eventually(t, patience, func(context.Context) error {
			for _, other := range r.nodes {
				if got := other.Status().NoMemory; !slices.Contains(got, n.Config.Name) {
					return fmt.Errorf("%s reports %v", other.Config.Name, got)
				}
			}
			return nil
		})
	}
	grant := func(n *node, id int64) error {
		cmd := &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: id, TtlMs: 600_000}}}
		return second(n.Propose(within(t), shard, cmd))
	}
	fill(without[0])
	for i, n := range r.nodes {
		if err := grant(n, int64(1+i)); err != nil {
			t.Errorf("through %s, while a node without a replica is full: %v", n.Config.Name, err)
		}
	}
	fill(with[0])
	for _, n := range r.nodes {
		err := grant(n, 9)
		if full, ok := errors.AsType[*api.MemoryError](err); !ok || full.Node != with[0].Config.Name {
			t.Errorf("through %s, while a node with a replica is full: %v", n.Config.Name, err)
		}
	}
}

// Guarantee S8: a backlog stops no lock, and the rejection names it, through every node.
func TestBacklogStopsNoLock(t *testing.T) {
	testtier.Slow(t)
	blue := newTenant(t, api.NamespaceOptions{}, func(c *cluster.Config) { c.StateMemory = 64 << 10 })
	enqueue := func() error {
		return second(blue.try(&logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: "q"}}}))
	}
	for blue.StateMemory() < 66<<10 && enqueue() == nil {
	}
	for _, n := range blue.rig.nodes {
		testkit.Eventually(t, patience, func(context.Context) error {
			if status := n.Status(); len(status.NoMemory) != 3 || status.MostMemory[status.NoMemory[0]].GetKind() != "jobs" {
				return fmt.Errorf("%s reports %v and %v", n.Config.Name, status.NoMemory, status.MostMemory)
			}
			return nil
		})
	}
	const want = `unfinished jobs in the namespace "blue" take the most (0.1 MiB); run more workers, remove jobs with ` + "`conclave -n blue queue purge QUEUE`"
	if err := enqueue(); !errors.Is(err, api.ErrNoSpace) || !strings.Contains(err.Error(), want) {
		t.Errorf("the enqueue: %v", err)
	}
	blue.lock()
	blue.must(&logv1.Command{Body: &logv1.Command_Campaign{Campaign: &logv1.Campaign{Name: "e", LeaseId: 7}}})
	blue.must(&logv1.Command{Body: &logv1.Command_Put{Put: &logv1.Put{Key: []byte("etcd-lock"), LeaseId: 7}}})
	blue.must(&logv1.Command{Body: &logv1.Command_AddCounter{AddCounter: &logv1.AddCounter{Name: "n", Delta: 1}}})

	blue.must(&logv1.Command{Body: &logv1.Command_PurgeQueue{PurgeQueue: &logv1.PurgeQueue{Queue: "q"}}})
	testkit.Eventually(t, patience, func(context.Context) error { return enqueue() })
}

// Guarantee S8: no limit stops delayed jobs from becoming ready, so they must not take more memory then.
func TestDueJobsTakeNoMoreMemory(t *testing.T) {
	testtier.Slow(t)
	blue := newTenant(t, api.NamespaceOptions{})
	const jobs = 20
	for i := range jobs {
		name := fmt.Sprint("tenant-", i)
		blue.must(&logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: "q", Lane: name, Group: name, AnyOrder: true, DelayMs: 3_600_000}}})
	}
	delayed := blue.memory()
	blue.must(&logv1.Command{Body: &logv1.Command_KickSelectedJobs{KickSelectedJobs: &logv1.KickSelectedJobs{
		Queue: "q", State: logv1.JobState_JOB_STATE_DELAYED, Limit: jobs,
	}}})
	if ready := blue.memory(); ready > delayed || ready < jobs*600 {
		t.Errorf("%d jobs take %d bytes while delayed, and %d when ready", jobs, delayed, ready)
	}
}

// Guarantee S8: no limit stops a retry either.
func TestRetriesTakeNoMoreMemory(t *testing.T) {
	testtier.Slow(t)
	blue := newTenant(t, api.NamespaceOptions{})
	const jobs = 100
	blue.must(&logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{LeaseId: 7, TtlMs: 600_000}}})
	for range jobs {
		blue.must(&logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: "q", Lane: "tenant"}}})
	}
	ready := blue.memory()
	for _, j := range blue.must(&logv1.Command{Body: &logv1.Command_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{Queue: "q", LeaseId: 7, Max: jobs}}}).GetClaimJobs().GetJobs() {
		blue.must(&logv1.Command{Body: &logv1.Command_NackJob{NackJob: &logv1.NackJob{Queue: "q", JobId: j.GetJobId(), Receipt: j.GetReceipt(), DelayMs: 3_600_000}}})
	}
	if delayed := blue.memory(); delayed > ready+ready/16 || delayed < ready-ready/16 { // an eighth more is critical
		t.Errorf("%d jobs take %d bytes when ready, and %d before their retry", jobs, ready, delayed)
	}
}

// memory returns the node's StateMemory once it has applied all writes.
func (b tenant) memory() int64 {
	testkit.Must(b.rig.t, b.ReadShards(within(b.rig.t), api.ReadOptions{}))
	return b.StateMemory()
}
