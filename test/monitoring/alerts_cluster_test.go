package monitoring

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/internal/authority"
	"github.com/conclavehq/conclave/internal/keys"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/statemachine/store"
	"github.com/conclavehq/conclave/test/launch"
	"github.com/conclavehq/conclave/test/profile"
)

// Every alert has a test that fires it, and a row in the manual.
func TestAlertsAreTestedAndDocumented(t *testing.T) {
	shipped := submatches(`alert: (\w+)`, readFile(t, alertsFile))
	tests := readFile(t, "alerts_cluster_test.go") + readFile(t, "alerts_recipes_test.go")
	for where, names := range map[string][]string{
		"the tests":  submatches(`p\.fires\("(\w+)"`, tests),
		"the manual": submatches("(?m)^\\| `(Conclave\\w+)`", readFile(t, "../../docs/monitoring.md")),
	} {
		if !slices.Equal(slices.Sorted(slices.Values(names)), slices.Sorted(slices.Values(shipped))) {
			t.Errorf("%s have the alerts %v, want %v", where, names, shipped)
		}
	}
}

// Leaders move, a quorum is lost, and a forced recovery leaves two clusters.
func TestOutageAlerts(t *testing.T) {
	t.Parallel()
	c, ctx := profile.ForTest(t, profile.Config{}), t.Context()
	p := startPrometheus(t, c)
	for i := range 9 {
		must(t, c.Root.MoveLeader(ctx, c.Nodes[i%len(c.Nodes)].Name, 0))
	}
	p.fires("ConclaveFrequentElections")

	// A schedule cannot catch up while a job from before its change is unfinished.
	result(c.Root.Schedule("often").Create(ctx, conclave.Schedule{Cron: "@every 1s", Queue: "a"}))(t)
	serial := c.Root.Schedule("serial")
	result(serial.Create(ctx, conclave.Schedule{Cron: "@every 1s", Queue: "b", NoOverlap: true}))(t)
	if _, err := serial.Run(ctx); err != nil && !errors.Is(err, conclave.ErrWrongState) { // it may have run by itself
		t.Fatal(err)
	}
	result(serial.Create(ctx, conclave.Schedule{Cron: "@every 1s", Queue: "b", NoOverlap: true, Missed: conclave.MissedAll}, conclave.Replace()))(t)
	old, survivor := c.Nodes[:2], c.Nodes[2]
	for _, n := range old {
		n.Kill()
	}
	p.fires("ConclaveNodeDown")
	p.fires("ConclaveNoLeader")

	survivor.Flags = []string{"--force-new-cluster"}
	must(t, survivor.Restart())
	p.fires("ConclaveScheduleMissed", `name="often"`)
	p.fires("ConclaveScheduleFailing", `name="serial"`)
	for _, n := range old {
		must(t, n.Start())
	}
	p.fires("ConclaveSplitBrain")
	p.fires("ConclavePeerConflict")
}

// A node of three fails, and no other can take its replicas.
func TestPlacementAlerts(t *testing.T) {
	t.Parallel()
	c := profile.ForTest(t, profile.Config{})
	result(c.Root.SetPlacement(t.Context(), conclave.PlacementChange{Replicas: 3, RepairAfter: 5 * time.Second}))(t)
	p := startPrometheus(t, c)
	p.wantNoAlerts()
	c.Nodes[2].Kill()
	p.fires("ConclaveShardUnderReplicated", `shard="2"`)
	p.fires("ConclaveShardMoveStuck", `shard="2"`)
}

