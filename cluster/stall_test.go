package cluster_test

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// stalling is a machine that stalls while it applies a put of the key "stall".
type stalling struct {
	*statemachine.Machine
	stalled, resume chan struct{}
}

func (m *stalling) Update(entries []dbsm.Entry) ([]dbsm.Entry, error) {
	for _, e := range entries {
		decoded, _ := entry.Decode(e.Cmd)
		for _, command := range decoded.Commands {
			if string(command.GetPut().GetKey()) == "stall" {
				close(m.stalled)
				<-m.resume
			}
		}
	}
	return m.Machine.Update(entries)
}

// stallable starts a node. stall stalls the default namespace's shard until resume is called.
func stallable(t *testing.T) (n *node, stall func() (resume func())) {
	machine := &stalling{stalled: make(chan struct{}), resume: make(chan struct{})}
	n = newRig(t, 1, func(c *cluster.Config) {
		c.NewMachine = func(m cluster.MachineConfig) cluster.Machine {
			if m.Shard != shard {
				return newMachine(m)
			}
			machine.Machine = newMachine(m).(*statemachine.Machine)
			return machine
		}
	}).nodes[0]
	return n, func() func() {
		var writing sync.WaitGroup
		writing.Go(func() { n.put("stall", "") })
		resume := sync.OnceFunc(func() {
			close(machine.resume)
			writing.Wait()
		})
		t.Cleanup(resume)
		<-machine.stalled
		return resume
	}
}

// A stalled data shard does not delay another one.
func TestShardsApplyIndependently(t *testing.T) {
	n, stall := stallable(t)
	other, err := n.CreateNamespace(within(t), "other", api.NamespaceOptions{})
	if err != nil || other.GetShardId() == shard {
		t.Fatalf("namespace %v, error %v", other, err)
	}
	defer stall()()
	command := putCommand("k", "v")
	command.NamespaceId = other.GetId()
	if result, err := n.Propose(within(t), other.GetShardId(), command); err != nil || result.GetRefusal() != nil {
		t.Errorf("result %v, error %v", result, err)
	}
}

// Promise T6: a stall that outlasts the TTL expires only the lease that was not renewed.
func TestRenewalSurvivesAStall(t *testing.T) {
	testtier.Slow(t)
	const ttl, renewed, abandoned = 3 * time.Second, 7, 8
	n, stall := stallable(t)
	grant(t, n, abandoned, ttl)
	grant(t, n, renewed, ttl)
	resume := stall()
	var renewing sync.WaitGroup
	renewing.Go(func() {
		result, err := n.Propose(within(t), shard, &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_RenewLease{
			RenewLease: &logv1.RenewLease{LeaseId: renewed},
		}})
		if err != nil || result.GetRefusal() != nil {
			t.Errorf("the renewal returned %v, %v", result, err)
		}
	})
	pause.For(t.Context(), ttl+100*time.Millisecond)
	resume()
	renewing.Wait()
	testkit.Eventually(t, patience, func(context.Context) error {
		if getLease(t, n, abandoned) != nil {
			return errors.New("the abandoned lease has not expired")
		}
		return nil
	})
}

// A compaction in steps continues under the next leader, a streamed delete in between is applied by all
// replicas, and a node that was down catches up. Promise S1
func TestLargeCommandsAcrossAFailover(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	first := r.leader(r.nodes[0], shard)
	rest := r.others(first)
	var commands []*logv1.Command
	for i := range 30_000 {
		commands = append(commands, putCommand(numbered("k", i%100), "v"))
	}
	for i := range 40 {
		commands = append(commands, putCommand(numbered("large/", i), strings.Repeat("v", 256<<10)))
	}
	first.ProposeAll(within(t), shard, commands, func(decided []api.Outcome) {
		for _, o := range decided {
			if o.Err != nil {
				t.Fatal(o.Err)
			}
		}
	})
	compact := &logv1.Compact{Revision: first.put("head", "").GetRevision()}
	if err := second(first.Propose(within(t), shard, inNamespace(&logv1.Command{Body: &logv1.Command_Compact{Compact: compact}})[0])); err != nil {
		t.Fatal(err)
	}
	first.kill()

	result, err := rest[0].Propose(within(t), shard, withID(deletesOf("large/", "large0")[0], "test", 1))
	if err != nil || result.GetDeleteRange().GetDeleted() != 40 {
		t.Fatalf("the delete returned %v, %v", result, err)
	}
	first.start()
	first.WaitReady()
	testkit.Eventually(t, patience, func(context.Context) error {
		head, err := first.Query(within(t), shard, api.ReadOptions{},
			&queryv1.Query{NamespaceId: namespace, Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}})
		if err == nil && head.GetGetHead().GetCompacting() {
			err = errors.New("the compaction has not finished")
		}
		return err
	})
	_, hashes, err := rest[0].Hash(within(t), shard)
	if err != nil {
		t.Fatal(err)
	}
	for _, h := range hashes {
		if h.Err != nil || h.Hash != hashes[0].Hash {
			t.Errorf("hashes: %+v", hashes)
		}
	}
}
