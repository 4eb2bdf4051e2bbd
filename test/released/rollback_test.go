package released

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/version"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/statemachine/entry"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// A cluster in the production profile is upgraded on all nodes and rolled back, under load. It loses
// no write and no lock, also where an old node receives the snapshot of a new one.
//
// Promises U1, U2.
func TestRollback(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now := launch.Release(t, launch.LastRelease()), launch.Conclave.Path(t)
	later := pausedBackup(t, now)
	c := profile.ForTest(t, profile.Config{Binary: old, Flags: []string{"--snapshot-count=50", "--snapshot-catchup-entries=10"}})
	ctx, app := t.Context(), c.Client(t, profile.ClientPort, profile.Lock, profile.ReadMutexes, profile.ReadKeys, profile.WriteKeys)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	session, err := app.NewSession(ctx, conclave.WithTTL(30*time.Second))
	check(err)
	hold, err := session.Mutex("held").Lock(ctx)
	check(err)

	load, stop := context.WithCancel(ctx)
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	keys := 0
	writer.Go(func() {
		large := strings.Repeat("v", 2000) // stored in blob files
		for ; load.Err() == nil; keys++ {
			if _, err := app.Txn().If(hold.Guard()).Then(conclave.OpPut(fmt.Sprintf("load/%06d", keys), large)).Commit(ctx); err != nil {
				t.Errorf("write %d: %v", keys, err)
				return
			}
		}
	})
	equalHashes := func(stage string) {
		t.Helper()
		if err := c.EqualHashes(ctx); err != nil {
			t.Fatalf("%s: %v", stage, err)
		}
	}
	useCommands := func() {
		t.Helper()
		_, err := c.Root.CreateNamespace(ctx, "blue")
		check(errors.Join(err, c.Root.DeleteNamespace(ctx, "blue")))
		workOffJobs(t, c.Root)
	}

	for _, n := range c.Nodes {
		n.Binary = now
		check(n.Restart())
		restoreDuringUpgrade(t, c, later, "restored-"+n.Name)
		useCommands()
		equalHashes(n.Name + " is upgraded")
	}
	if state, err := c.Root.Upgrade(ctx); err != nil || state.Finalized || state.ActiveFormat != entry.MinFormat || state.FinalizeIn == nil || *state.FinalizeIn < 23*time.Hour {
		t.Fatalf("after the upgrade of all nodes: %+v, %v", state, err)
	}
	queue := c.Root.Queue("newer")
	_, protected := c.Root.ProtectNamespace(ctx, "default", true)
	_, laned := queue.Enqueue(ctx, nil, conclave.WithLane("a"))
	_, limited := queue.Enqueue(ctx, nil, conclave.WithJobTimeout(time.Minute))
	_, _, kicked := queue.KickClaimedJobs(ctx, []conclave.JobID{1})
	if err := errors.Join(protected, laned, limited, kicked, queue.Set(ctx, conclave.MaxRunning(1)), queue.Pause(ctx, "", 0), releaseInTransaction(t, c.Root)); err != nil {
		t.Fatalf("the release's features before the upgrade is finalized: %v", err)
	}
	releaseWithoutPermission(t, c)
	present := holdWithPresence(t, app)
	if _, err := app.FinalizeUpgrade(ctx); !errors.Is(err, conclave.ErrPermissionDenied) {
		t.Fatalf("an application finalizes the upgrade: %v", err)
	}
	for i, n := range c.Nodes {
		if i == 0 {
			check(n.Stop())
			for range 200 {
				_, err := app.Put(ctx, "filler", "")
				check(err)
			}
		} else {
			n.Kill() // so the old binary replays entries that the new one has written
		}
		n.Binary = old
		check(n.Restart())
		useCommands()
		equalHashes(n.Name + " is rolled back")
	}

	stop()
	writer.Wait()
	found := 0
	for _, err := range app.All(ctx, "load/", conclave.WithPrefix(), conclave.KeysOnly()) {
		check(err)
		found++
	}
	if found != keys || keys < 20 || !hold.Held() {
		t.Errorf("%d of %d keys exist, and the lock is held: %t", found, keys, hold.Held())
	}
	check(errors.Join(hold.Unlock(ctx), present.Unlock(ctx), holdWithPresence(t, app).Unlock(ctx)))
}

