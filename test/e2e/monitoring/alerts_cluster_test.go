package monitoring

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/oidc/oidctest"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/statemachine/store"
	"github.com/conclavehq/conclave/test/faults/wallclock"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

func TestAlertsAreTested(t *testing.T) {
	shipped := submatches(`alert: (\w+)`, readFile(t, alertsFile))
	tested := submatches(`p\.fires\("(\w+)"`, readFile(t, "alerts_cluster_test.go")+readFile(t, "alerts_recipes_test.go"))
	// This one needs over a gigabyte of history, so promtool fires it from recorded series.
	tested = append(tested, submatches(`alertname="(ConclaveLargeHistory)", alertstate="firing"`, readFile(t, "testdata/growth_alerts.yaml"))[0])
	if !slices.Equal(slices.Sorted(slices.Values(tested)), slices.Sorted(slices.Values(shipped))) {
		t.Errorf("the tests fire the alerts %v, want %v", tested, shipped)
	}
}

// Leaders move, a quorum is lost, and a forced recovery leaves two clusters.
func TestOutageAlerts(t *testing.T) {
	t.Parallel()
	c, ctx := profile.ForTest(t, profile.Config{}), t.Context()
	p := startPrometheus(t, c)
	for i := range 9 {
		testkit.Must(t, c.Root.MoveLeader(ctx, c.Nodes[i%len(c.Nodes)].Name, 0))
	}
	p.fires("ConclaveFrequentElections")

	// A schedule cannot catch up while a job from before its change is unfinished.
	testkit.Value(c.Root.Schedule("often").Create(ctx, conclave.Schedule{Cron: "@every 1s", Queue: "a"}))(t)
	serial := c.Root.Schedule("serial")
	testkit.Value(serial.Create(ctx, conclave.Schedule{Cron: "@every 1s", Queue: "b", NoOverlap: true}))(t)
	if _, err := serial.Run(ctx); err != nil && !errors.Is(err, conclave.ErrWrongState) { // it may have run by itself
		t.Fatal(err)
	}
	testkit.Value(serial.Create(ctx, conclave.Schedule{Cron: "@every 1s", Queue: "b", NoOverlap: true, Missed: conclave.MissedAll}, conclave.Replace()))(t)
	old, survivor := c.Nodes[:2], c.Nodes[2]
	for _, n := range old {
		testkit.Must(t, n.Signal(syscall.SIGSTOP)) // nodes that start again would not serve
	}
	p.fires("ConclaveNodeDown")
	p.fires("ConclaveNoLeader")

	survivor.Flags = []string{"--force-new-cluster"}
	testkit.Must(t, survivor.Restart())
	p.fires("ConclaveScheduleMissed", `name="often"`)
	p.fires("ConclaveScheduleFailing", `name="serial"`)
	for _, n := range old {
		testkit.Must(t, n.Signal(syscall.SIGCONT))
	}
	p.fires("ConclaveSplitBrain")
	p.fires("ConclavePeerConflict")
}

// A node runs only a tenth of the time, and then lacks disk space.
func TestUnwellAlerts(t *testing.T) {
	t.Parallel()
	c := profile.ForTest(t, profile.Config{Flags: []string{"--min-free-space=1MiB"}})
	p, n := startPrometheus(t, c), c.Nodes[2]
	ctx, cure := context.WithCancel(t.Context())
	var throttling errgroup.Group
	throttling.Go(func() (err error) {
		for err == nil && pause.For(ctx, 70*time.Millisecond) {
			err = n.Signal(syscall.SIGSTOP)
			pause.For(ctx, 630*time.Millisecond)
			err = errors.Join(err, n.Signal(syscall.SIGCONT))
		}
		return err
	})
	p.fires("ConclaveNodeSlow", `member="n3"`)
	wantWarnings(t, c, "n3; they give up their shards")
	cure()
	testkit.Must(t, throttling.Wait())

	n.Flags = []string{fmt.Sprintf("--min-free-space=%.0f", scrape(t, c, n).value("conclave_disk_free_bytes")*1.02)}
	testkit.Must(t, n.Restart())
	p.fires("ConclaveNodeAside", `member="n3"`, `condition="low_disk"`)
	wantWarnings(t, c, "n3 has stepped aside because it is low on disk space: free ", " MiB on the disk of ")
}

