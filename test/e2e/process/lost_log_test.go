package process

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// An intact state is saved without its log, and becomes a new cluster only with the operator's consent.
func TestStateSurvivesItsLog(t *testing.T) {
	t.Parallel()
	const tables = "/raft/*/*/logdb-*/*.sst"
	for name, spoil := range map[string]func(t *testing.T, dir string){
		"deleted": func(t *testing.T, dir string) {
			if err := os.RemoveAll(dir + "/raft"); err != nil {
				t.Fatal(err)
			}
		},
		"missing table": func(t *testing.T, dir string) { damage(t, dir+tables, func([]byte) []byte { return nil }) },
		"bad block": func(t *testing.T, dir string) {
			damage(t, dir+tables, func(table []byte) []byte {
				table[len(table)/2] ^= 0xFF
				return table
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, 1)
			n := c.nodes[0]
			for i := range uint64(5) {
				testkit.Value(c.client.Put(testkit.Within(t, patience), fmt.Sprint("cold/", i), incompressible(i)))(t)
			}
			n.stop()
			n.start() // moves the entries into a table
			n.waitReady()
			n.on(t, "put", "k", "last").ok(t)
			n.stop()
			spoil(t, n.Dir)
			n.cannotStart(t, "conclave snapshot save --data-dir")

			file, restored := filepath.Join(t.TempDir(), "backup"), prepareCluster(t, 1).nodes[0]
			saved := run(t, "snapshot", "save", "--all", file, "--data-dir", n.Dir)
			if saved.ok(t); !strings.Contains(saved.stderr, "without its log") {
				t.Errorf("the warnings are %q", saved.stderr)
			}
			run(t, "snapshot", "restore", file, "--data-dir", restored.Dir, "--name", restored.Name, "--initial-cluster", restored.InitialCluster).ok(t)

			n.by = byVariables // a switch takes no value of its own
			n.set("force-new-cluster", "true")
			n.cannotStart(t, "--accept-data-loss")
			n.set("accept-data-loss", "true")
			for _, recovered := range []*node{restored, n} {
				recovered.start()
				recovered.waitReady()
				if got := recovered.on(t, "get", "k").ok(t); !strings.Contains(got, "last") {
					t.Errorf("%s has %q", recovered.Dir, got)
				}
			}
		})
	}
}
