package damage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// Forge replaces a text in the first block of a blob file with another of the same length, and corrects the
// checksum, as if memory had failed before the write. The text must not be compressed.
func Forge(dataDir, text, with string) error {
	files, err := Files(dataDir, StateBlob)
	if err != nil {
		return err
	}
	for _, path := range files {
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		at := bytes.Index(content, []byte(text))
		for end := at + len(text); at >= 0 && end+4 <= len(content); end++ {
			if binary.LittleEndian.Uint32(content[end:]) == blockSum(content[:end]) {
				copy(content[at:], with)
				binary.LittleEndian.PutUint32(content[end:], blockSum(content[:end]))
				return fileutil.WriteFile(path, content)
			}
		}
	}
	return fmt.Errorf("damage: no blob file in %s has %q in its first block", dataDir, text)
}

// blockSum is Pebble's checksum: a CRC-32C that is rotated and offset.
func blockSum(block []byte) uint32 {
	sum := crc32.Checksum(block, crc32.MakeTable(crc32.Castagnoli))
	return (sum>>15 | sum<<17) + 0xa282ead8
}
