package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/conclavehq/conclave/internal/config"
)

// scratch has the directories for snapshots that are being made for etcd's clients. They are
// beside the state, so that the disk's room is known.
type scratch struct{ dir string }

// openScratch removes what a killed process has left.
func openScratch(s *config.Server) (scratch, error) {
	dir, err := s.Dir()
	if err != nil {
		return scratch{}, err
	}
	own := scratch{filepath.Join(dir, "scratch")}
	return own, os.RemoveAll(own.dir)
}

// make makes a directory for a copy of a state of so many bytes, unless the disk would be
// nearly full.
func (s scratch) make(n *Node, bytes int64) (string, error) {
	// The copy is sorted before it is written, so it takes its room twice.
	if space := n.cluster.DiskSpace(); space.Least > 0 && space.Free-space.Least < 2*bytes {
		return "", fmt.Errorf("not enough disk space for the snapshot's temporary file: %d MiB are needed; use `conclave snapshot save`, which needs no space on the node", 2*bytes>>20)
	}
	if err := os.MkdirAll(s.dir, 0o700); err != nil {
		return "", errors.Join(errors.New("cannot create a snapshot"), err)
	}
	return os.MkdirTemp(s.dir, "snapshot-")
}
