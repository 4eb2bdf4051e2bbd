package fileutil

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"unicode"
	"unicode/utf16"
)

// Text returns text as UTF-8 without a byte order mark, however an editor or
// a shell saved it. It waits for the first byte only, because people also type.
func Text(in io.Reader) io.Reader {
	text := bufio.NewReader(in)
	first, _ := text.Peek(1) // errors come again when the text is read
	if len(first) == 0 {
		return text
	}
	if first[0] == 0xef {
		if mark, _ := text.Peek(3); string(mark) == "\ufeff" {
			_, _ = text.Discard(3)
		}
		return text
	}
	if first[0] < 0xfe && text.Buffered() < 2 {
		return text
	}
	head, _ := text.Peek(2)
	switch {
	case len(head) < 2:
		return text
	case head[0] == 0xff && head[1] == 0xfe, head[0] != 0 && head[1] == 0:
		return &fromUTF16{in: text, order: binary.LittleEndian}
	case head[0] == 0xfe && head[1] == 0xff, head[0] == 0 && head[1] != 0:
		return &fromUTF16{in: text, order: binary.BigEndian}
	}
	return text
}

var errUTF16 = errors.New("invalid UTF-16: the text may be truncated")

// fromUTF16 returns UTF-16 as UTF-8. It waits for no more than one character.
type fromUTF16 struct {
	in    *bufio.Reader
	order binary.ByteOrder
	begun bool
	out   bytes.Buffer
	err   error
}

// Read implements io.Reader.
func (f *fromUTF16) Read(p []byte) (int, error) {
	for f.err == nil && (f.out.Len() == 0 || f.out.Len() < len(p) && f.in.Buffered() >= 4) {
		var r rune
		if r, f.err = f.next(); f.err == nil && (f.begun || r != '\ufeff') {
			f.out.WriteRune(r)
		}
		f.begun = true
	}
	if f.out.Len() > 0 {
		return f.out.Read(p)
	}
	return 0, f.err
}

func (f *fromUTF16) next() (rune, error) {
	first, err := f.unit()
	if err != nil || !utf16.IsSurrogate(first) {
		return first, err
	}
	second, err := f.unit()
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	if r := utf16.DecodeRune(first, second); r != unicode.ReplacementChar {
		return r, nil
	}
	return 0, errUTF16
}

func (f *fromUTF16) unit() (rune, error) {
	raw, err := f.in.Peek(2)
	if errors.Is(err, io.EOF) && len(raw) == 1 && raw[0] != '\n' { // line-based tools append one
		err = errUTF16
	}
	if err != nil {
		return 0, err
	}
	unit := rune(f.order.Uint16(raw))
	_, err = f.in.Discard(2)
	return unit, err
}

// Lines returns a scanner for the lines of a text. They end with \n or \r\n or,
// if there is no \n in the text, with \r.
func Lines(in io.Reader) *bufio.Scanner {
	lines, old := bufio.NewScanner(Text(in)), true
	lines.Buffer(nil, 4<<20)
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) {
		if end := bytes.IndexByte(data, '\n'); end >= 0 {
			old = false
			return end + 1, bytes.TrimSuffix(data[:end], []byte("\r")), nil
		}
		if end := bytes.IndexByte(data, '\r'); end >= 0 && atEOF && old {
			return end + 1, data[:end], nil
		}
		if atEOF && len(data) > 0 {
			return len(data), bytes.TrimSuffix(data, []byte("\r")), nil
		}
		return 0, nil, nil
	})
	return lines
}

// ReadText reads a text file like Text.
func ReadText(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(Text(file))
}
