package fileutil

import (
	"bufio"
	"io"
	"os"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// NotText describes input with a NUL byte, which is what UTF-16 without a byte order mark looks like.
const NotText = "contains a NUL byte, so it is not text: save it as UTF-8"

// Text removes a byte order mark, and converts UTF-16 with such a mark to UTF-8. Other bytes stay as they
// are. It waits for the first three bytes, so do not use it on a terminal.
func Text(in io.Reader) io.Reader {
	return transform.NewReader(in, unicode.BOMOverride(transform.Nop))
}

// Lines returns a scanner for lines of up to 4 MiB.
func Lines(text io.Reader) *bufio.Scanner {
	lines := bufio.NewScanner(text)
	lines.Buffer(nil, 4<<20)
	return lines
}

// ReadText reads a file through Text.
func ReadText(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(Text(file))
}