// Certificates near their end, a replica is damaged, and memory, connections and disk space run out.
func TestNodeAlerts(t *testing.T) {
	t.Parallel()
	c := profile.ForTest(t, profile.Config{Flags: []string{"--memory-limit=128MiB", "--corrupt-check-time=2s"}})
	p := startPrometheus(t, c)
	shortenCertificates(t, c, c.Nodes[0])
	p.fires("ConclaveCertificateExpires", `port="clients"`)
	p.fires("ConclaveCAExpires", `port="peers"`)

	// One restart gives the last node few descriptors, a damaged replica and a large reserve on its disk.
	n := c.Nodes[2]
	free := scrape(t, c, n).value("conclave_disk_free_bytes")
	must(t, n.Stop())
	damage(t, n)
	script := filepath.Join(t.TempDir(), "conclave")
	must(t, os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\nulimit -n 300 && exec %q \"$@\"\n", n.Binary), 0o700))
	n.Binary, n.Flags = script, []string{fmt.Sprintf("--min-free-space=%.0f", free*0.7)}
	must(t, n.Restart())
	p.fires("ConclaveDiskSpaceLow")
	p.fires("ConclaveReplicasDiffer")

	fillMemory(t, c)
	p.fires("ConclaveMemoryLow")
	p.fires("ConclaveNoMemory")

	exhaustConnections(t, c, n)
	p.fires("ConclaveConnectionsRejected")

	c.Nodes[1].Flags = []string{"--quota-backend-bytes=1048576"}
	must(t, c.Nodes[1].Restart())
	p.fires("ConclaveNoSpace", `member="n2"`)
}

// exhaustConnections opens connections until a node rejects one, and then closes them, so that the
// scraper can reconnect. Each makes a request, because the node closes a silent one after a few seconds.
func exhaustConnections(t *testing.T, c *profile.Cluster, n *profile.Node) {
	for range 300 {
		conn := result(tls.Dial("tcp", strings.TrimPrefix(n.URL(profile.ClientPort), "https://"), c.TLS()))(t)
		defer conn.Close()
		must(t, conn.SetDeadline(time.Now().Add(launch.Patience)))
		result(io.WriteString(conn, "GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"))(t)
		if status := result(bufio.NewReader(conn).ReadString('\n'))(t); strings.Contains(status, "503") {
			return
		}
	}
	t.Fatalf("%s has rejected no connection", n.Name)
}

// shortenCertificates replaces the CA's certificate, and that of a node, by ones that expire in a week.
func shortenCertificates(t *testing.T, c *profile.Cluster, n *profile.Node) {
	caFile, _, _ := c.ClientFiles()
	file := func(name string) string { return filepath.Join(filepath.Dir(caFile), name+".pem") }
	ca := result(authority.Load(caFile, file("ca-key")))(t)
	for name, signer := range map[string]authority.Pair{"ca": {}, n.Name: ca} {
		pair := result(authority.Load(file(name), file(name+"-key")))(t)
		pair.Cert.NotAfter = time.Now().Add(7 * 24 * time.Hour)
		cert, _, err := result(signer.Sign(pair.Cert, pair.Key))(t).PEM()
		must(t, err)
		must(t, os.WriteFile(file("new"), cert, 0o644))
		must(t, os.Rename(file("new"), file(name)))
	}
}

// damage adds a record to a data shard of a stopped node.
func damage(t *testing.T, n *profile.Node) {
	options := result(filepath.Glob(filepath.Join(n.Dir, "sm", "2-*", "*", "OPTIONS-*")))(t)
	if len(options) == 0 {
		t.Fatalf("%s has no store of shard 2", n.Dir)
	}
	db := result(store.Open(filepath.Dir(options[0]), store.Options{}))(t)
	batch := db.NewBatch()
	batch.Set(keys.Name(keys.Prefix(1, keys.Counter), "stray"), []byte{})
	must(t, errors.Join(batch.Commit(), db.Close()))
}

// fillMemory grants leases with large labels until the cluster rejects one.
func fillMemory(t *testing.T, c *profile.Cluster) {
	labels := conclave.WithLabels(map[string]string{"filler": strings.Repeat("x", 4000)})
	ctx, cancel := context.WithTimeout(t.Context(), launch.Patience)
	defer cancel()
	granting, ctx := errgroup.WithContext(ctx)
	for range 32 {
		granting.Go(func() error {
			for range 1000 {
				if _, err := c.Root.GrantLease(ctx, conclave.WithTTL(time.Hour), labels); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := granting.Wait(); !errors.Is(err, conclave.ErrNoSpace) {
		t.Fatalf("the leases ended with %v", err)
	}
}
