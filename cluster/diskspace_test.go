package cluster_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// disks has the free space that each node of a rig sees.
type disks map[string]*atomic.Int64

// least is what must stay free on each disk: much more than replicas have in memory.
const least = 1 << 40

// watched returns disks for the named nodes. They have free space, but too little for another node to step aside.
func watched(names ...string) (disks, func(*cluster.Config)) {
	d := make(disks)
	for _, name := range names {
		d[name] = new(atomic.Int64)
		d[name].Store(3*least - 1)
	}
	return d, func(c *cluster.Config) {
		free := d[c.Name]
		c.LeastDiskSpace = func(int64) int64 { return least }
		c.DiskSpace = func(string) (int64, int64, error) { return free.Load(), 1 << 50, nil }
	}
}

// wantShort waits until all nodes know which ones are short.
func (r *rig) wantShort(names ...string) {
	r.t.Helper()
	testkit.Eventually(r.t, patience, func(context.Context) error {
		for _, n := range r.nodes {
			if got := n.Status().NoSpace; !slices.Equal(got, names) {
				return errors.New(n.Config.Name + " believes otherwise")
			}
		}
		return nil
	})
}

// While any node has no free space, every leader refuses commands that grow the state, locks last, and no
// others, through any node. Afterwards they work again. Promise S5
func TestNoSpace(t *testing.T) {
	testtier.Slow(t)
	free, watch := watched("a", "b", "c")
	r := newRig(t, 3, watch)
	r.nodes[0].put("k", "before")
	lease := &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_GrantLease{
		GrantLease: &logv1.GrantLease{LeaseId: 7, TtlMs: 60_000},
	}}
	if _, err := r.nodes[0].Propose(within(t), shard, lease); err != nil {
		t.Fatal(err)
	}

	lock := func() *logv1.Command {
		return &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{Name: "m", LeaseId: 7}}}
	}

	for _, name := range []string{"a", "b", "c"} {
		free[name].Store(least - 1)
		r.wantShort(name)
		for _, n := range r.nodes {
			if _, err := n.Propose(within(t), shard, putCommand("k", "short")); !errors.Is(err, api.ErrNoSpace) {
				t.Errorf("%s is short, a put through %s: %v", name, n.Config.Name, err)
			}
			if _, err := n.Propose(within(t), shard, lock()); err != nil {
				t.Errorf("%s has space for locks, a lock through %s: %v", name, n.Config.Name, err)
			}
		}
		free[name].Store(least / 2)
		for _, n := range r.nodes {
			testkit.Eventually(t, patience, func(ctx context.Context) error {
				if _, err := n.Propose(ctx, shard, lock()); !errors.Is(err, api.ErrNoSpace) {
					return fmt.Errorf("a lock through %s: %w", n.Config.Name, cmp.Or(err, errors.New("admitted")))
				}
				return nil
			})
			for _, cmd := range growing() {
				if _, err := n.Propose(within(t), shard, cmd); !errors.Is(err, api.ErrNoSpace) {
					t.Errorf("%s is short, %T through %s: %v", name, cmd.GetBody(), n.Config.Name, err)
				}
			}
			for _, cmd := range harmless() {
				if _, err := n.Propose(within(t), shard, cmd); err != nil {
					t.Errorf("%s is short, %T through %s: %v", name, cmd.GetBody(), n.Config.Name, err)
				}
			}
			n.wantValue("k", "before", api.ReadOptions{})
		}
		free[name].Store(least + least/8) // not enough to begin again
		r.wantShort(name)
		free[name].Store(2 * least)
		r.wantShort()
		r.nodes[0].put("k", "before")
	}
}

// reclaims tells the least that a machine is asked to free.
type reclaims struct {
	cluster.Machine
	least chan<- int64
}

func (m reclaims) Reclaim(ctx context.Context, least int64) (int64, error) {
	select {
	case m.least <- least:
	case <-ctx.Done():
	}
	return m.Machine.Reclaim(ctx, least)
}

