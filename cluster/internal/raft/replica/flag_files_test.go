package replica

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/lni/dragonboat/v4/config"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
)

func TestTornFlagFiles(t *testing.T) {
	SetEngineLog(zerolog.Nop())
	dir, unchanged := datadir.Dir(t.TempDir()), func(*config.NodeHostConfig) {}
	if err := openBare(dir, unchanged); err != nil {
		t.Fatal(err)
	}
	for _, name := range flagFiles {
		path := filepath.Join(dir.RaftLog(), name)
		whole, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, torn := range [][]byte{nil, whole[:8], whole[:len(whole)-1], make([]byte, len(whole))} {
			if err := os.WriteFile(path, torn, 0o600); err != nil {
				t.Fatal(err)
			}
			if err := openBare(dir, unchanged); err != nil {
				t.Fatalf("with %x in %s: %v", torn, name, err)
			}
			if got, err := os.ReadFile(path); !bytes.Equal(got, whole) {
				t.Fatalf("%s has %x, want %x: %v", name, got, whole, err)
			}
		}
	}
	if openBare(dir, func(c *config.NodeHostConfig) { c.NodeHostID = bareTarget(otherVoter) }) == nil {
		t.Error("another node has opened the log")
	}
}
