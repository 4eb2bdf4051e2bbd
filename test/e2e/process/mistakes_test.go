package process

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// In etcd mode, a removed member exits with code 0, as etcd does.
func TestRemovedEtcdMemberExits(t *testing.T) {
	t.Parallel()
	two := prepareCluster(t, 2)
	gone := two.nodes[1]
	gone.under = []string{"sh", "-c", `shift; exec "$0" etcd "$@"`}
	gone.set("initial-cluster-token", "conclave-cluster")
	gone.set("advertise-client-urls", gone.ClientURL)
	two.start()
	two.nodes[0].on(t, "member", "remove", gone.Name).ok(t)
	if code := gone.waitExit(); code != 0 || !strings.Contains(gone.Output(), "was removed from the cluster") {
		t.Errorf("exit code %d:\n%s", code, gone.Tail())
	}
}

// A node restarts at another peer URL without a change of --initial-cluster.
func TestChangedAddress(t *testing.T) {
	t.Parallel()
	two := startCluster(t, 2)
	moved := two.nodes[1]
	moved.stop()
	moved.PeerURL = launch.URLs(1)[0]
	moved.start()
	moved.waitReady()
	if list := two.nodes[0].on(t, "member", "list").ok(t); !strings.Contains(list, moved.PeerURL) {
		t.Errorf("the members lack %s:\n%s", moved.PeerURL, list)
	}
}

// With --peer-auto-tls, a restart without the token would make the default one the secret.
func TestAutoTLSNeedsItsToken(t *testing.T) {
	t.Parallel()
	n := prepareCluster(t, 1).nodes[0]
	n.PeerURL = strings.Replace(n.PeerURL, "http:", "https:", 1)
	n.InitialCluster, n.by = n.Name+"="+n.PeerURL, byVariables // a switch takes no value of its own
	n.set("peer-auto-tls", "true")
	without := n.clone()
	n.set("initial-cluster-token", "secret")
	n.start()
	n.waitReady()
	n.stop()
	without.cannotStart(t, "pass it at every start")
}

// A stray node at a member's address is in the status and the metrics of the others.
func TestStrayIsReported(t *testing.T) {
	t.Parallel()
	three := startCluster(t, 3)
	first, second, stray := three.nodes[0], three.nodes[1], three.nodes[2]
	// A node rejects only peers whose registration it knows. The read applies them, and the stop stores that.
	stray.on(t, "namespace", "list").ok(t)
	stray.stop()
	first.Kill()
	second.Kill()
	for _, n := range []*node{first, second} {
		if err := os.RemoveAll(n.Dir); err != nil {
			t.Fatal(err)
		}
		n.start()
	}
	first.waitReady()
	second.waitReady()
	stray.start()
	ctx := testkit.Within(t, patience)
	for !strings.Contains(metricsText(t, first), "\nconclave_peer_conflicts 1\n") {
		if !pause.For(ctx, 50*time.Millisecond) {
			t.Fatalf("no conflict is counted:\n%s", first.Tail())
		}
	}
	if status := first.on(t, "endpoint", "status", "-w", "json").ok(t); !strings.Contains(status, "conclave member replace n3") {
		t.Errorf("status: %s", status)
	}
	first.on(t, "put", "k", "v").ok(t)
}

func metricsText(t *testing.T, n *node) string {
	t.Helper()
	resp, err := http.Get(n.ClientURL + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
