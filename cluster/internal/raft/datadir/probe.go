package datadir

import (
	"errors"
	"os"
	"path/filepath"
)

// ProbeLogDisk makes a durable write to the disk of the Raft log. It overwrites one byte, which needs no new space.
func (d Dir) ProbeLogDisk() error {
	f, err := os.OpenFile(filepath.Join(d.RaftLog(), "probe"), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString("\n")
	return errors.Join(err, f.Sync(), f.Close())
}
