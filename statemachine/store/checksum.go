package store

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Before Pebble reports a wrong checksum, it searches for a single flipped bit. That takes 20 seconds for a
// block of 1 MB, during which apply would stall. So large blocks are checked before Pebble gets them.

// checkedBytes is the size from which a read is checked. Each is one block, which ends with its checksum; footers are shorter.
const checkedBytes = 4 << 10

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// checkedFile is a table or a blob file.
type checkedFile struct {
	vfs.File
	path string
	// log gets a wrong checksum as damage, unless it is nil.
	log *logger
}

// ReadAt implements io.ReaderAt.
func (f checkedFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	if err != nil || n < checkedBytes {
		return n, err
	}
	sum := crc32.Checksum(p[:n-4], castagnoli)
	if (sum>>15|sum<<17)+0xa282ead8 == binary.LittleEndian.Uint32(p[n-4:]) { // the format stores it rotated and offset
		return n, nil
	}
	err = fmt.Errorf("the block at offset %d has a wrong checksum", offset)
	if f.log == nil {
		return 0, err
	}
	f.log.damage("damaged data: %s: %v", f.path, err)
	return 0, ErrDamaged
}
