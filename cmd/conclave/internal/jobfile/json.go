package jobfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// jsonFile is a sequence of JSON values, or one list of them.
type jsonFile struct {
	values *json.Decoder
	source *limited
	lines  *lineCounter
	list   bool
}

// jsonValues returns a function that returns the next value.
func jsonValues(in io.Reader) (func() (Job, error), error) {
	f := &jsonFile{source: &limited{in: fileutil.Text(in)}, lines: &lineCounter{line: 1}}
	text := bufio.NewReader(f.source)
	for {
		first, err := text.Peek(1)
		if err != nil {
			return nil, err
		}
		if !strings.Contains(" \t\n", string(first)) {
			f.list = first[0] == '['
			break
		}
		if first[0] == '\n' {
			f.lines.line++
		}
		_, _ = text.Discard(1) // it is buffered
	}
	f.values = json.NewDecoder(io.TeeReader(text, f.lines))
	if f.list {
		if _, err := f.values.Token(); err != nil {
			return nil, err
		}
	}
	return f.next, nil
}

func (f *jsonFile) next() (Job, error) {
	f.source.reset()
	if !f.values.More() {
		return Job{}, f.end()
	}
	var value json.RawMessage
	if err := f.values.Decode(&value); err != nil {
		return Job{}, f.failure(err)
	}
	line := f.lines.at(f.values.InputOffset() - int64(len(value)))
	if !utf8.Valid(value) {
		return Job{}, atLine(line, "not UTF-8")
	}
	var body bytes.Buffer
	err := json.Compact(&body, value)
	return Job{Line: line, Body: body.Bytes()}, err
}

// end returns io.EOF if the file ends properly.
func (f *jsonFile) end() error {
	if f.list {
		if _, err := f.values.Token(); err != nil {
			return f.failure(err)
		}
	}
	switch _, err := f.values.Token(); {
	case errors.Is(err, io.EOF):
		return io.EOF
	case err != nil:
		return f.failure(err)
	}
	return atLine(f.lines.at(f.values.InputOffset()), "unexpected data after the JSON array: remove it")
}

// failure names the line in which the invalid value starts.
func (f *jsonFile) failure(err error) error {
	rest, _ := io.ReadAll(f.values.Buffered()) // from memory
	line := f.lines.at(f.values.InputOffset() + int64(len(rest)-len(bytes.TrimLeft(rest, " \t\n"))))
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return atLine(line, "unterminated JSON value or array; the file may be truncated")
	}
	if _, ok := errors.AsType[*json.SyntaxError](err); ok {
		return atLine(line, "invalid JSON: %w", err)
	}
	return atLine(line, "%w", err)
}

// lineCounter finds the lines of increasing offsets in what is written to it.
type lineCounter struct {
	written int64
	line    int
	ends    []int64 // of line and those after it
}

func (c *lineCounter) Write(p []byte) (int, error) {
	for i, b := range p {
		if b == '\n' {
			c.ends = append(c.ends, c.written+int64(i))
		}
	}
	c.written += int64(len(p))
	return len(p), nil
}

func (c *lineCounter) at(offset int64) int {
	for len(c.ends) > 0 && c.ends[0] < offset {
		c.line, c.ends = c.line+1, c.ends[1:]
	}
	return c.line
}
