package process

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/test/rig/launch"
)

func TestBackupsLeaveTheReserveFree(t *testing.T) {
	const least, backupBytes = 200 << 20, 8 << 20
	disk := smallDisk(t, roomyBytes)
	n := onSmallDisk(t, disk, setting{"min-free-space", "200MiB"})
	client := dial(t, n.ClientURL)
	putLarge(t, client, "k", backupBytes>>16)
	dir := filepath.Join(disk, "backups")
	testkit.Must(t, os.Mkdir(dir, 0o700))
	files := func() []string { return testkit.Value(filepath.Glob(dir + "/*"))(t) }
	reserveWith := func(spare int64) {
		t.Helper()
		ids, _ := fileutil.DiskIDs(dir)
		reserve := testkit.Value(client.ClusterView(t.Context()))(t).DiskReserves[ids[0]]
		if reserve < least {
			t.Fatalf("the node reports a reserve of %d bytes, below --min-free-space", reserve)
		}
		leave(t, disk, reserve+spare)
	}
	// A node that gets low on space compacts its log, within two seconds.
	settle := func() {
		t.Helper()
		for range 3 {
			reserveWith(backupBytes / 2)
			awaitRest(t, disk)
		}
		reserveWith(backupBytes / 2)
	}
	keep := []string{"snapshot", "save", "--all", "--keep", "24", dir}
	for range 3 {
		n.on(t, keep...).ok(t)
	}

	before := files()
	settle()
	pruned := n.on(t, keep...)
	pruned.ok(t)
	if after := files(); !strings.Contains(pruned.stderr, "deleted "+before[0]) || slices.Contains(after, before[0]) || !slices.Contains(after, before[2]) {
		t.Fatalf("of %q, %q are left, and the save said %q", before, after, pruned.stderr)
	}

	// Deleting old backups cannot make up for another program's files.
	before = files()
	reserveWith(-4 * backupBytes)
	n.on(t, keep...).refused(t, "does not fit")

	settle()
	file, recipient := filepath.Join(dir, "one"), testkit.Value(age.GenerateHybridIdentity())(t).Recipient().String()
	for _, flags := range [][]string{nil, {"--all"}, {"--format=keys"}, {"--format=etcd"}, {"--all", "--encrypt-to", recipient}} {
		reserveWith(backupBytes / 2) // a save can make the node free some space
		n.on(t, append([]string{"snapshot", "save", file}, flags...)...).refused(t, "does not fit")
	}
	reserveWith(backupBytes / 2)
	redirected := exec.CommandContext(testkit.Within(t, patience), "sh", "-c", `"$0" --endpoints "$1" snapshot save --all - >"$2"`,
		launch.Conclave.Path(t), n.ClientURL, file)
	redirected.Env = launch.Environment()
	testkit.Value(finish(t.Context(), redirected))(t).refused(t, "does not fit")
	testkit.Must(t, os.Remove(file))
	if after := files(); !slices.Equal(after, before) {
		t.Fatalf("failed saves have changed %q to %q", before, after)
	}

	// A backup that has outgrown the disk does not replace the last good one.
	resize(t, disk, roomyBytes)
	putLarge(t, client, "more", 8*backupBytes>>16)
	settle()
	if failed := n.on(t, keep...); failed.code == 0 || !slices.Equal(files(), before[len(before)-1:]) {
		t.Fatalf("of %q, %q are left, and the save said %q", before, files(), failed.stderr)
	}
	n.on(t, "snapshot", "status", files()[0]).ok(t)
	testkit.Eventually(t, patience, func(ctx context.Context) error { return second(client.Put(ctx, "still", "writable")) })

	// No node uses this disk, which is far smaller than the reserve.
	n.on(t, "snapshot", "save", "--all", "--keep", "1", smallDisk(t, 12*backupBytes)).ok(t)
}