// A standby loses its voters, and then restarts.
func TestStandbyAlerts(t *testing.T) {
	t.Parallel()
	c := profile.ForTest(t, profile.Config{Size: 1})
	standby := addLearner(t, c)
	p := startPrometheus(t, c)
	p.await("conclave_learner_lag_seconds < 3")
	c.Nodes[0].Kill()
	p.await("conclave_learner_lag_seconds > 5 < Inf")
	p.fires("ConclaveStandbyBehind")
	p.await(`count(ALERTS{alertname="ConclaveNoLeader"}) == 3`)
	standby.Kill()
	testkit.Must(t, standby.Start())
	p.await(`conclave_learner_lag_seconds == Inf and on (instance) ALERTS{alertname="ConclaveStandbyBehind", alertstate="firing"}`)
}

func addLearner(t *testing.T, c *profile.Cluster) *profile.Node {
	return testkit.Value(c.Join(c.Nodes[0].Binary, func(name, url string) { testkit.Value(c.Root.AddLearner(t.Context(), name, url))(t) }))(t)
}

// A node of three fails, and no other can take its replicas.
func TestPlacementAlerts(t *testing.T) {
	t.Parallel()
	c := profile.ForTest(t, profile.Config{})
	testkit.Value(c.Root.SetPlacement(t.Context(), conclave.PlacementChange{Replicas: 3, RepairAfter: 5 * time.Second}))(t)
	p := startPrometheus(t, c)
	p.wantNoAlerts()
	c.Nodes[2].Kill()
	p.fires("ConclaveShardUnderReplicated", `shard="2"`)
	p.fires("ConclaveShardMoveStuck", `shard="2"`)
	wantWarnings(t, c, "do not respond: n3", "shard 2, 4 is blocked: node n3 does not respond")
}

// Four nodes are in three zones, and the one without replicas has no room for any.
func TestCapacityAlerts(t *testing.T) {
	t.Parallel()
	c, ctx := profile.ForTest(t, profile.Config{Size: 4, NodeFlags: func(i int) []string { return []string{"--zone", "abcc"[i : i+1]} }}), t.Context()
	testkit.Value(c.Root.SetPlacement(ctx, conclave.PlacementChange{Replicas: 3, Balance: new(false)}))(t)
	p := startPrometheus(t, c)
	testkit.Must(t, c.Root.DrainMember(ctx, "n1"))
	p.fires("ConclaveNodeDrained", `member="n1"`)
	p.fires("ConclaveZoneToleranceLost", `shard="2"`)
	wantWarnings(t, c, "drained members: n1", `if zone "c" fails, these shards lose their quorum: 2, 4`)

	c.Nodes[0].Flags = append(c.Nodes[0].Flags, "--quota-backend-bytes=1048576")
	testkit.Must(t, c.Nodes[0].Restart())
	for i := range 3 {
		testkit.Value(c.Root.Put(ctx, fmt.Sprint(i), noise(900<<10)))(t)
	}
	p.await(`timestamp(up) > ` + fmt.Sprint(time.Now().Unix()+4)) // nodes report sizes that are up to 3 s old
	testkit.Must(t, c.Root.UndrainMember(ctx, "n1"))
	p.fires("ConclaveNoRepairCapacity", `member="n2"`)
	wantWarnings(t, c, "too little quota (--quota-backend-bytes) to absorb the loss")
	if err := c.Root.MoveShard(ctx, 2, "n3", "n1"); !errors.Is(err, conclave.ErrWrongState) || !strings.Contains(err.Error(), "too little quota") {
		t.Errorf("a move to a node without room: %v", err)
	}

	testkit.Value(c.Root.SetQuota(ctx, "default", conclave.QuotaChange{MaxBytes: new(int64(1 << 19)), MaxWrites: new(int64(1))}))(t)
	p.fires("ConclaveNamespaceNearQuota", `ns="default"`)
	p.fires("ConclaveNamespaceOverQuota", `ns="default"`)
	wantWarnings(t, c, "over their size quota: default")
	testkit.Value(c.Root.SetQuota(ctx, "default", conclave.QuotaChange{MaxBytes: new(int64(0))}))(t)
	p.await("absent(conclave_namespace_max_bytes)")
	for range 3 {
		testkit.Value(c.Root.Put(ctx, "k", "v"))(t)
	}
	wantWarnings(t, c, "over their write quota: default")
	p.fires("ConclaveNamespaceThrottled", `ns="default"`)
}

// noise returns text that hardly compresses.
func noise(size int) string {
	var text strings.Builder
	for text.Len() < size {
		text.WriteString(rand.Text())
	}
	return text.String()
}

