package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// AdoptHostname makes a directory usable after its machine was renamed or its disk
// moved to another machine. Dragonboat keeps its files in a directory named after the
// host, records the name next to it, and rejects another one, although nothing depends
// on it. So AdoptHostname renames the directory and removes the record, which Dragonboat
// writes again. The next start repairs a crash in between.
func (d Dir) AdoptHostname() error {
	host, err := os.Hostname()
	if err != nil || host == "" {
		return fmt.Errorf("this machine has no hostname, which the Raft log needs: %v", err)
	}
	raft := d.RaftLog()
	entries, err := os.ReadDir(raft)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot read the data directory: %w", err)
	}
	var folders []string
	for _, e := range entries {
		if e.IsDir() {
			folders = append(folders, e.Name())
		}
	}
	switch {
	case len(folders) == 0 || len(folders) == 1 && folders[0] == host:
		return nil
	case len(folders) > 1:
		return fmt.Errorf("%s holds the Raft logs of several hosts (%s); remove those that are not this node's",
			raft, strings.Join(folders, ", "))
	}
	if err := os.Remove(filepath.Join(raft, "dragonboat.ds")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("cannot adopt the hostname %q: %w", host, err)
	}
	if err := fileutil.Rename(filepath.Join(raft, folders[0]), filepath.Join(raft, host)); err != nil {
		return fmt.Errorf("cannot adopt the hostname %q: %w", host, err)
	}
	return nil
}
