package seed

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"testing"

	"github.com/lni/dragonboat/v4"
)

var rewrite = flag.Bool("rewrite", false, "write blank.gbsnap again")

// The engine still writes snapshots without content as we have one. The header has the time
// at which it was written, so the comparison begins after it.
func TestBlankIsWhatTheEngineWrites(t *testing.T) {
	n := newNode(t, "only", 1)
	n.start(map[uint64]string{1: n.id}, false)
	n.add("a", 1)
	index, err := n.host.SyncRequestSnapshot(within(t), shard, dragonboat.SnapshotOption{})
	if err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob(filepath.Join(n.config.NodeHostDir, "*", "*", "snapshot-part-*", "*", "snapshot-*", "*.gbsnap"))
	if err != nil || len(files) != 1 {
		t.Fatalf("snapshot %d is not one file: %v, %v", index, files, err)
	}
	content, err := os.ReadFile(files[0])
	if err != nil {
		t.Fatal(err)
	}
	if *rewrite {
		if err := os.WriteFile("blank.gbsnap", content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const header = 1024
	if len(content) != len(blank) || !bytes.Equal(content[header:], blank[header:]) {
		t.Errorf("the engine writes %d bytes, %x; we have %d bytes, %x", len(content), content[header:], len(blank), blank[header:])
	}
}
