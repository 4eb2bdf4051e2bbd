// Package snapshot encodes a shard's whole state as a stream of checksummed
// blocks.
//
//	magic    "CNCLSNP\n"
//	version  u8 = 1
//	header   block of conclave.storage.v1.SnapshotHeader
//	blocks   of records: key length uvarint, key, value length uvarint, value
//	end      u32 = 0
//	trailer  block of record count u64, xxhash64 of all record blocks u64
//
// A block is its length as u32, its bytes, and their CRC-32C as u32. Integers are
// big-endian. docs/contributing/disk-format.md describes the same format.
package snapshot

import (
	"errors"
	"hash/crc32"
)

// Version is the format version that this program writes.
const Version = 1

// BlockBytes is the size up to which a block is filled. A larger record gets its own
// block.
const BlockBytes = 256 << 10

// maxBlockBytes is the largest length of a block that a reader accepts.
const maxBlockBytes = 256 << 20

const magic = "CNCLSNP\n"

// ErrDamaged means that a snapshot is not as a Writer wrote it.
var ErrDamaged = errors.New("damaged snapshot")

// ErrVersion means that this program does not know a snapshot's format.
var ErrVersion = errors.New("unknown snapshot format")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)
