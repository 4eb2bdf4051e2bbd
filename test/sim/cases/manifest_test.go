//go:build linux && amd64

package cases

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/faults/rig"
)

// A busy replica flushes long before its next scrub. Promise S7
func TestFlushFindsDamagedManifest(t *testing.T) {
	for role, choose := range map[string]func(*cluster) *rig.Node{"leader": (*cluster).leader, "follower": (*cluster).follower} {
		t.Run(role, func(t *testing.T) {
			withPrice(t, rig.Config{Nodes: 3, Flags: []string{"--snapshot-count", "100"}}, func(c *cluster) {
				n := choose(c)
				end := c.load(c.at(n))
				c.flip(n, "sm/2-*/db-*/MANIFEST-*")
				c.awaitLog(n, rebuilt)
				c.must(c.Healthy(c.ctx))
				end(500 * time.Millisecond)
			})
		})
	}
}

// Damage to a record that the witness does not cover yet looks like a torn write, so the store opens at an earlier
// entry. The node replays its log from there, or is rebuilt if it has compacted that part. Promise S7
func TestDamageAfterTheWitness(t *testing.T) {
	for name, flags := range map[string][]string{"whole log": nil, "compacted log": frequentSnapshots} {
		t.Run(name, func(t *testing.T) {
			withPrice(t, rig.Config{Nodes: 3, Flags: flags}, func(c *cluster) {
				n := c.follower()
				path := c.files(n, "sm/2-*/db-*/WITNESS")[0]
				witness, err := os.ReadFile(path)
				c.must(err)
				var manifest string
				var offset int
				_, err = fmt.Sscanf(string(witness), "conclave-witness 1 %s %d", &manifest, &offset)
				c.must(err)
				manifest = filepath.Join(filepath.Dir(path), manifest)

				c.fill(250)
				c.elapse(5 * time.Second)
				c.stop(n)
				records, err := os.ReadFile(manifest)
				if c.must(err); len(records) <= offset {
					t.Fatal("the manifest has not grown")
				}
				records[offset] ^= 0xff
				c.must(os.WriteFile(manifest, records, 0o600))
				c.must(os.WriteFile(path, witness, 0o600)) // it does not advance past a damaged record

				c.start(n)
				if flags != nil {
					c.awaitLog(n, "the state ends at entry")
					c.awaitLog(n, rebuilt)
				} else if lines := n.Quarantines(); len(lines) > 0 {
					t.Errorf("the node did not replay its log: %q", lines)
				}
				c.checkHashes()
			})
		})
	}
}
