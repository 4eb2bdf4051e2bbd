package datadir

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// kindPrefix and the name of a file begin its first line.
const kindPrefix = "conclave-"

// Load reads a file that Save wrote, of a version up to known. It returns an error that matches
// [fs.ErrNotExist] if there is none.
func (d Dir) Load(name string, known int, value any) error {
	path, kind := d.File(name), kindPrefix+name
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err != nil {
		return fmt.Errorf("cannot read a file of the data directory: %w", err)
	}
	var version int
	var sum uint32
	head, body, _ := bytes.Cut(data, []byte("\n"))
	if _, err := fmt.Sscanf(string(head), kind+" %d %08x", &version, &sum); err != nil {
		return fmt.Errorf("%s is damaged: its first line is malformed", path)
	}
	if version < 1 || version > known {
		return fmt.Errorf("%s has format %d, but this version supports formats up to %d: it was written by a different version",
			path, version, known)
	}
	if crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli)) != sum {
		return fmt.Errorf("%s is damaged: its checksum is wrong", path)
	}
	if err := json.Unmarshal(body, value); err != nil {
		return fmt.Errorf("%s is damaged: %w", path, err)
	}
	return nil
}

// Save writes a value as JSON below a line with a checksum. A crash leaves either
// the old file or the new one.
func (d Dir) Save(name string, version int, value any) error {
	body, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	return fileutil.WriteFile(d.File(name), seal(kindPrefix+name, version, append(body, '\n')))
}

// seal prepends the first line to the content of a file.
func seal(kind string, version int, body []byte) []byte {
	sum := crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))
	return append(fmt.Appendf(nil, "%s %d %08x\n", kind, version, sum), body...)
}
