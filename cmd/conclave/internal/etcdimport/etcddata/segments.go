package etcddata

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
)

// segment is a file of a WAL. Its name has its sequence number and the index of its first entry.
type segment struct {
	path            string
	sequence, first uint64
}

// segmentsOf returns the segments among the sorted files of a directory.
func segmentsOf(dir string, files []os.DirEntry) (segments []segment) {
	for _, file := range files {
		s := segment{path: filepath.Join(dir, file.Name())}
		if _, err := fmt.Sscanf(file.Name(), "%016x-%016x.wal", &s.sequence, &s.first); err == nil && strings.HasSuffix(file.Name(), ".wal") {
			segments = append(segments, s)
		}
	}
	return segments
}

// segmentsFrom returns the segments that have the entries after an index.
func segmentsFrom(segments []segment, index uint64) ([]segment, error) {
	for i, s := range slices.Backward(segments) {
		if i+1 < len(segments) && segments[i+1].sequence != s.sequence+1 {
			return nil, fmt.Errorf("the file after %s is missing", filepath.Base(s.path))
		}
		if s.first <= index {
			return segments[i:], nil
		}
	}
	return nil, fmt.Errorf("the file with entry %d is missing", index)
}

// progressBytes is how much of a WAL is read between two reports.
const progressBytes = 1 << 20

// walReader decodes records one at a time. etcd's WAL.ReadAll keeps all entries in memory.
type walReader struct {
	progress       func(bytes int64)
	read, reported int64
}

// each calls visit with the records of some segments. The last record may be incomplete.
func (w *walReader) each(ctx context.Context, segments []segment, visit func(*walpb.Record) error) error {
	var files []fileutil.FileReader
	for _, s := range segments {
		file, err := os.Open(s.path)
		if err != nil {
			return err
		}
		defer func() { _ = file.Close() }() // nothing was written
		files = append(files, fileutil.NewFileReader(file))
	}
	decoder, record := wal.NewDecoder(files...), &walpb.Record{}
	for ctx.Err() == nil {
		switch err := decoder.Decode(record); {
		case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			return nil
		case err != nil:
			return err
		case record.GetType() != wal.CrcType:
			if err := visit(record); err != nil {
				return err
			}
		case decoder.LastCRC() != 0 && record.Validate(decoder.LastCRC()) != nil:
			return wal.ErrCRCMismatch
		default: // a segment continues the checksum of the one before
			decoder.UpdateCRC(record.GetCrc())
		}
		if w.read += int64(len(record.GetData())); w.read-w.reported >= progressBytes {
			w.reported = w.read
			w.progress(w.read)
		}
	}
	return ctx.Err()
}
