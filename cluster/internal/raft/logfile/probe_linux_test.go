package logfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

// A full disk is no failure of the probe, but any other error is.
func TestProbeOnAFullDisk(t *testing.T) {
	var heard []error
	OnFailure(func(err error) { heard = append(heard, err) })
	t.Cleanup(func() { onFailure.Store(nil) })
	dir := t.TempDir()
	testkit.Must(t, os.Symlink("/dev/full", filepath.Join(dir, probeName)))
	probe := testkit.Value(OpenProbe(dir))(t)
	if probe.Write(); len(heard) != 0 {
		t.Errorf("a full disk is reported: %v", heard)
	}
	probe.Close()
	if probe.Write(); len(heard) != 1 {
		t.Errorf("a failed write is reported as %v", heard)
	}
}
