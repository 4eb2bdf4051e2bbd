package scale

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// patience bounds the wait for a change of the placement.
const patience = 3 * launch.Patience

// rig is a cluster in the production profile whose nodes are spread over three zones in turn.
type rig struct {
	*profile.Cluster
	t *testing.T
	// admin may only administer the cluster.
	admin profile.User
	api   conclavev1connect.PlacementServiceClient
}

func zoneFlags(node int) []string { return []string{"--zone", fmt.Sprint("z", node%3)} }

func newRig(t *testing.T, cfg profile.Config) *rig {
	t.Helper()
	if cfg.Binary == "" {
		cfg.NodeFlags = zoneFlags
	}
	r := &rig{Cluster: profile.ForTest(t, cfg), t: t}
	var err error
	if r.admin, err = r.User(t.Context(), profile.AdminCluster); err != nil {
		t.Fatal(err)
	}
	r.ask(r.Nodes[0])
	return r
}

// ask selects the node whose view placement returns.
func (r *rig) ask(n *profile.Node) {
	config, err := r.UserTLS(r.admin)
	if err != nil {
		r.t.Fatal(err)
	}
	transport := &http.Transport{TLSClientConfig: config}
	r.t.Cleanup(transport.CloseIdleConnections)
	r.api = conclavev1connect.NewPlacementServiceClient(&http.Client{Transport: transport}, n.URL(profile.ClientPort))
}

// try runs the CLI as the cluster administrator against the running nodes.
func (r *rig) try(args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(r.t.Context(), 2*launch.Patience)
	defer cancel()
	var endpoints []string
	for _, n := range r.Nodes {
		if n.Runs() {
			endpoints = append(endpoints, n.URL(profile.ClientPort))
		}
	}
	cmd := exec.CommandContext(ctx, launch.Conclave.Path(r.t), args...)
	cmd.Env = append(append(launch.Environment(), r.Env(r.admin)...), "CONCLAVE_ENDPOINTS="+strings.Join(endpoints, ","))
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("conclave %s: %w\n%s", strings.Join(args, " "), err, out)
	}
	return string(out), err
}

func (r *rig) run(args ...string) string {
	r.t.Helper()
	out, err := r.try(args...)
	if err != nil {
		r.t.Fatal(err)
	}
	return out
}

// join adds a node in the next zone.
func (r *rig) join() {
	r.t.Helper()
	add := func(name, url string) {
		testkit.Eventually(r.t, patience, func(context.Context) error { // the previous node may still be getting its vote
			_, err := r.try("member", "add", name, "--peer-urls", url)
			return err
		})
	}
	if _, err := r.Join(launch.Conclave.Path(r.t), add, zoneFlags(len(r.Nodes))...); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) node(name string) *profile.Node {
	return r.Nodes[slices.IndexFunc(r.Nodes, func(n *profile.Node) bool { return n.Name == name })]
}

// await waits until the placement passes a check, and returns it.
func (r *rig) await(check func(*conclavev1.GetPlacementResponse) error) (p *conclavev1.GetPlacementResponse) {
	r.t.Helper()
	testkit.Eventually(r.t, patience, func(context.Context) (err error) {
		if p, err = r.api.GetPlacement(r.t.Context(), &conclavev1.GetPlacementRequest{}); err == nil {
			err = check(p)
		}
		return err
	})
	return p
}

// settled checks that nothing moves, and that each shard has a leader and a voter in each of three zones.
func settled(p *conclavev1.GetPlacementResponse) error {
	zones := make(map[string]string)
	for _, n := range p.GetNodes() {
		zones[n.GetName()] = n.GetZone()
	}
	for _, s := range p.GetShards() {
		used := make(map[string]bool)
		for _, r := range s.GetReplicas() {
			if r.GetRole() == "voting" && r.GetReachable() {
				used[zones[r.GetNode()]] = true
			}
		}
		if len(s.GetReplicas()) != 3 || len(used) != 3 || s.GetLeader() == "" {
			return fmt.Errorf("not settled: %v", s)
		}
	}
	return nil
}

// spread is settled, and also checks that the nodes' numbers of replicas differ by at most one.
func spread(p *conclavev1.GetPlacementResponse) error {
	var counts []int32
	for _, n := range p.GetNodes() {
		counts = append(counts, n.GetReplicas())
	}
	if slices.Max(counts)-slices.Min(counts) > 1 {
		return fmt.Errorf("the nodes have %v replicas", counts)
	}
	return settled(p)
}

// client returns a client of a namespace with the smallest role for some tasks.
func (r *rig) client(namespace string, tasks ...profile.Task) *conclave.Client {
	r.t.Helper()
	user, err := r.User(r.t.Context(), tasks...)
	if err != nil {
		r.t.Fatal(err)
	}
	c, err := r.Dial(r.t.Context(), profile.ClientPort, user, conclave.WithNamespace(namespace))
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = c.Close() })
	return c
}

// namespaces creates namespaces until there are count, and returns all names.
func (r *rig) namespaces(count int) []string {
	r.t.Helper()
	names := []string{"default"}
	for len(names) < count {
		names = append(names, fmt.Sprint("ns", len(names)))
		r.run("namespace", "create", names[len(names)-1])
	}
	return names
}
