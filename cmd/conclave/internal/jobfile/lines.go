package jobfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"unicode/utf8"

	"github.com/conclavehq/conclave/internal/fileutil"
)

const (
	bom        = "\ufeff"
	nulProblem = "contains a NUL byte, so the file is not text: save it as UTF-8"
)

// lines returns a function that returns the next line that is not blank.
func lines(in io.Reader, isJSON bool) func() (Job, error) {
	scanner, n := fileutil.Lines(in), 0
	return func() (Job, error) {
		for n++; scanner.Scan() && scanner.Err() == nil; n++ { // after an error, the line is incomplete
			// Concatenated files have a byte order mark each, and a second conversion to CRLF doubles the CR.
			line := bytes.TrimRight(bytes.TrimPrefix(scanner.Bytes(), []byte(bom)), "\r")
			trimmed := bytes.TrimSpace(line)
			if isJSON {
				line = trimmed
			}
			switch {
			case len(trimmed) == 0:
				continue
			case bytes.IndexByte(line, 0) >= 0:
				return Job{}, atLine(n, nulProblem)
			case isJSON && !json.Valid(line):
				return Job{}, atLine(n, "invalid JSON: %w", json.Unmarshal(line, new(json.RawMessage)))
			case isJSON && !utf8.Valid(line):
				return Job{}, atLine(n, "not UTF-8")
			}
			return Job{Line: n, Body: bytes.Clone(line)}, nil
		}
		switch err := scanner.Err(); {
		case errors.Is(err, bufio.ErrTooLong):
			return Job{}, atLine(n, "%w", errTooLong)
		case err != nil:
			return Job{}, atLine(n, "%w", err)
		}
		return Job{}, io.EOF
	}
}

// withNewlines ends all lines with \n: others end with \r\n, or with \r alone.
type withNewlines struct {
	in      io.Reader
	afterCR bool
}

func (r *withNewlines) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil && len(p) > 0 {
		var read int
		read, err = r.in.Read(p)
		for _, c := range p[:read] {
			skip := c == '\n' && r.afterCR
			if r.afterCR = c == '\r'; r.afterCR {
				c = '\n'
			}
			if !skip {
				p[n], n = c, n+1
			}
		}
	}
	return n, err
}
