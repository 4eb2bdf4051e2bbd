package logfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/cockroachdb/pebble/sstable"
)

// CheckTable checks the blocks of a table, unless it was deleted, and returns its size.
func CheckTable(path string) (size int64, err error) {
	defer func() {
		if r := recover(); r != nil { // the footer has no checksum
			err = fmt.Errorf("%v", r)
		}
		if err != nil {
			err = fmt.Errorf("cannot read %s of the Raft log: %w", path, err)
		}
	}()
	file, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	info, err := file.Stat()
	if err != nil {
		return 0, errors.Join(err, file.Close())
	}
	table, err := sstable.NewReader(file, sstable.ReaderOptions{}) // closes the file after an error
	if err != nil {
		return info.Size(), err
	}
	return info.Size(), errors.Join(table.ValidateBlockChecksums(), table.Close())
}
