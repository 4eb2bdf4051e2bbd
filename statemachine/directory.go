package statemachine

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/conclavehq/conclave/internal/fileutil"
)

const (
	currentFile = "CURRENT"
	dbPrefix    = "db-"
)

// directory is a replica's directory: DB directories, and the file CURRENT with the
// name of the one in use. Changing CURRENT replaces the whole state atomically.
type directory struct {
	path string
	// existing reports whether there must be a DB.
	existing bool
}

func (d directory) db(number uint64) string {
	return filepath.Join(d.path, dbPrefix+strconv.FormatUint(number, 10))
}

// current returns the number of the DB in use, 0 if there is none.
func (d directory) current() (uint64, error) {
	raw, err := os.ReadFile(filepath.Join(d.path, currentFile))
	if errors.Is(err, fs.ErrNotExist) && !d.existing {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("the replica has lost its data: %w", err)
	}
	number, err := strconv.ParseUint(strings.TrimPrefix(strings.TrimSpace(string(raw)), dbPrefix), 10, 64)
	if err != nil || number == 0 {
		return 0, fmt.Errorf("%s has %q, which is not a DB directory", filepath.Join(d.path, currentFile), raw)
	}
	if _, err := os.Stat(d.db(number)); err != nil {
		return 0, fmt.Errorf("the replica has lost its data: %w", err)
	}
	return number, nil
}

// point makes CURRENT name a DB, atomically and durably. The DB must be durable before.
func (d directory) point(number uint64) error {
	return fileutil.WriteFile(filepath.Join(d.path, currentFile), fmt.Appendf(nil, "%s%d\n", dbPrefix, number))
}

// clean deletes what a crash left behind: all DBs but the current one, and a CURRENT
// file that was not renamed.
func (d directory) clean(current uint64) error {
	entries, err := os.ReadDir(d.path)
	if err != nil {
		return err
	}
	keep := filepath.Base(d.db(current))
	for _, e := range entries {
		leftover := strings.HasPrefix(e.Name(), dbPrefix) && e.Name() != keep
		if leftover || e.Name() == currentFile+".new" {
			// The last process may have renamed CURRENT without a sync, which a power loss would undo.
			if err := fileutil.SyncDir(d.path); err != nil {
				return err
			}
			if err := os.RemoveAll(filepath.Join(d.path, e.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}

// DeleteLeftovers deletes states that a crash left unfinished. It must be called before
// Open, which also does so, but after the node has written to the disk.
func (m *Machine) DeleteLeftovers() error {
	if _, err := os.Stat(m.dir.path); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	number, err := m.dir.current()
	if err != nil {
		return nil // Open reports it
	}
	return m.dir.clean(number)
}