// Tables are rewritten without regard to how much is deleted only while writes are refused: a disk
// may be rather full for years.
func TestTablesAreRewrittenForSpace(t *testing.T) {
	testtier.Full(t)
	free, watch := watched("a")
	asked := make(chan int64)
	free["a"].Store(least + least/2)
	newRig(t, 1, watch, func(c *cluster.Config) {
		c.NewMachine = func(c cluster.MachineConfig) cluster.Machine {
			if c.Shard != shard {
				return newMachine(c)
			}
			return reclaims{newMachine(c), asked}
		}
	})
	next := func() int64 {
		select {
		case least := <-asked:
			return least
		case <-within(t).Done():
			t.Fatal("no space is freed")
			return 0
		}
	}
	if next() == 0 {
		t.Error("tables are rewritten although writes are possible")
	}
	free["a"].Store(least - 1)
	testkit.Eventually(t, patience, func(context.Context) error {
		if next() != 0 {
			return errors.New("writes are refused, and an estimate decides whether tables are rewritten")
		}
		return nil
	})
}

// Commands that were sent together get their own answers.
func TestNoSpaceForSomeOfMany(t *testing.T) {
	free, watch := watched("a")
	r := newRig(t, 1, watch)
	free["a"].Store(0)
	r.wantShort("a")
	if got := r.nodes[0].DiskSpace().Free; got != 0 { // whatever waits in memory
		t.Errorf("%d bytes are free on a full disk", got)
	}
	cmds := slices.Concat(growing(), harmless(), growing())
	failed := make([]error, len(cmds))
	r.nodes[0].ProposeAll(within(t), shard, cmds, func(decided []api.Outcome) {
		for _, o := range decided {
			failed[o.Index] = o.Err
		}
	})
	for i, err := range failed {
		grows := i < len(growing()) || i >= len(cmds)-len(growing())
		if errors.Is(err, api.ErrNoSpace) != grows || err != nil && !grows {
			t.Errorf("%T: %v", cmds[i].GetBody(), err)
		}
	}
}

// A dead node with a full disk does not block the others.
func TestNoSpaceOfALostNode(t *testing.T) {
	testtier.Full(t)
	free, watch := watched("a", "b", "c")
	r := newRig(t, 3, watch)
	free["c"].Store(0)
	r.wantShort("c")
	r.nodes[2].kill()
	r.nodes = r.nodes[:2]
	r.wantShort()
	r.nodes[0].put("k", "v")
}

// A delete that moves more than a node can spare is refused by every leader and through
// any node, also in a transaction. Small deletes still work, and with free space all do.
// Promise S5
func TestNoSpaceForDeletes(t *testing.T) {
	testtier.Full(t)
	free, watch := watched("a", "b", "c")
	r := newRig(t, 3, watch)
	for i := range 4 {
		r.nodes[0].put(numbered("large/", i), strings.Repeat("v", 64<<10))
	}
	for _, name := range []string{"a", "b", "c"} {
		free[name].Store(least / 2)
		r.wantShort(name)
		for _, n := range r.nodes {
			r.nodes[0].wantValue("large/0000", strings.Repeat("v", 64<<10), api.ReadOptions{})
			for _, cmd := range deletesOf("large/", "large0") {
				if _, err := n.Propose(within(t), shard, cmd); !errors.Is(err, api.ErrNoSpace) {
					t.Errorf("%s has nothing to spare, %T through %s: %v", name, cmd.GetBody(), n.Config.Name, err)
				}
			}
			for _, cmd := range slices.Concat(deletesOf("large/0000x", ""), harmless()) {
				if _, err := n.Propose(within(t), shard, cmd); err != nil {
					t.Errorf("%s has nothing to spare, %T through %s: %v", name, cmd.GetBody(), n.Config.Name, err)
				}
			}
		}
		free[name].Store(2 * least)
		r.wantShort()
	}

	free["b"].Store(least - 1)
	r.wantShort("b")
	testkit.Eventually(t, patience, func(context.Context) error { // that there is more to spare comes with the next answer
		return second(r.nodes[0].Propose(within(t), shard, deletesOf("large/", "large0")[0]))
	})
	if kv := r.nodes[0].get("large/0000", api.ReadOptions{}); kv != nil {
		t.Error("what was deleted is there")
	}
}

