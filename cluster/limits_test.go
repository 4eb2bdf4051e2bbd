package cluster_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine"
)

// tracedMachine reports its updates and queries.
type tracedMachine struct {
	*statemachine.Machine
	updating func()
	queried  func(*queryv1.Query)
}

func (m tracedMachine) Update(entries []dbsm.Entry) ([]dbsm.Entry, error) {
	m.updating()
	return m.Machine.Update(entries)
}

func (m tracedMachine) Query(ctx context.Context, q *queryv1.Query) (*queryv1.Answer, error) {
	m.queried(q)
	return m.Machine.Query(ctx, q)
}

func (m tracedMachine) QueryAll(ctx context.Context, queries []*queryv1.Query, answered func(int, *queryv1.Answer)) error {
	for _, q := range queries {
		m.queried(q)
	}
	return m.Machine.QueryAll(ctx, queries, answered)
}

// Promise S6: the disk runs low after the first part of a restore.
func TestFailedRestoreIsAbandonedAtALimit(t *testing.T) {
	free, watch := watched("a")
	var armed atomic.Pointer[node]
	n := newRig(t, 1, watch, func(c *cluster.Config) {
		c.DataShards = 1
		c.NewMachine = func(c cluster.MachineConfig) cluster.Machine {
			return tracedMachine{newMachine(c).(*statemachine.Machine), func() {
				if n := armed.Load(); n != nil && c.Shard != api.SystemShard {
					for free["a"].Store(least - 1); !n.DiskSpace().Short && pause.For(t.Context(), 10*time.Millisecond); {
					}
				}
			}, func(*queryv1.Query) {}}
		}
	}).nodes[0]
	n.put("k", "v")
	var file bytes.Buffer
	if err := n.Backups().BackupNamespace(within(t), "default", 0, &file); err != nil {
		t.Fatal(err)
	}
	armed.Store(n)
	if _, err := n.Backups().RestoreNamespace(within(t), "copy", 1, &file); !errors.Is(err, api.ErrNoSpace) {
		t.Fatalf("the restore: %v", err)
	}
	if all, err := n.ListNamespaces(within(t)); err != nil || len(all) != 1 {
		t.Errorf("the namespaces are %v: %v", all, err)
	}
}

// The counts that choose a shard survive a restart, and no node lists the namespaces to create or find one.
func TestNamespacesAreCreatedWithoutAList(t *testing.T) {
	var lists atomic.Int64
	r := newRig(t, 1, func(c *cluster.Config) {
		c.NewMachine = func(c cluster.MachineConfig) cluster.Machine {
			return tracedMachine{newMachine(c).(*statemachine.Machine), func() {}, func(q *queryv1.Query) {
				if q.GetListNamespaces() != nil {
					lists.Add(1)
				}
			}}
		}
	})
	n := r.nodes[0]
	n.stop()
	r.startAll(n)
	lists.Store(0)
	for i, want := range []uint64{4, 2, 4} {
		name := fmt.Sprint("n", i)
		_, created := n.CreateNamespace(within(t), name, api.NamespaceOptions{})
		if ns, err := n.Namespace(within(t), name); created != nil || err != nil || ns.Shard != want {
			t.Fatalf("%+v, want shard %d: %v, %v", ns, want, created, err)
		}
	}
	if got := lists.Load(); got != 0 {
		t.Errorf("the namespaces were listed %d times", got)
	}
}
