//go:build unix

package datadir

import (
	"os"
	"strings"
	"testing"
)

func TestCheckOwner(t *testing.T) {
	dir := Dir(t.TempDir())
	if err := os.WriteFile(dir.File(identityFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := dir.CheckOwner(); err != nil {
		t.Error(err)
	}
	if err := os.Chown(dir.File(identityFile), 54321, -1); err != nil {
		t.Skip("needs root:", err)
	}
	if err := dir.CheckOwner(); err == nil || !strings.Contains(err.Error(), "sudo -u '#54321'") {
		t.Errorf("the files of another user: %v", err)
	}
}
