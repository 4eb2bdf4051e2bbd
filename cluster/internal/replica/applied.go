package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// appliedMark is a file next to a replica's state with the index of the last applied
// log entry and its CRC-32C. It is written after each update but never synced, so it
// survives the process, but may be behind after a power failure. It is never ahead of the
// log, because an entry is durable there before it is applied.
//
// The state itself is only written to disk from time to time, so the mark is what shows
// that the log of a killed process has lost its end.
type appliedMark struct {
	file *os.File
	// found is the index in the file when it was opened.
	found uint64
}

// markSuffix follows the path of the state in that of the file.
const markSuffix = ".applied"

// markBytes is the length of the file: two words, big endian.
const markBytes = 8 + 4

func openMark(path string) (*appliedMark, error) {
	if err := fileutil.MkdirAll(filepath.Dir(path)); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	raw := make([]byte, markBytes)
	if _, err := file.ReadAt(raw, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, file.Close())
	}
	m := &appliedMark{file: file}
	// A mark that a power failure has damaged is ignored.
	if index := binary.BigEndian.Uint64(raw); string(raw) == string(encodeMark(index)) {
		m.found = index
	}
	return m, nil
}

// set writes an index, unless it is at or below found: entries that are replayed after
// a crash do not lower the mark. One goroutine calls it at a time.
func (m *appliedMark) set(index uint64) error {
	if index <= m.found {
		return nil
	}
	if _, err := m.file.WriteAt(encodeMark(index), 0); err != nil {
		return fmt.Errorf("cannot write the index of the last applied entry: %w", err)
	}
	return nil
}

func (m *appliedMark) close() error { return m.file.Close() }

func encodeMark(index uint64) []byte {
	raw := binary.BigEndian.AppendUint64(make([]byte, 0, markBytes), index)
	return binary.BigEndian.AppendUint32(raw, crc32.Checksum(raw, crc32.MakeTable(crc32.Castagnoli)))
}
