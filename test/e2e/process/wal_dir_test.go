package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// With --wal-dir the Raft log is on another disk, and the data directory knows where. A node
// does not begin a new log when that disk is missing or another one is named, and goes on when
// the log was moved to where the flag says.
//
// Promise S2.
func TestWALDir(t *testing.T) {
	t.Parallel()
	one := prepareCluster(t, 1)
	n := one.nodes[0]
	disk, other := t.TempDir(), t.TempDir()
	goesOn := func() {
		t.Helper()
		n.start()
		n.waitReady()
		if got := n.on(t, "get", "k", "--print-value-only").ok(t); strings.TrimSpace(got) != "v" {
			t.Errorf("the key is %q", got)
		}
		n.stop()
	}

	n.set("wal-dir", disk)
	n.start()
	n.waitReady()
	n.on(t, "put", "k", "v").ok(t)
	n.Kill()
	if used(t, disk) < 1<<20 || used(t, filepath.Join(n.Dir, "raft")) != 0 {
		t.Errorf("the log takes %d bytes in --wal-dir and %d in the data directory", used(t, disk), used(t, filepath.Join(n.Dir, "raft")))
	}
	goesOn()

	n.set("wal-dir", other)
	n.cannotStart(t, "start it with --wal-dir "+disk)
	logs, err := filepath.Glob(filepath.Join(disk, "raft-*"))
	if err != nil || len(logs) != 1 {
		t.Fatalf("%v, %v", logs, err)
	}
	moved := filepath.Join(other, filepath.Base(logs[0]))
	if err := os.CopyFS(moved, os.DirFS(logs[0])); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(logs[0]); err != nil {
		t.Fatal(err)
	}
	goesOn()

	n.set("wal-dir", "") // the directory knows
	goesOn()
	if err := os.Rename(moved, moved+".away"); err != nil {
		t.Fatal(err)
	}
	n.cannotStart(t, "mount its disk")
	n.set("wal-dir", other)
	n.cannotStart(t, "mount its disk")
	if err := os.Rename(moved+".away", moved); err != nil {
		t.Fatal(err)
	}
	goesOn()
}

// A node that had its log in the data directory keeps it there, and says how to move it.
func TestWALDirLater(t *testing.T) {
	t.Parallel()
	one := startCluster(t, 1)
	n := one.nodes[0]
	n.on(t, "put", "k", "v").ok(t)
	n.stop()
	disk := t.TempDir()
	n.set("wal-dir", disk)
	n.start()
	n.waitReady()
	n.stop()
	_, told, _ := strings.Cut(n.Output(), "run `mv ")
	told, _, _ = strings.Cut(told, "`")
	from, to, found := strings.Cut(told, " ")
	if !found || !strings.HasPrefix(to, disk) {
		t.Fatalf("the log does not say how to move it:\n%s", n.Tail())
	}
	if err := os.Rename(from, to); err != nil {
		t.Fatal(err)
	}
	n.start()
	n.waitReady()
	if got := n.on(t, "get", "k", "--print-value-only").ok(t); strings.TrimSpace(got) != "v" {
		t.Errorf("the key is %q", got)
	}
	if used(t, disk) < 1<<20 {
		t.Error("the log is not in --wal-dir")
	}
}
