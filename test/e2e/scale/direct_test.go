package scale

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// kvCalls returns how many calls of KVService a node has served.
func (r *rig) kvCalls(n *profile.Node) (calls int) {
	r.t.Helper()
	config, err := r.UserTLS(r.admin)
	if err != nil {
		r.t.Fatal(err)
	}
	client := http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	res, err := client.Get(n.URL(profile.ClientPort) + "/metrics")
	if err != nil {
		r.t.Fatal(err)
	}
	defer res.Body.Close()
	page, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != http.StatusOK {
		r.t.Fatal(res.Status, err)
	}
	for line := range strings.Lines(string(page)) {
		if strings.HasPrefix(line, "conclave_rpc_requests_total{") && strings.Contains(line, "KVService") {
			count, err := strconv.ParseFloat(strings.Fields(line)[1], 64)
			if err != nil {
				r.t.Fatal(err)
			}
			calls += int(count)
		}
	}
	return calls
}

// TestSDKGoesDirect uses clients that know only the node without a replica.
func TestSDKGoesDirect(t *testing.T) {
	r := newRig(t, profile.Config{Size: 4, Flags: []string{"--data-shards", "1"}})
	r.run("placement", "set", "--replicas", "3")
	shard := r.await(settled).GetShards()[0]
	proxy := r.Nodes[slices.IndexFunc(r.Nodes, func(n *profile.Node) bool {
		return !slices.ContainsFunc(shard.GetReplicas(), func(r *conclavev1.PlacedReplica) bool { return r.GetNode() == n.Name })
	})]
	r.ask(proxy)
	r.await(settled)
	user, err := r.User(t.Context(), profile.ReadKeys, profile.WriteKeys)
	if err != nil {
		t.Fatal(err)
	}
	dial := func(opts ...conclave.Option) *conclave.Client {
		c, err := conclave.Dial(t.Context(), []string{proxy.URL(profile.ClientPort)}, append(r.DialOptions(user), opts...)...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	put := func(c *conclave.Client) {
		if _, err := c.Put(t.Context(), "k", "v"); err != nil {
			t.Fatal(err)
		}
	}
	get := func(c *conclave.Client) {
		if _, err := c.Get(t.Context(), "k"); err != nil {
			t.Fatal(err)
		}
	}
	watch := func(c *conclave.Client) {
		for _, err := range c.Watch(t.Context(), "k", conclave.FromRevision(1)) {
			if err != nil {
				t.Fatal(err)
			}
			break
		}
	}
	const calls = 100
	var direct *conclave.Client
	for _, tc := range []struct {
		name        string
		client      *conclave.Client
		first       func(*conclave.Client)
		least, most int // calls at the node without a replica
	}{
		{"fixed endpoints", dial(conclave.WithFixedEndpoints()), put, calls, calls},
		{"write", dial(), put, 0, calls / 100},
		{"read", dial(), get, 0, calls / 100},
		{"watch", dial(), watch, 0, 0},
	} {
		warmup, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		for tc.first(tc.client); pause.For(warmup, 100*time.Millisecond); {
			tc.first(tc.client)
		}
		cancel()
		before := r.kvCalls(proxy)
		for range calls / 2 {
			get(tc.client)
			put(tc.client)
		}
		got := r.kvCalls(proxy) - before
		if t.Logf("%s: %d of %d calls were forwarded", tc.name, got, calls); got < tc.least || got > tc.most {
			t.Errorf("%s: want %d to %d", tc.name, tc.least, tc.most)
		}
		direct = tc.client
	}

	r.node(r.await(settled).GetShards()[0].GetLeader()).Kill()
	put(direct)
	get(direct)
}
