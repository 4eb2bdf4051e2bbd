package raftdb

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// Package enginesettings rejects these files. The test is here because its binary links Dragonboat
// without that package.
func TestDragonboatReadsSettingsFiles(t *testing.T) {
	binary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"dragonboat-hard-settings.json", "dragonboat-soft-settings.json"} {
		cmd := exec.CommandContext(t.Context(), binary, "-test.run=^$")
		cmd.Dir = t.TempDir()
		if err := os.WriteFile(filepath.Join(cmd.Dir, name), []byte("malformed"), 0o600); err != nil {
			t.Fatal(err)
		}
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "dragonboat/v4/internal/settings") {
			t.Errorf("Dragonboat does not read %s: %v\n%s", name, err, out)
		}
	}
}