// wantWarnings waits until `conclave status` would print some warnings.
func wantWarnings(t *testing.T, c *profile.Cluster, parts ...string) {
	t.Helper()
	testkit.Eventually(t, launch.Patience, func(context.Context) error {
		got := strings.Join(testkit.Value(c.Root.ClusterView(t.Context()))(t).Warnings, "\n")
		if slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(got, part) }) {
			return fmt.Errorf("the warnings lack one of %q:\n%s", parts, got)
		}
		return nil
	})
}

// One node of the last release is upgraded.
func TestUpgradeAlerts(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	c := profile.ForTest(t, profile.Config{Binary: launch.Release(t, launch.LastRelease())})
	c.Nodes[0].Binary = launch.Conclave.Path(t)
	testkit.Must(t, c.Nodes[0].Restart())
	p := startPrometheus(t, c)
	p.fires("ConclaveMixedVersions")

	// Promise T7 holds in a mixed cluster.
	if err := wallclock.Supported(); err != nil {
		t.Skip(err)
	}
	testkit.Must(t, testkit.Value(wallclock.Attach(c.Nodes[0].PID()))(t).Jump(2*time.Hour))
	p.fires("ConclaveClockOffset")
	p.await("abs(conclave_clock_offset_seconds - 7200) < 2")
}

// A user connects to one node with a certificate that is due. All nodes report it, but not to everyone.
func TestClientCertificateAlert(t *testing.T) {
	t.Parallel()
	c, ctx := profile.ForTest(t, profile.Config{}), t.Context()
	p := startPrometheus(t, c)
	caFile, _, _ := c.ClientFiles()
	ca := testkit.Value(authority.Load(caFile, filepath.Join(filepath.Dir(caFile), "ca-key.pem")))(t)
	for user, port := range map[string]profile.Port{"mailer": profile.ClientPort, "patroni": profile.EtcdPort} {
		template := authority.Client(user, 24*time.Hour)
		template.NotBefore = time.Now().AddDate(-1, 0, 0)
		cfg := c.TLS()
		cfg.Certificates, cfg.GetClientCertificate = []tls.Certificate{testkit.Value(ca.Issue(template))(t).TLS()}, nil
		testkit.Must(t, testkit.Value(tls.Dial("tcp", c.Nodes[1].Address(port), cfg))(t).Close())
	}
	p.fires("ConclaveClientCertificateExpires")
	other := testkit.Value(c.User(ctx, monitorTasks...))(t)
	for _, n := range c.Nodes {
		warnings := func(u profile.User) string {
			client := testkit.Value(conclave.Dial(ctx, []string{n.URL(profile.ClientPort)}, c.DialOptions(u)...))(t)
			defer client.Close()
			return strings.Join(testkit.Value(client.ClusterView(ctx))(t).Warnings, "\n")
		}
		testkit.Eventually(t, launch.Patience, func(context.Context) error {
			if got := warnings(profile.Root()); !strings.Contains(got, `"mailer"`) || !strings.Contains(got, `"patroni"`) {
				return fmt.Errorf("%s warns of %q", n.Name, got)
			}
			return nil
		})
		req := metricsRequest(t, n)
		req.SetBasicAuth(profile.Root().Name, profile.Root().Password)
		if got := scrapeWith(t, c, req).value("conclave_client_certificate_renewal_due", `user="mailer"`); got != 1 {
			t.Errorf("%s reports %v for the user", n.Name, got)
		}
		req.SetBasicAuth(other.Name, other.Password)
		if got := warnings(other) + fetch(t, c, req); strings.Contains(got, "mailer") || !strings.Contains(got, `renewal_due{user=""} 1`) {
			t.Errorf("%s shows another user:\n%s", n.Name, got)
		}
	}
}