// deletesOf returns commands that delete a key or a range, or would in one of their
// branches.
func deletesOf(key, rangeEnd string) []*logv1.Command {
	deleted := &logv1.DeleteRange{Key: []byte(key), RangeEnd: []byte(rangeEnd)}
	op := &logv1.TxnOp{Op: &logv1.TxnOp_DeleteRange{DeleteRange: deleted}}
	never := []*logv1.Compare{{Key: []byte("none"), Target: logv1.CompareTarget_COMPARE_TARGET_VERSION, Operator: logv1.CompareOperator_COMPARE_OPERATOR_LESS}}
	inner := &logv1.TxnOp{Op: &logv1.TxnOp_Txn{Txn: &logv1.Txn{Compares: never, Success: []*logv1.TxnOp{op}}}}
	return inNamespace(
		&logv1.Command{Body: &logv1.Command_DeleteRange{DeleteRange: deleted}},
		&logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{Success: []*logv1.TxnOp{op}}}},
		&logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{Failure: []*logv1.TxnOp{op}}}},
		&logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{Success: []*logv1.TxnOp{inner}}}},
	)
}

func inNamespace(cmds ...*logv1.Command) []*logv1.Command {
	for _, cmd := range cmds {
		cmd.NamespaceId = namespace
	}
	return cmds
}

func growing() []*logv1.Command {
	put := &logv1.TxnOp{Op: &logv1.TxnOp_Put{Put: &logv1.Put{Key: []byte("k")}}}
	nested := &logv1.TxnOp{Op: &logv1.TxnOp_Txn{Txn: &logv1.Txn{Failure: []*logv1.TxnOp{put}}}}
	return inNamespace(
		putCommand("k", "v"),
		&logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{Success: []*logv1.TxnOp{nested}}}},
		&logv1.Command{Body: &logv1.Command_GrantLease{GrantLease: &logv1.GrantLease{TtlMs: 1000}}},
		&logv1.Command{Body: &logv1.Command_AcquireMutex{AcquireMutex: &logv1.AcquireMutex{}}},
		&logv1.Command{Body: &logv1.Command_Campaign{Campaign: &logv1.Campaign{}}},
		&logv1.Command{Body: &logv1.Command_Proclaim{Proclaim: &logv1.Proclaim{}}},
		&logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{}}},
		&logv1.Command{Body: &logv1.Command_RegisterInstance{RegisterInstance: &logv1.RegisterInstance{}}},
		&logv1.Command{Body: &logv1.Command_UpdateInstance{UpdateInstance: &logv1.UpdateInstance{Metadata: map[string]string{"k": "v"}}}},
		&logv1.Command{Body: &logv1.Command_ImportKeys{ImportKeys: &logv1.ImportKeys{}}},
	)
}

func harmless() []*logv1.Command {
	drop := &logv1.TxnOp{Op: &logv1.TxnOp_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte("gone")}}}
	return inNamespace(
		&logv1.Command{Body: &logv1.Command_DeleteRange{DeleteRange: &logv1.DeleteRange{Key: []byte("gone")}}},
		&logv1.Command{Body: &logv1.Command_Txn{Txn: &logv1.Txn{Success: []*logv1.TxnOp{drop}}}},
		&logv1.Command{Body: &logv1.Command_Compact{Compact: &logv1.Compact{Revision: 1}}},
		&logv1.Command{Body: &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{LeaseId: 7}}},
		&logv1.Command{Body: &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: 8}}},
		&logv1.Command{Body: &logv1.Command_ReleaseMutex{ReleaseMutex: &logv1.ReleaseMutex{Name: "m", Token: 1}}},
		&logv1.Command{Body: &logv1.Command_Resign{Resign: &logv1.Resign{Name: "e", Term: 1}}},
		&logv1.Command{Body: &logv1.Command_AckJob{AckJob: &logv1.AckJob{Queue: "q", JobId: 1}}},
		&logv1.Command{Body: &logv1.Command_ComputeHash{ComputeHash: &logv1.ComputeHash{}}},
	)
}
