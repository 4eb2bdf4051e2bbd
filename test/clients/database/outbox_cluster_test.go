package database

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// An outbox belongs to the cluster of its first relay, and to what is restored from that cluster, until a rebind.
func TestOutboxBelongsToOneCluster(t *testing.T) {
	testtier.Full(t)
	eachPostbox(t, func(p *postbox) {
		start := func() *profile.Cluster {
			return profile.ForTest(p, profile.Config{Binary: conclaveBinary(p), Open: true, Size: 1})
		}
		const rejection = "check the endpoints"
		first, other, restored := start(), start(), start()
		backup := filepath.Join(p.TempDir(), "backup")

		p.cluster = first
		p.says(0, "relayed 0 rows", relayOnce...)
		p.says(0, "", "snapshot", "save", "--namespace=default", backup)
		p.add("a")
		p.cluster = other
		_, remedy, _ := strings.Cut(p.says(1, rejection, relayOnce...), "run: conclave ")
		p.awaitRows(1)

		p.cluster = restored
		p.says(0, "", "snapshot", "restore", "--namespace=default", backup)
		p.says(0, "relayed 1 row", relayOnce...)
		p.want("a")

		p.add("b")
		p.cluster = other
		p.says(0, "relayed 1 row", strings.Fields(remedy)...)
		p.says(0, "relayed 0 rows", relayOnce...)
		p.want("b")
		p.cluster = first
		p.says(1, rejection, relayOnce...)

		// The last release's relay can use that table, and a table that it has bound gets a witness.
		released := func() {
			cmd := p.conclave(relayOnce...)
			cmd.Path = launch.Release(p, launch.LastRelease())
			testkit.Must(p, run(cmd))
		}
		p.add("c")
		p.cluster = other
		released()
		p.want("b", "c")
		p.db.exec(p, "DELETE FROM conclave_outbox_relay")
		released()
		p.says(0, "relayed 0 rows", relayOnce...)
		p.cluster = first
		p.says(1, rejection, relayOnce...)
	})
}
