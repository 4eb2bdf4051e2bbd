//go:build linux && amd64

package cases

import (
	"bytes"
	"errors"
	"syscall"
	"testing"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/disk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// A disk can fill up before the node has measured that.
func TestRestoreOnAFullDisk(t *testing.T) {
	simulate(t, rig.Config{Nodes: 1}, func(c *cluster) {
		var saved bytes.Buffer
		c.must(c.client.BackupNamespace(c.ctx, &saved, 0, nil))
		n := c.Nodes()[0]
		full, err := n.Disk().Inject(n.PID(), disk.Injection{Calls: []string{"mkdirat"}, Errno: syscall.ENOSPC})
		c.must(err)
		if _, err := c.at(n, conclave.WithNamespace("copy")).RestoreNamespace(c.ctx, &saved, 1); !errors.Is(err, conclave.ErrNoSpace) {
			t.Errorf("got %v, want NO_SPACE", err)
		}
		c.must(full.Stop())
	})
}
