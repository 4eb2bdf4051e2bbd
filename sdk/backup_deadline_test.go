package conclave

import (
	"context"
	"io"
	"strings"
	"testing"
)

// A failover ends the client's other backups, so the caller's own deadline must not cause one.
func TestBackupDeadlineKeepsEndpoint(t *testing.T) {
	dir := t.TempDir()
	c := dial(t, []string{"unix://" + dir + "/a", "unix://" + dir + "/b", "unix://" + dir + "/c"})
	before := c.endpoints.pick()
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if err := c.BackupNamespace(ctx, io.Discard, 0, nil); err == nil {
		t.Error("a backup succeeded after its deadline")
	}
	if _, err := c.RestoreNamespace(ctx, strings.NewReader("x"), 1); err == nil {
		t.Error("a restore succeeded after its deadline")
	}
	if c.endpoints.pick() != before {
		t.Error("the client failed over")
	}
}
