package kubernetes

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// The module with the API server's storage layer, and its checksum.
const (
	apiserverModule = "k8s.io/apiserver@v0.37.2"
	apiserverSum    = "h1:9Jq73PeHAA0RThpW7ou6lBcO2+SxLcPrAgleONSMUNQ="
)

func goTool(t *testing.T, dir string, args ...string) []byte {
	cmd := exec.CommandContext(t.Context(), "go", args...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %v: %v\n%s%s", args, err, out, &stderr)
	}
	return out
}

// download returns the directory of a Go module, which must have the given checksum.
func download(t *testing.T, name, sum string) string {
	var module struct{ Dir, Sum string }
	if err := json.Unmarshal(goTool(t, t.TempDir(), "mod", "download", "-json", name), &module); err != nil || module.Sum != sum {
		t.Fatalf("%s has the checksum %s: %v", name, module.Sum, err)
	}
	return module.Dir
}

// buildStorageSuite builds Kubernetes' tests of its etcd storage. Only the function that starts etcd
// is replaced.
func buildStorageSuite(t *testing.T) string {
	dir := t.TempDir()
	testkit.Must(t, os.CopyFS(dir, os.DirFS(download(t, apiserverModule, apiserverSum))))
	server := filepath.Join(dir, "pkg/storage/etcd3/testserver")
	original, err := os.ReadFile(filepath.Join(server, "test_server.go"))
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile(filepath.Join(server, "test_server.go"), bytes.Replace(original, []byte("func RunEtcd("), []byte("func runEmbedded("), 1), 0o644))
	replacement, err := os.ReadFile("testdata/conclave.go")
	testkit.Must(t, err)
	testkit.Must(t, os.WriteFile(filepath.Join(server, "conclave.go"), replacement, 0o644))
	goTool(t, dir, "test", "-c", "-trimpath", "-vet=off", "-o", "suite", "./pkg/storage/etcd3")
	return filepath.Join(dir, "suite")
}

// rotate moves a replica of the only shard among some nodes, or off the others. It does nothing during a
// move, and reports whether all replicas are on those nodes.
func (c tenants) rotate(among []*profile.Node) (begun, inside bool) {
	placement, err := c.Root.Placement(c.t.Context())
	testkit.Must(c.t, err)
	shard := placement.Shards[0]
	if len(shard.Replicas) != 3 {
		return false, false
	}
	outside := slices.IndexFunc(shard.Replicas, func(r conclave.PlacedReplica) bool {
		return !slices.ContainsFunc(among, func(n *profile.Node) bool { return n.Name == r.Node })
	})
	free := slices.IndexFunc(among, func(n *profile.Node) bool {
		return !slices.ContainsFunc(shard.Replicas, func(r conclave.PlacedReplica) bool { return r.Node == n.Name })
	})
	if err = c.Root.MoveShard(c.t.Context(), shard.Shard, shard.Replicas[max(outside, 0)].Node, among[free].Name); err != nil {
		c.t.Logf("the shard does not move now: %v", err) // this node's view may be behind
	}
	return err == nil, outside < 0
}

// Kubernetes' storage tests pass through nodes without a replica while the shard moves. Each of them has
// a tenant of its own.
func TestStorageSuite(t *testing.T) {
	program(t, "kube-apiserver")
	suite := buildStorageSuite(t)
	testtier.Timed(t)                // some of them wait only a second
	const usual, withProgress = 4, 5 // the nodes that the tests use
	c := tenants{profile.ForTest(t, profile.Config{
		Binary: rig.Conclave.Path(t), Size: 6, Flags: []string{"--data-shards", "1"},
		NodeFlags: func(node int) []string {
			return map[int][]string{withProgress: {"--watch-progress-notify-interval", "1s"}}[node]
		},
	}), t}
	c.conclave("placement", "set", "--replicas", "3", "--balance=false")
	ticker := time.NewTicker(500 * time.Millisecond)
	defer ticker.Stop()
	for inside, deadline := false, time.Now().Add(patience); !inside; _, inside = c.rotate(c.Nodes[:usual]) {
		if now := <-ticker.C; now.After(deadline) {
			t.Fatal("the replicas have not left the nodes that the tests use")
		}
	}

	// This goroutine creates the tenants, because a failure ends it.
	wanted, created := make(chan int), make(chan map[string]any)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case wanted <- map[string]int{"false": usual, "true": withProgress}[r.FormValue("progress")]:
		case <-t.Context().Done():
			return
		}
		select {
		case tenant := <-created:
			_ = json.NewEncoder(w).Encode(tenant) // the suite reports a failure
		case <-t.Context().Done():
		}
	}))
	t.Cleanup(server.Close)
	cmd := exec.CommandContext(t.Context(), suite, "-test.v", "-test.timeout=10m")
	var out bytes.Buffer
	cmd.Env, cmd.Stdout, cmd.Stderr = append(launch.Environment(), "TENANT_URL="+server.URL), &out, &out
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run() }()

	caFile, _, _ := c.ClientFiles()
	ca, err := os.ReadFile(caFile)
	testkit.Must(t, err)
	for count, moves := 0, 0; ; {
		select {
		case node := <-wanted:
			count++
			cert, key := encodePEM(t, c.add(fmt.Sprint("tenant", count)))
			created <- map[string]any{"Endpoint": c.Nodes[node].URL(profile.EtcdPort), "CA": ca, "Cert": cert, "Key": key}
		case <-ticker.C:
			if begun, _ := c.rotate(c.Nodes[:usual]); begun {
				moves++
			}
		case err := <-ended:
			passed := bytes.Count(out.Bytes(), []byte("--- PASS"))
			t.Logf("%d tests passed with %d tenants during %d moves", passed, count, moves)
			if err != nil || count < 50 || moves < 10 {
				t.Fatalf("%v\n%s", err, &out)
			}
			return
		}
	}
}
