// Package jobfile reads the jobs of a file for "conclave queue put --file": lines, JSON values, or
// the rows of a table. Input that has more than one plausible reading is an error, which names the
// line and the flag that resolves it. The package may call only internal/fileutil.
package jobfile

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"iter"
	"path/filepath"
	"strings"
)

const (
	// maxBody is the server's limit for a job.
	maxBody = 1 << 20
	// maxSource limits the text of one job, which may be larger than its body.
	maxSource = 4 * maxBody
)

var errTooLong = fmt.Errorf("too long: a job is limited to %d bytes", maxBody)

// Job is the body of a job, and the line in which it starts.
type Job struct {
	Line int
	Body []byte
	// Columns has the names in the header, for the first row of a table.
	Columns []string
}

// Quotes is the meaning of double quotes in a table.
type Quotes string

// The meanings of quotes.
const (
	QuotesCSV  Quotes = "csv"  // they enclose values, as in RFC 4180
	QuotesText Quotes = "text" // they are part of the values
)

// Layout describes a table. Zero fields are detected. If any field is set, the file is a table
// whatever its name.
type Layout struct {
	Separator  rune
	HeaderLine int
	Quotes     Quotes
	// shortRows allows rows that omit the last columns. Only Check sets it, because it takes the
	// whole table to tell them from a footer or a truncated row.
	shortRows bool
}

// Report describes a valid file.
type Report struct {
	// Layout is the layout to pass to Jobs.
	Layout Layout
	// ShortLine is the line of the first row that omits its last columns, or 0.
	ShortLine int
}

// Check validates a whole file. It calls open for each pass over the file.
func Check(name string, layout Layout, open func() io.Reader) (Report, error) {
	if isTable(name, layout) {
		return checkTable(extension(name), layout, open)
	}
	for _, err := range Jobs(name, layout, open()) {
		if err != nil {
			return Report{}, err
		}
	}
	return Report{}, nil
}

// Jobs yields each job as soon as it has been read, and stops after an error. The name's extension
// selects the format. Without a layout from Check, a table's layout is detected from its header alone.
func Jobs(name string, layout Layout, in io.Reader) iter.Seq2[Job, error] {
	return func(yield func(Job, error) bool) {
		next, err := reader(name, layout, in)
		for err == nil {
			var job Job
			if job, err = next(); err == nil {
				err = checkSize(job)
			}
			if err == nil && !yield(job, nil) {
				return
			}
		}
		if !errors.Is(err, io.EOF) {
			yield(Job{}, err)
		}
	}
}

// reader returns a function that returns the next job, or io.EOF.
func reader(name string, layout Layout, in io.Reader) (func() (Job, error), error) {
	kind := extension(name)
	if isTable(name, layout) {
		t, err := openTable(kind, layout, in)
		if err != nil {
			return nil, err
		}
		return t.nextOfStream, nil
	}
	in, err := notPacked(in)
	if err != nil {
		return nil, err
	}
	if kind == ".json" {
		return jsonValues(in)
	}
	return lines(in, kind == ".ndjson" || kind == ".jsonl"), nil
}

func extension(name string) string { return strings.ToLower(filepath.Ext(name)) }

func isTable(name string, layout Layout) bool {
	return layout != Layout{} || extension(name) == ".csv" || extension(name) == ".tsv"
}

func checkSize(job Job) error {
	if len(job.Body) > maxBody {
		return atLine(job.Line, "the job has %d bytes, and the limit is %d", len(job.Body), maxBody)
	}
	return nil
}

func atLine(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %w", line, fmt.Errorf(format, args...))
}

// notPacked rejects workbooks and compressed files, whose bytes would become jobs. It waits for
// more input only while that could be the start of one.
func notPacked(in io.Reader) (io.Reader, error) {
	const workbook, compressed = `it is a workbook or an archive: save the table as "CSV UTF-8"`, "it is compressed: unpack it first"
	text := bufio.NewReader(in)
	for _, format := range []struct{ magic, problem string }{
		{"PK\x03\x04", workbook}, {"\xd0\xcf\x11\xe0", workbook},
		{"\x1f\x8b", compressed}, {"\x28\xb5\x2f\xfd", compressed}, {"\xfd7zXZ", compressed},
	} {
		for n := 1; ; n++ {
			head, err := text.Peek(n)
			if err != nil && !errors.Is(err, io.EOF) {
				return nil, err
			}
			if string(head) != format.magic[:n] {
				break
			}
			if n == len(format.magic) {
				return nil, errors.New(format.problem)
			}
		}
	}
	return text, nil
}

// limited fails when more than maxSource bytes are read between two calls of reset. It keeps the
// first error of its reader.
type limited struct {
	in   io.Reader
	read int
	last byte // of what was read
	err  error
}

func (l *limited) reset() { l.read = 0 }

func (l *limited) Read(p []byte) (n int, err error) {
	if l.err == nil && l.read > maxSource {
		l.err = errTooLong
	}
	if l.err == nil {
		n, l.err = l.in.Read(p)
		if l.read += n; n > 0 {
			l.last = p[n-1]
		}
	}
	return n, l.err
}