// holdWithPresence takes a lock with release_on_disconnect.
func holdWithPresence(t *testing.T, app *conclave.Client) *conclave.Hold {
	t.Helper()
	grace := time.Second
	s, err := app.NewSession(t.Context(), conclave.WithTTL(30*time.Second), conclave.WithReleaseOnDisconnect(grace))
	if err != nil {
		t.Fatal(err)
	}
	if lease, err := app.GetLease(t.Context(), s.ID()); err != nil || lease.ReleaseOnDisconnect != grace {
		t.Fatalf("before the upgrade is finalized, the session is %+v, %v", lease, err)
	}
	hold, err := s.Mutex("present").Lock(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return hold
}

// releaseWithoutPermission checks that a user whose role was revoked can release its lock.
func releaseWithoutPermission(t *testing.T, c *profile.Cluster) {
	t.Helper()
	ctx := t.Context()
	user, err := c.User(ctx, profile.Campaign, profile.Lock)
	if err != nil {
		t.Fatal(err)
	}
	err = c.Client(t, profile.ClientPort, profile.Campaign, profile.Lock).WithSession(ctx, func(ctx context.Context, s *conclave.Session) error {
		hold, err := s.Mutex("revoked").Lock(ctx)
		if err != nil {
			return err
		}
		return errors.Join(c.Root.RevokeRole(ctx, user.Name, user.Name), hold.Unlock(ctx))
	})
	if err != nil {
		t.Fatal(err)
	}
}

// upgradeStatus returns the output of `conclave upgrade status`.
func (c *cluster) upgradeStatus() string {
	c.Helper()
	return c.must(launch.Conclave.Path(c.T), "upgrade", "status")
}

// reject runs a CLI command that must fail with a text.
func (c *cluster) reject(want string, args ...string) {
	c.Helper()
	if out, err := c.command(launch.Conclave.Path(c.T), args...).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
		c.Fatalf("%v: %v, want %q\n%s", args, err, want, out)
	}
}

func (c *cluster) wantOutput(out string, wants ...string) {
	c.Helper()
	for _, want := range wants {
		if !strings.Contains(out, want) {
			c.Fatalf("%q is missing in:\n%s", want, out)
		}
	}
}

// An upgrade is finalized only while all nodes run the new version, and then stays so.
//
// Promises U2, S4.
func TestFinalize(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now := launch.Release(t, launch.LastRelease()), launch.Conclave.Path(t)
	c := startCluster(t, 3, old)
	c.must(now, "namespace", "create", "billing")
	c.wantOutput(c.must(now, "status"), "version "+launch.LastVersion, "namespaces billing, default: ")
	for node := range 2 {
		c.nodes[node].Kill()
		c.start(node, now)
	}
	c.wantOutput(c.upgradeStatus(), "a rollback is possible", "n1: version "+version.Version,
		fmt.Sprintf("n3: version %s, supports format %d", launch.LastVersion, entry.MinFormat))
	c.reject(`node "n3" runs an older version`, "upgrade", "finalize")
	c.nodes[2].Kill()
	c.reject(`node "n3" is unreachable`, "upgrade", "finalize")
	c.start(2, now)
	testkit.Until(c, launch.Patience, "all nodes to be ready", func() bool {
		return strings.Contains(c.upgradeStatus(), fmt.Sprintf("format %d becomes active in 2", entry.Format))
	})
	c.wantOutput(c.must(now, "status"), fmt.Sprintf("not finalized, format %d is active; a rollback is possible", entry.MinFormat), "conclave upgrade finalize")

	for range 2 {
		c.wantOutput(c.must(now, "upgrade", "finalize"), fmt.Sprintf("finalized, format %d is active; a rollback is not possible", entry.Format))
	}
	c.must(now, "put", "k", "v")
	testkit.Until(c, launch.Patience, "n1 to record the finalization", func() bool {
		return strings.Contains(string(testkit.Value(os.ReadFile(filepath.Join(c.nodes[0].Dir, "identity")))(t)), `"final_format"`)
	})
	c.nodes[0].Kill()
	c.spawn(0, old)
	if code, err := c.nodes[0].Wait(); err != nil || code == 0 {
		t.Fatalf("an old node exited with %d, %v", code, err)
	}
	c.wantOutput(c.nodes[0].Output(), "identity has format 5")
	c.start(0, now)
	c.restartAll(now)
	c.wantOutput(c.upgradeStatus(), "a rollback is not possible")
	c.client(0).compareHashes("after the finalization")
}

