package datadir

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// LogFiles returns the files of the Raft log that match a pattern, below the directories for the host and the
// cluster. Unlike filepath.Glob, it reports a directory that cannot be read.
func (d Dir) LogFiles(pattern string) ([]string, error) {
	found, parts := []string{d.RaftLog()}, strings.Split("*/*/"+pattern, "/")
	for i, part := range parts {
		dirs := found
		found = nil
		for _, dir := range dirs {
			entries, err := os.ReadDir(dir)
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
			for _, e := range entries {
				if matches, _ := filepath.Match(part, e.Name()); matches && (i == len(parts)-1 || !e.Type().IsRegular()) {
					found = append(found, filepath.Join(dir, e.Name()))
				}
			}
		}
	}
	return found, nil
}
