package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/dev/leaks"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/test/rig/inprocess"
	"github.com/conclavehq/conclave/test/sim/simtest"
)

func TestMain(m *testing.M) {
	simtest.Each(m, func() { os.Exit(leaks.Run(m, goleak.IgnoreCurrent())) })
}

// patience is the timeout of every step of these tests.
const patience = 30 * time.Second

// rig is the nodes of one cluster in this process.
type rig struct {
	t     *testing.T
	nodes []*node
}

// node is a node that may be stopped and started again.
type node struct {
	inprocess.Node
	rig *rig
}

// newRig configures nodes named a, b, c … and starts them.
func newRig(t *testing.T, size int, change ...func(*cluster.Config)) *rig {
	t.Helper()
	r := prepareRig(t, size, change...)
	r.startAll(r.nodes...)
	return r
}

// prepareRig configures nodes named a, b, c … without starting them.
func prepareRig(t *testing.T, size int, change ...func(*cluster.Config)) *rig {
	t.Helper()
	r := &rig{t: t}
	for _, prepared := range inprocess.Prepare(t, size) {
		n := &node{prepared, r}
		for _, f := range change {
			f(&n.Config)
		}
		r.nodes = append(r.nodes, n)
	}
	return r
}

// startAll starts nodes in parallel, and waits until they are ready.
func (r *rig) startAll(nodes ...*node) {
	r.t.Helper()
	var all []*inprocess.Node
	for _, n := range nodes {
		all = append(all, &n.Node)
	}
	inprocess.StartAll(r.t, all...)
}

// join configures a node that joins the cluster, as `member add` says.
func (r *rig) join(name string) *node {
	r.t.Helper()
	first := r.nodes[0].Config
	n := &node{inprocess.NewNode(r.t, first, filepath.Dir(first.Dir), name), r}
	n.Config.AdvertisePeerURL = ""
	n.Config.InitialCluster = []api.Peer{{Name: name, URL: n.PeerURL()}}
	for _, other := range r.nodes {
		n.Config.InitialCluster = append(n.Config.InitialCluster, api.Peer{Name: other.Config.Name, URL: other.PeerURL()})
	}
	n.Config.JoinExisting = true
	r.nodes = append(r.nodes, n)
	return n
}

// newMachine returns the real state machine, which many tests wrap.
var newMachine = inprocess.NewMachine

func within(t *testing.T) context.Context { return testkit.Within(t, patience) }

// start starts the node or fails the test.
func (n *node) start() {
	n.rig.t.Helper()
	if err := n.TryStart(); err != nil {
		n.rig.t.Fatalf("node %s does not start: %v", n.Config.Name, err)
	}
}

// kill stops the node without handing over its leadership, as far as that is possible
// within the process.
func (n *node) kill() { n.Kill() }

// stop stops the node gracefully.
func (n *node) stop() {
	n.rig.t.Helper()
	if err := n.Stop(within(n.rig.t)); err != nil {
		n.rig.t.Fatal(err)
	}
}

func (r *rig) node(name string) *node {
	for _, n := range r.nodes {
		if n.Config.Name == name {
			return n
		}
	}
	r.t.Fatalf("there is no node %q", name)
	return nil
}

// leader returns the node that leads a shard, as far as from knows.
func (r *rig) leader(from *node, shard uint64) *node {
	r.t.Helper()
	var leader *node
	testkit.Eventually(r.t, patience, func(context.Context) error {
		for _, s := range from.Status().Shards {
			if s.Shard == shard && s.Leader != "" {
				leader = r.node(s.Leader)
				return nil
			}
		}
		return errors.New("no leader")
	})
	return leader
}

// others returns all nodes but one.
func (r *rig) others(not *node) []*node {
	var others []*node
	for _, n := range r.nodes {
		if n != not {
			others = append(others, n)
		}
	}
	return others
}

// shard is the shard of the default namespace in these tests.
const shard, namespace = 2, 1

func putCommand(key, value string) *logv1.Command {
	return &logv1.Command{NamespaceId: namespace, Body: &logv1.Command_Put{
		Put: &logv1.Put{Key: []byte(key), Value: []byte(value)},
	}}
}

func withID(cmd *logv1.Command, client string, sequence uint64) *logv1.Command {
	cmd.RequestId = &logv1.RequestId{Client: client, Sequence: sequence, DoneBelow: sequence}
	return cmd
}

// put writes through a node or fails the test.
func (n *node) put(key, value string) *logv1.Result {
	n.rig.t.Helper()
	result, err := n.Propose(within(n.rig.t), shard, putCommand(key, value))
	if err != nil {
		n.rig.t.Fatalf("put through %s: %v", n.Config.Name, err)
	}
	if result.GetRefusal() != nil {
		n.rig.t.Fatalf("put through %s: %v", n.Config.Name, result.GetRefusal())
	}
	return result
}

// get reads a key through a node; nil if there is none.
func (n *node) get(key string, opts api.ReadOptions) *logv1.KeyValue {
	n.rig.t.Helper()
	answer, err := n.Query(within(n.rig.t), shard, opts, rangeQuery(key))
	if err != nil || answer.GetRefusal() != nil {
		n.rig.t.Fatalf("get through %s: %v %v", n.Config.Name, err, answer.GetRefusal())
	}
	for _, kv := range answer.GetRange().GetKvs() {
		return kv
	}
	return nil
}

func rangeQuery(key string) *queryv1.Query {
	return &queryv1.Query{
		NamespaceId: namespace,
		Body:        &queryv1.Query_Range{Range: &logv1.Range{Key: []byte(key)}},
	}
}

func timeLimit(t *testing.T, d time.Duration) (context.Context, context.CancelFunc) {
	t.Helper()
	return context.WithTimeout(t.Context(), d)
}

func (n *node) wantValue(key, value string, opts api.ReadOptions) {
	n.rig.t.Helper()
	if kv := n.get(key, opts); string(kv.GetValue()) != value {
		n.rig.t.Fatalf("%s read through %s: %q, want %q", key, n.Config.Name, kv.GetValue(), value)
	}
}

func numbered(prefix string, i int) string { return fmt.Sprintf("%s%04d", prefix, i) }

func second[A any](_ A, err error) error { return err }

func wantRefusal(t *testing.T, reason logv1.Reason, err error) {
	t.Helper()
	var refusal *api.RefusedError
	if !errors.As(err, &refusal) || refusal.Refusal.GetReason() != reason {
		t.Errorf("error %v, want a refusal with %v", err, reason)
	}
}
