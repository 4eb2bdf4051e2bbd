package cluster_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/test/rig/inprocess"
)

// busy is what some clients know that write through one node.
type busy struct {
	sync.Mutex
	written map[string]int64 // acknowledged keys, with their revisions
	tokens  []int64          // all that were seen, of a mutex that they take in turn
	last    int64            // the highest revision that was seen
}

func (b *busy) saw(result *logv1.Result) {
	b.last = max(b.last, result.GetRevision())
}

func acquire(lease int64, mutex string) *logv1.Command {
	return &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_AcquireMutex{
		AcquireMutex: &logv1.AcquireMutex{Name: mutex, LeaseId: lease, Reentrant: true}}}
}

func openLease(lease int64) *logv1.Command {
	return &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_GrantLease{
		GrantLease: &logv1.GrantLease{LeaseId: lease, TtlMs: 60_000}}}
}

func release(mutex string, token int64) *logv1.Command {
	return &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_ReleaseMutex{
		ReleaseMutex: &logv1.ReleaseMutex{Name: mutex, Token: token}}}
}

// guarded writes a key if a token is that of the mutex's holder.
func guarded(mutex string, token int64) *logv1.Command {
	return &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_Txn{Txn: &logv1.Txn{
		Guards:  []*logv1.Guard{{Hold: &logv1.Guard_Mutex{Mutex: &logv1.MutexGuard{Name: mutex, Token: token}}}},
		Success: []*logv1.TxnOp{{Op: &logv1.TxnOp_Put{Put: &logv1.Put{Key: []byte("guarded"), Value: []byte(fmt.Sprint(token))}}}},
	}}}
}

// work writes through a node until ctx ends.
func (b *busy) work(ctx context.Context, n *cluster.Cluster, client int) {
	lease := int64(client + 1)
	if _, err := n.Propose(ctx, shard, openLease(lease)); err != nil {
		return
	}
	for i := 0; ctx.Err() == nil; i++ {
		key := fmt.Sprintf("%d/%d", client, i)
		result, err := n.Propose(ctx, shard, putCommand(key, "v"))
		if err != nil {
			return
		}
		b.Lock()
		b.written[key] = result.GetRevision()
		b.saw(result)
		b.Unlock()
		if result, err = n.Propose(ctx, shard, acquire(lease, "m")); err != nil {
			return
		}
		if token := result.GetAcquireMutex().GetToken(); token != 0 {
			b.Lock()
			b.tokens = append(b.tokens, token)
			b.saw(result)
			b.Unlock()
			if _, err := n.Propose(ctx, shard, release("m", token)); err != nil {
				return
			}
		}
	}
}

// A node goes on alone with all that it had in its log when the others died at some write.
// With one follower dead before, that is all that was acknowledged. Promises D1, R2, R3
func TestForcedNodeGoesOn(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3, func(c *cluster.Config) { c.SnapshotEntries, c.CompactionOverhead = 50, 10 })
	leader := r.leader(r.nodes[0], shard)
	rest := r.others(leader)
	dead, survivor := rest[0], rest[1]
	dead.kill()

	seen := &busy{written: make(map[string]int64)}
	ctx, cancel := context.WithCancel(within(t))
	var clients sync.WaitGroup
	for client := range 4 {
		clients.Go(func() { seen.work(ctx, survivor.Cluster, client) })
	}
	enough := 50 + rand.IntN(200)
	testkit.Eventually(t, patience, func(context.Context) error {
		seen.Lock()
		defer seen.Unlock()
		if len(seen.written) < enough {
			return fmt.Errorf("%d of %d writes", len(seen.written), enough)
		}
		return nil
	})
	leader.kill()
	cancel()
	clients.Wait()
	survivor.kill()

	survivor.Config.ForceNewCluster = true
	survivor.start()
	survivor.WaitReady()
	for key := range seen.written {
		survivor.wantValue(key, "v", api.ReadOptions{})
	}
	passed := 0
	for _, token := range seen.tokens {
		result, err := survivor.Propose(within(t), shard, guarded("m", token))
		if err != nil {
			t.Fatal(err)
		}
		if result.GetRefusal() == nil {
			passed++
		}
	}
	if passed > 1 {
		t.Errorf("%d holders of one mutex pass", passed)
	}
	for _, command := range []*logv1.Command{openLease(100), acquire(100, "other")} {
		result, err := survivor.Propose(within(t), shard, command)
		if err != nil || result.GetRefusal() != nil {
			t.Fatal(err, result.GetRefusal())
		}
		if token := result.GetAcquireMutex().GetToken(); token != 0 && token < seen.last+1_000_000 {
			t.Errorf("token %d after revision %d", token, seen.last)
		}
	}
}

// wantReplaced starts nodes together, and requires that each refuses to serve.
func wantReplaced(t *testing.T, nodes ...*node) {
	ctx, stop := context.WithCancel(within(t))
	var starting, waiting sync.WaitGroup
	for _, n := range nodes {
		config := n.Config
		config.PeerListeners = []net.Listener{testkit.Value(net.Listen("tcp", n.Address))(t)}
		waiting.Add(1)
		done := sync.OnceFunc(waiting.Done)
		config.Rebuilding = done
		starting.Go(func() {
			defer done()
			if started, err := cluster.Start(ctx, config); err == nil {
				started.Kill()
				t.Errorf("node %s has started", config.Name)
			} else if !strings.Contains(err.Error(), "its cluster was replaced") {
				t.Error(err)
			}
		})
	}
	waiting.Wait()
	stop()
	starting.Wait()
}

