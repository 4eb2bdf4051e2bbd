package logfile

import (
	"encoding/binary"
	"hash/crc32"
	"math/bits"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/vfs"

	"github.com/conclavehq/conclave/internal/callstack"
)

// Pebble repeats a failed compaction or collection of statistics at once, and logs each failure. So each read of a
// table that Pebble will reject is delayed here, where Pebble does not hold the lock that writes need.

const (
	// retryPause is the delay of a failed read.
	retryPause = time.Second
	// newReader is the function that reads a table's footer, and closes the file if it rejects the table.
	newReader = "/sstable.NewReader"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// readWatchers has a func(table string) for each absolute directory of WatchReads.
var readWatchers sync.Map

// WatchReads calls failed after each failed read of a table below a directory, as by a compaction, until
// stop is called. failed must not block.
func WatchReads(dir string, failed func(table string)) (stop func()) {
	dir = absolute(dir) + string(filepath.Separator)
	readWatchers.Store(dir, failed)
	return func() { readWatchers.Delete(dir) }
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil {
		return abs
	}
	return path
}

// readFailed notifies the watcher of a table, and delays the caller.
func readFailed(table string) {
	for dir, failed := range readWatchers.Range {
		if strings.HasPrefix(absolute(table), dir.(string)) {
			failed.(func(string))(table)
		}
	}
	time.Sleep(retryPause)
}

// Open implements vfs.FS.
func (f fileSystem) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.Open(name, opts...)
	switch {
	case filepath.Ext(name) != ".sst" || !inLog(name):
		return file, err
	case err != nil:
		readFailed(name)
		return nil, err
	}
	return vfs.WithFd(file, tableFile{file, name}), nil
}

// tableFile is a table of the log that is open for reading.
type tableFile struct {
	vfs.File
	path string
}

// ReadAt implements vfs.File. Pebble reads the footer, which has no checksum, or one whole block.
func (f tableFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	if (err != nil || !endsWithChecksum(p)) && !callstack.Has(newReader) {
		readFailed(f.path)
	}
	return n, err
}

// Close implements vfs.File.
func (f tableFile) Close() error {
	if callstack.Has(newReader) {
		readFailed(f.path)
	}
	return f.File.Close()
}

// endsWithChecksum reports whether a block ends with the masked CRC-32C of the rest, as the table format requires.
func endsWithChecksum(block []byte) bool {
	const maskRotation, maskDelta = 17, 0xa282ead8
	end := len(block) - crc32.Size
	return end >= 0 &&
		binary.LittleEndian.Uint32(block[end:]) == bits.RotateLeft32(crc32.Checksum(block[:end], castagnoli), maskRotation)+maskDelta
}