// An issuer has no keys, certificates near their end, a replica is damaged, and memory, connections and disk space run out.
func TestNodeAlerts(t *testing.T) {
	t.Parallel()
	issuer := oidctest.Start(t)
	unknown := "--auth-issuers=" + issuer.Setting() + ",jwks-url=" + issuer.URL + "/missing"
	c := profile.ForTest(t, profile.Config{Flags: []string{"--memory-limit=128MiB", "--corrupt-check-time=2s", unknown}})
	p := startPrometheus(t, c)
	p.fires("ConclaveIssuerKeysStale", `issuer="test"`)
	shortenCertificates(t, c, c.Nodes[0])
	p.fires("ConclaveCertificateExpires", `port="clients"`)
	p.fires("ConclaveCAExpires", `port="peers"`)
	wantWarnings(t, c, "a certificate of n1 expires", "a CA certificate of n1")

	// One restart gives the last node few descriptors, a damaged replica and a large reserve on its disk.
	n := c.Nodes[2]
	free := scrape(t, c, n).value("conclave_disk_free_bytes")
	testkit.Must(t, n.Stop())
	damage(t, n)
	history := filepath.Join(n.Dir, "damaged")
	for i := range 3 { // earlier rebuilds prevent another
		testkit.Must(t, os.MkdirAll(filepath.Join(history, fmt.Sprint("2-", time.Now().UnixMilli()-int64(i)*1000)), 0o700))
	}
	script := filepath.Join(t.TempDir(), "conclave")
	testkit.Must(t, os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\nulimit -n 300 && exec %q \"$@\"\n", n.Binary), 0o700))
	n.Binary, n.Flags = script, []string{fmt.Sprintf("--min-free-space=%.0f", free*0.7)}
	testkit.Must(t, n.Restart())
	p.fires("ConclaveDiskSpaceLow")
	p.fires("ConclaveReplicasDiffer")
	p.fires("ConclaveReplicaDamaged")
	p.fires("ConclaveReplicaRebuilt")
	wantWarnings(t, c, "rebuilt damaged data in the last 24 hours: n3")
	testkit.Must(t, os.RemoveAll(history))

	fillMemory(t, c)
	p.fires("ConclaveMemoryLow")
	p.fires("ConclaveNoMemory")

	exhaustConnections(t, c, n)
	p.fires("ConclaveConnectionsRejected")

	c.Nodes[1].Flags = []string{"--quota-backend-bytes=1048576"}
	testkit.Must(t, c.Nodes[1].Restart())
	p.fires("ConclaveNoSpace", `member="n2"`)
	p.fires("ConclaveNearQuota")
}

// exhaustConnections opens connections until a node rejects one, and then closes them, so that the
// scraper can reconnect. Each makes a request, because the node closes a silent one after a few seconds.
func exhaustConnections(t *testing.T, c *profile.Cluster, n *profile.Node) {
	for range 300 {
		conn := testkit.Value(tls.Dial("tcp", strings.TrimPrefix(n.URL(profile.ClientPort), "https://"), c.TLS()))(t)
		defer conn.Close()
		testkit.Must(t, conn.SetDeadline(time.Now().Add(launch.Patience)))
		testkit.Value(io.WriteString(conn, "GET /version HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"))(t)
		if status := testkit.Value(bufio.NewReader(conn).ReadString('\n'))(t); strings.Contains(status, "503") {
			return
		}
	}
	t.Fatalf("%s has rejected no connection", n.Name)
}

// shortenCertificates replaces the CA's certificate, and that of a node, by ones that expire in a week.
func shortenCertificates(t *testing.T, c *profile.Cluster, n *profile.Node) {
	caFile, _, _ := c.ClientFiles()
	file := func(name string) string { return filepath.Join(filepath.Dir(caFile), name+".pem") }
	ca := testkit.Value(authority.Load(caFile, file("ca-key")))(t)
	for name, signer := range map[string]authority.Pair{"ca": {}, n.Name: ca} {
		pair := testkit.Value(authority.Load(file(name), file(name+"-key")))(t)
		pair.Cert.NotAfter = time.Now().Add(7 * 24 * time.Hour)
		cert, _, err := testkit.Value(signer.Sign(pair.Cert, pair.Key))(t).PEM()
		testkit.Must(t, err)
		testkit.Must(t, os.WriteFile(file("new"), cert, 0o644))
		testkit.Must(t, os.Rename(file("new"), file(name)))
	}
}

// damage adds a record to a data shard of a stopped node.
func damage(t *testing.T, n *profile.Node) {
	options := testkit.Value(filepath.Glob(filepath.Join(n.Dir, "sm", "2-*", "*", "OPTIONS-*")))(t)
	if len(options) == 0 {
		t.Fatalf("%s has no store of shard 2", n.Dir)
	}
	db := testkit.Value(store.Open(filepath.Dir(options[0]), store.Options{}))(t)
	batch := db.NewBatch()
	batch.Set(keys.Name(keys.Prefix(1, keys.Counter), "stray"), []byte{})
	testkit.Must(t, errors.Join(batch.Commit(), db.Close()))
}

// fillMemory grants leases with large labels until the cluster rejects one.
func fillMemory(t *testing.T, c *profile.Cluster) {
	var filler strings.Builder // random, so that the state is large on disk too
	for filler.Len() < 4000 {
		filler.WriteString(rand.Text())
	}
	labels := conclave.WithLabels(map[string]string{"filler": filler.String()[:4000]})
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