// The delay survives restarts and begins again after a rollback. Any node can disable it.
//
// Promise U2.
func TestFinalizeAfter(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now := launch.Release(t, launch.LastRelease()), launch.Conclave.Path(t)
	c := startCluster(t, 3, old)
	restart := func(node int, binary string, flags ...string) {
		c.nodes[node].Kill()
		c.spawn(node, binary, flags...)
		c.ready(node)
	}
	left := func() (d time.Duration) {
		testkit.Until(c, launch.Patience, "a time for the finalization", func() bool {
			text, _ := fields(c.must(now, "upgrade", "status", "-w", "json"))["0.finalize_in"].(string)
			d, _ = time.ParseDuration(text)
			return d > 0
		})
		return d
	}
	restart(0, now, "--finalize-after=1ms")
	restart(1, now, "--finalize-after=1ms")
	restart(2, now, "--finalize-after=0")
	testkit.Until(c, launch.Patience, "all nodes to be ready", func() bool {
		return strings.Contains(c.upgradeStatus(), fmt.Sprintf("format %d becomes active with", entry.Format))
	})

	restart(2, now, "--finalize-after=10m")
	testkit.Until(c, launch.Patience, "the delay to run", func() bool { return left() <= 10*time.Minute-5*time.Second })
	restart(2, now, "--finalize-after=10m")
	if d := left(); d > 10*time.Minute-5*time.Second {
		t.Errorf("%v are left after a restart", d)
	}
	restart(2, old)
	began := time.Now()
	restart(2, now, "--finalize-after=10m")
	if d := left(); d < 10*time.Minute-time.Since(began)-time.Second {
		t.Errorf("%v are left after a rollback and another upgrade", d)
	}

	restart(2, now, "--finalize-after=1s")
	testkit.Until(c, launch.Patience, "the finalization", func() bool { return strings.Contains(c.upgradeStatus(), "a rollback is not possible") })
}

// A single node does not mistake the unflushed state of a crashed old version for a new cluster, and
// neither a joining node nor --force-new-cluster finalizes an upgrade.
//
// Promise U2.
func TestNothingElseFinalizes(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now := launch.Release(t, launch.LastRelease()), launch.Conclave.Path(t)
	c := newCluster(t, 2)
	c.nodes[0].InitialCluster = "n1=" + c.nodes[0].PeerURL
	c.start(0, old)
	c.nodes[0].Kill()
	c.start(0, now)
	c.wantOutput(c.upgradeStatus(), "a rollback is possible")

	c.must(now, "member", "add", "n2", "--peer-urls", c.nodes[1].PeerURL)
	c.spawn(1, now, "--initial-cluster-state=existing")
	c.ready(1)
	testkit.Until(c, launch.Patience, "n2 to vote", func() bool { return !strings.Contains(c.must(now, "member", "list"), "joining") })
	c.must(now, "put", "k", "v")
	for _, node := range c.nodes {
		node.Kill()
	}
	c.spawn(1, now, "--force-new-cluster")
	c.ready(1)
	c.wantOutput(c.upgradeStatus(), "a rollback is possible")
	c.nodes[1].Kill()
	c.start(1, old)
	c.wantOutput(c.must(old, "get", "k"), "v")
}
