package backup

import (
	"bytes"
	"errors"
	"io"

	"github.com/conclavehq/conclave/internal/format/snapshot"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Version is the newest version of the file. It has the layout of version 1, but its reader must check
// the command format before a restore.
const Version = 2

// uncheckedFormat is the command format of the last release that restores a backup without checking its format.
const uncheckedFormat = 14

// guardOffset is added to each ShardRecord.format in a file of version 1 that has a newer command format.
// Releases that read only that version can then verify and store the file, but not open its states.
const guardOffset = 100

// version returns the version to write. Until an upgrade is finalized, the previous release must be able to
// restore the cluster's backups.
func (h Header) version() byte {
	if h.Format <= uncheckedFormat {
		return 1
	}
	return Version
}

// ToVersion1 copies a backup for a client that reads only version 1.
func ToVersion1(out io.Writer, in io.Reader) error {
	r, err := NewReader(in)
	if err != nil {
		return err
	}
	left := len(r.header.Shards)
	return write(out, 1, r.header, func(_ uint64, out io.Writer) error {
		_, state, err := r.Next()
		if err != nil {
			return err
		}
		err = transform(out, state, func(records *snapshot.Reader, w *snapshot.Writer) error {
			if r.header.version() == 1 {
				return drain(records, w.Add)
			}
			return drain(records, func(key, value []byte) error { return addShifted(w, key, value, guardOffset) })
		})
		if left--; err != nil || left > 0 {
			return err
		}
		if _, _, err := r.Next(); !errors.Is(err, io.EOF) { // the copy must not end before the original is verified
			return err
		}
		return nil
	})
}

// addShifted adds a record. If it is the ShardRecord, its format changes by offset.
func addShifted(w *snapshot.Writer, key, value []byte, offset int) error {
	if !bytes.Equal(key, shardKey) {
		return w.Add(key, value)
	}
	var shard storagev1.ShardRecord
	if shard.UnmarshalVT(value) != nil {
		return invalidRecord(key)
	}
	shard.Format = uint32(int(shard.Format) + offset)
	return addRecord(w, key, &shard)
}
