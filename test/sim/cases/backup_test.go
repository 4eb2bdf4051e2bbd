//go:build linux && amd64

package cases

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
)

// wantSecondBackupAndRestore checks that these calls, which are not retried, work when the caller repeats them.
func (c *cluster) wantSecondBackupAndRestore(saver, restorer *conclave.Client, saved []byte) {
	backup := func() error { return saver.BackupNamespace(c.ctx, io.Discard, 0, nil) }
	restore := func() error {
		_, err := restorer.RestoreNamespace(c.ctx, bytes.NewReader(saved), 1)
		if err != nil && strings.Contains(err.Error(), "in use") { // the namespace has a key, so a node has served the call
			return nil
		}
		return err
	}
	for _, call := range []func() error{backup, restore} {
		if call() == nil {
			continue
		}
		if err := call(); err != nil {
			c.t.Errorf("the second call failed too: %v", err)
		}
	}
}

func TestBackupLeavesStoppedEndpoint(t *testing.T) {
	simulate(t, rig.Config{Nodes: 3}, func(c *cluster) {
		var urls []string
		for _, n := range c.Nodes() {
			urls = append(urls, n.ClientURL())
		}
		_, err := c.client.Put(c.ctx, "k", "v")
		c.must(err)
		var saved bytes.Buffer
		c.must(c.client.BackupNamespace(c.ctx, &saved, 0, nil))
		saver, err := conclave.Dial(c.ctx, urls)
		c.must(err)
		restorer, err := conclave.Dial(c.ctx, urls, conclave.WithNamespace("copy"))
		c.must(err)
		for _, n := range c.Nodes() { // one of them is the current endpoint
			n.Kill()
			c.elapse(5 * time.Second)
			c.wantSecondBackupAndRestore(saver, restorer, saved.Bytes())
			c.start(n)
			kv, err := c.at(n, conclave.WithNamespace("copy")).Get(c.ctx, "k")
			if c.must(err); kv.String() != "v" {
				t.Errorf("the restored value is %q", kv)
			}
			c.must(c.client.DeleteNamespace(c.ctx, "copy"))
		}
	})
}
