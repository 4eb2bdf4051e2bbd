package backup

import (
	"bytes"

	"github.com/conclavehq/conclave/internal/format/snapshot"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// Version is the newest version of the file. It has the layout of version 1, but its reader must check
// the command format before a restore.
const Version = 2

// uncheckedFormat is the newest command format that a file of version 1 has without guardOffset.
const uncheckedFormat = 14

// guardOffset was added to each ShardRecord.format in a stored file of version 1 that has a newer command format.
const guardOffset = 100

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