// rearm starts a stopped node once without --force-new-cluster.
func (n *node) rearm() {
	n.Config.ForceNewCluster = false
	n.start()
	n.kill()
	n.Config.ForceNewCluster = true
}

// A standby whose voters have become another cluster is outdated, also once they are down. Promise H2
func TestStandbyOfVotersThatHaveMoved(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 1)
	voter, standby := r.nodes[0], r.addLearner("standby")
	voter.wipe()
	standby.kill()
	voter.Config.ClusterToken = "restored"
	voter.start()
	voter.WaitReady()
	standby.Config.ForceNewCluster = true
	wantParts(t, standby.TryStart(), `node "a" is running`, "another cluster")

	standby.Config.ForceNewCluster = false
	standby.start()
	testkit.Until(t, patience, "the conflict", func() bool { return len(standby.Status().Conflicts) > 0 })
	voter.kill()
	standby.kill()
	standby.Config.ForceNewCluster = true
	wantParts(t, standby.TryStart(), "node a was last seen in another cluster", "--accept-data-loss")
	standby.Config.AcceptDataLoss = true
	standby.start()
	standby.WaitReady()
}

// Only the former standby is called by the old voters, but every member reports them. Promise H2
func TestEveryMemberReportsTheOldCluster(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 3)
	testkit.Until(t, patience, "the conflict", func() bool {
		cluster.NoteFormer(r.nodes[0].Cluster, "old")
		conflicts := r.nodes[1].Status().Conflicts
		return len(conflicts) == 1 && strings.Contains(conflicts[0].Reason, `node "old" of the replaced cluster`)
	})
}

// A rejected flag does not apply later. The nodes that were taken for lost come back, and do not serve. Then
// they join the new cluster, while the flag is still there. Promise H2
func TestLostNodesComeBack(t *testing.T) {
	testtier.Slow(t)
	r := newRig(t, 3)
	a, b, c := r.nodes[0], r.nodes[1], r.nodes[2]
	a.put("k", "before")
	c.wantValue("k", "before", api.ReadOptions{}) // the quorum of the put need not include c
	c.Config.ForceNewCluster = true
	c.stop()
	if err := c.TryStart(); err == nil || !strings.Contains(err.Error(), "a, b can be reached") {
		t.Fatalf("a node leaves a majority: %v", err)
	}
	a.kill()
	b.kill()
	wantParts(t, c.TryStart(), "rejected at the last start", "a, b can be reached")
	c.rearm()
	c.start()
	c.WaitReady()
	c.wantValue("k", "before", api.ReadOptions{})
	c.put("k", "after")
	own := c.Status().ClusterID

	wantReplaced(t, a, b)
	for _, n := range []*node{a, b} {
		if err := os.RemoveAll(n.Config.Dir); err != nil {
			t.Fatal(err)
		}
		testkit.Eventually(t, patience, func(context.Context) error { return second(c.AddMember(within(t), n.Config.Name, n.PeerURL(), false)) })
		n.Config.JoinExisting = true
		n.start()
		n.WaitReady()
	}
	for _, n := range r.nodes {
		n.kill()
	}
	c.start() // alone, with the flag
	if got := c.Status().ClusterID; got != own {
		t.Errorf("the flag made another cluster, %x after %x", got, own)
	}
	a.start()
	for _, n := range []*node{a, c} {
		n.WaitReady()
		n.wantValue("k", "after", api.ReadOptions{})
	}
}

// Whenever the process ends while it makes a new cluster, the next start goes on.
func TestForceIsInterrupted(t *testing.T) {
	testtier.Full(t)
	r := newRig(t, 2, func(c *cluster.Config) { c.DataShards = 1 })
	a := r.nodes[0]
	a.put("k", "v")
	for _, n := range r.nodes {
		n.kill()
	}
	whole := a.Config.Dir
	a.Config.ForceNewCluster = true
	for step, finished := 1, false; !finished; step++ {
		a.Config.Dir = filepath.Join(t.TempDir(), "a")
		if err := os.CopyFS(a.Config.Dir, os.DirFS(whole)); err != nil {
			t.Fatal(err)
		}
		finished = !interrupt(t, a, step)
		a.start()
		a.WaitReady()
		a.wantValue("k", "v", api.ReadOptions{})
		a.put("k", "w")
		a.kill()
		if finished && step < 8 {
			t.Errorf("only %d steps were interrupted", step-1)
		}
	}
}

// interrupt starts a node and ends it after a number of steps towards a new cluster. It
// returns false if there are not so many.
func interrupt(t *testing.T, n *node, steps int) bool {
	t.Helper()
	ctx, cancel := context.WithCancel(within(t))
	defer cancel()
	config := n.Config
	config.Log = inprocess.Log().Level(zerolog.DebugLevel).Hook(zerolog.HookFunc(func(_ *zerolog.Event, _ zerolog.Level, message string) {
		for _, step := range []string{"built a shard", "set aside a part", "moved a part", "installed the new"} {
			if strings.HasPrefix(message, step) {
				if steps--; steps == 0 {
					cancel()
				}
			}
		}
	}))
	ln, err := net.Listen("tcp", n.Address)
	if err != nil {
		t.Fatal(err)
	}
	config.PeerListeners = []net.Listener{ln}
	c, err := cluster.Start(ctx, config)
	if err != nil {
		return true
	}
	now, stop := context.WithCancel(context.Background())
	stop()
	_ = c.Stop(now)
	return false
}
