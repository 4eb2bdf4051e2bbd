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

// Concatenated files have a byte order mark each, so one can start any line.
const bom = "\ufeff"

// lines returns a function that returns the next line that is not blank.
func lines(in io.Reader, isJSON bool) func() (Job, error) {
	scanner, n := fileutil.Lines(fileutil.Text(in)), 0
	return func() (Job, error) {
		for n++; scanner.Scan() && scanner.Err() == nil; n++ { // after an error, the line is incomplete
			// A second conversion to CRLF doubles the CR.
			line := bytes.TrimRight(bytes.TrimPrefix(scanner.Bytes(), []byte(bom)), "\r")
			trimmed := bytes.TrimSpace(line)
			if isJSON {
				line = trimmed
			}
			switch {
			case len(trimmed) == 0:
				continue
			case bytes.IndexByte(line, 0) >= 0:
				return Job{}, atLine(n, fileutil.NotText)
			case n == 1 && bytes.IndexByte(line, '\r') >= 0:
				return Job{}, atLine(n, "contains a carriage return: save the file with LF or CRLF line ends")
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
