package released

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// This binary opens the data directory that a crashed node of each release left behind.
//
// Promise U1
func TestDataDirectoryOpens(t *testing.T) {
	testtier.Full(t)
	eachRelease(t, func(t *testing.T, release string) {
		old, now := launch.Release(t, release), launch.Conclave.Path(t)
		c := startCluster(t, 1, old)
		c.populate(old)
		before := c.record(old, looks)
		c.nodes[0].Kill()
		c.start(0, now)
		c.unchanged(before, c.record(now, looks))
	})
}

// This binary restores each kind of backup that a release can save.
//
// Promise U1
func TestBackupsRestore(t *testing.T) {
	testtier.Full(t)
	eachRelease(t, func(t *testing.T, release string) {
		old, now := launch.Release(t, release), launch.Conclave.Path(t)
		source, target := startCluster(t, 1, old), startCluster(t, 1, now)
		source.populate(old)
		save := func(flags ...string) string {
			file := filepath.Join(t.TempDir(), "backup")
			source.must(old, append([]string{"snapshot", "save", file}, flags...)...)
			return file
		}
		restore := func(file, namespace string, commands [][]string, flags ...string) {
			target.must(now, "namespace", "create", namespace)
			target.must(now, append([]string{"snapshot", "restore", file, "-n", namespace}, flags...)...)
			target.unchanged(source.record(old, commands), target.record(now, commands, "-n", namespace))
		}
		if release == firstRelease {
			restore(save(), "keys", keyLooks)
			return
		}
		restore(save("--format", "keys", "-n", "default"), "keys", keyLooks)
		restore(save("-n", "default"), "complete", namespaceLooks)
		restore(save("--all"), "extracted", namespaceLooks, "--from-namespace", "default")

		if release == launch.LastRelease() { // this binary's CLI works with its server
			file := filepath.Join(t.TempDir(), "backup")
			if out := source.must(now, "snapshot", "save", "--all", file); strings.Contains(out, "warning") {
				t.Errorf("the save prints %q", out)
			}
			source.must(now, "snapshot", "restore", file, "--from-namespace", "default", "-n", "extracted")
			source.unchanged(source.record(old, keyLooks), source.record(old, keyLooks, "-n", "extracted"))
		}

		source.must(old, "role", "add", "auditor")
		restored := newCluster(t, 1)
		restored.must(now, slices.Concat([]string{"snapshot", "restore", save("--all")}, restored.nodes[0].Identity())...)
		restored.start(0, now)
		restored.unchanged(source.record(old, clusterLooks), restored.record(now, clusterLooks))
		if roles := restored.must(now, "role", "list"); !strings.Contains(roles, "auditor") {
			t.Errorf("the restored cluster has the roles %q", roles)
		}
	})
}
