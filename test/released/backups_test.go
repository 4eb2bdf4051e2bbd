package released

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// lastUnstatedRelease is the last release whose backups do not state their command format.
const lastUnstatedRelease = "0a7823b5"

// save writes a backup with a CLI binary, and returns its path.
func (c *cluster) save(cli string, flags ...string) string {
	c.Helper()
	file := filepath.Join(c.TempDir(), "backup")
	c.must(cli, append([]string{"snapshot", "save", file}, flags...)...)
	return file
}

// pausedBackup returns the backup of a namespace with a paused queue, from a new cluster of a binary.
func pausedBackup(t *testing.T, binary string) string {
	c := startCluster(t, 1, binary)
	defer c.nodes[0].Kill()
	c.must(binary, "queue", "put", "mail", "hello")
	c.must(binary, "queue", "pause", "mail", "--for", "1h")
	return c.save(binary)
}

// restoreDuringUpgrade checks that a cluster with an older active format rejects a later backup, and restores its own.
func restoreDuringUpgrade(t *testing.T, c *profile.Cluster, later, namespace string) {
	t.Helper()
	data, err := os.ReadFile(later)
	if err != nil {
		t.Fatal(err)
	}
	target, err := c.Dial(t.Context(), profile.ClientPort, profile.Root(), conclave.WithNamespace(namespace))
	if err != nil {
		t.Fatal(err)
	}
	defer target.Close()
	if _, err := target.RestoreNamespace(t.Context(), bytes.NewReader(data), 1); !errors.Is(err, conclave.ErrNotUpgraded) {
		t.Fatalf("the restore of a later backup: %v", err)
	}
	var own bytes.Buffer
	if err := c.Root.BackupNamespace(t.Context(), &own, 0, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := target.RestoreNamespace(t.Context(), &own, 1); err != nil {
		t.Fatalf("the restore of the cluster's own backup: %v", err)
	}
}

// A backup that does not state its format is restored before an upgrade is finalized.
//
// Promises U1, U2.
func TestUnstatedBackupDuringUpgrade(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	now, paused := launch.Conclave.Path(t), pausedBackup(t, launch.Release(t, lastUnstatedRelease))
	c := startCluster(t, 1, launch.Release(t, launch.LastRelease()))
	c.restartAll(now)
	c.must(now, "snapshot", "restore", paused, "-n", "paused")
	c.wantOutput(c.must(now, "queue", "peek", "mail", "-n", "paused"), "hello")
	c.wantOutput(c.upgradeStatus(), "a rollback is possible")
}

// The last release restores the backups of an upgraded cluster until that is finalized. Afterwards its CLI still saves
// them, but only the new version restores them.
//
// Promises S4, U1, U2.
func TestLaterBackupInARelease(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now := launch.Release(t, launch.LastRelease()), launch.Conclave.Path(t)
	c, released := startCluster(t, 1, old), startCluster(t, 1, old)
	restore := func(file string) []string {
		return slices.Concat([]string{"snapshot", "restore", file}, newCluster(t, 1).nodes[0].Identity())
	}
	c.nodes[0].Kill()
	c.start(0, now)
	c.must(now, "put", "k", "v")
	c.must(old, restore(c.save(now, "--all"))...)

	c.must(now, "upgrade", "finalize")
	for name, cli := range map[string]string{"old": old, "new": now} {
		for _, args := range [][]string{restore(c.save(cli, "--all")), {"snapshot", "restore", c.save(cli, "-n", "default"), "-n", name}} {
			if out, err := released.command(old, args...).CombinedOutput(); err == nil {
				t.Errorf("the release restored a file of the %s CLI: %s", name, out)
			}
			c.must(now, args...)
		}
		c.wantOutput(c.must(now, "get", "k", "-n", name), "v")
	}
	released.must(old, "put", "k", "v")
}

// A node that was rolled back before it had recorded the finalization gets no state to rebuild from.
//
// Promise S4.
func TestRebuildByAnOlderRelease(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	old, now := launch.Release(t, launch.LastRelease()), launch.Conclave.Path(t)
	c := startCluster(t, 3, old)
	c.restartAll(now)
	identity := filepath.Join(c.nodes[0].Dir, "identity")
	before := testkit.Value(os.ReadFile(identity))(t)
	c.must(now, "upgrade", "finalize")
	c.nodes[0].Kill()
	testkit.Must(t, os.WriteFile(identity, before, 0o600))
	if err := os.RemoveAll(filepath.Join(c.nodes[0].Dir, "sm", "1-1")); err != nil {
		t.Fatal(err)
	}
	c.spawn(0, old)
	testkit.Until(c, launch.Patience, "the copy to be rejected", func() bool { return strings.Contains(c.nodes[0].Output(), "upgrade that node") })
	c.nodes[0].Kill()
	c.start(0, now)
}
