package jobfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// headerHint ends the errors that a title above the header causes.
const headerHint = "if the column names are in another line, set --header-line"

var (
	// datum matches values that are rarely names: numbers, dates, e-mail addresses and URLs.
	datum = regexp.MustCompile(`^[-+]?\d[\d.,:/ -]*$|^\S+@\S+\.\S+$|^\w+://`)
	isURL = regexp.MustCompile(`^\w+://`).MatchString
)

// table turns rows into JSON objects with the names in the header.
type table struct {
	*records
	kind  string
	names []string // without the unnamed columns at the end
	rows  int
	mixed bool // a row has had a foreign separator
}

func openTable(kind string, layout Layout, in io.Reader) (*table, error) {
	rows, err := openRecords(kind, layout, in)
	if err != nil {
		return nil, err
	}
	header, err := rows.next()
	if err != nil {
		return nil, err
	}
	if err := checkText(header); err != nil {
		return nil, err
	}
	t := &table{records: rows, kind: kind}
	seen := make(map[string]bool)
	for i, name := range header.cells {
		name = strings.TrimSpace(name) // people type a space after a separator
		if name == "" {
			continue
		}
		if seen[name] {
			return nil, atLine(header.line, "two columns have the name %q: rename one", name)
		}
		seen[name] = true
		t.names = append(append(t.names, make([]string, i-len(t.names))...), name)
	}
	if len(t.names) == 0 {
		return nil, atLine(header.line, "there are no column names; %s", headerHint)
	}
	return t, nil
}

func checkText(row record) error {
	for _, cell := range row.cells {
		if strings.ContainsRune(cell, 0) {
			return atLine(row.line, fileutil.NotText)
		}
		if !utf8.ValidString(cell) {
			return atLine(row.line, `not UTF-8: save the table as "CSV UTF-8"`)
		}
	}
	return nil
}

// nextRow returns the next row that is not blank and has a value for each name, or io.EOF.
func (t *table) nextRow() (record, error) {
	row, err := t.next()
	for err == nil && row.blank() {
		row, err = t.next()
	}
	if t.rows == 0 && t.guessed.header && (err == nil || errors.Is(err, io.EOF)) {
		if name, found := valueInHeader(t.names, row.cells); found {
			err = atLine(t.layout.HeaderLine, "%q looks like a value, not like a column name: add a line with the names, or set --header-line to the line that has them", name)
		}
	}
	if err == nil {
		err = checkText(row)
	}
	if err == nil {
		row.omitted = max(len(t.names)-len(row.cells), 0)
		row.cells = append(row.cells, make([]string, row.omitted)...)
		err = t.checkColumns(row)
	}
	if err == nil && len(t.names) > 1 && slices.EqualFunc(t.names, row.cells[:len(t.names)], sameName) {
		err = atLine(row.line, "repeats the column names: remove this line")
	}
	t.rows++
	return row, err
}

func sameName(name, cell string) bool {
	return name == strings.TrimSpace(strings.TrimPrefix(cell, bom))
}

func (t *table) checkColumns(row record) error {
	if row.omitted > 0 && (!t.layout.shortRows || t.isRemark(row)) {
		return t.shortRow(row)
	}
	for i, cell := range row.cells {
		if named := i < len(t.names) && t.names[i] != ""; !named && i > 0 && strings.TrimSpace(cell) != "" {
			return t.columnError(row, "column %d has a value, but no name in line %d", i+1, t.layout.HeaderLine)
		}
	}
	return nil
}

func (t *table) columnError(row record, format string, args ...any) error {
	if t.rows < titleRows {
		format += "; " + headerHint
	}
	return atLine(row.line, format, args...)
}

// job returns a row as a JSON object in the order of its columns. A value in an unnamed first column, such as
// the index of a data frame, has the empty name.
func (t *table) job(row record) Job {
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	put := func(before byte, text string) {
		body.WriteByte(before)
		_ = encoder.Encode(text)      // a string always encodes
		body.Truncate(body.Len() - 1) // the newline
	}
	before := byte('{')
	for i, name := range t.names[:len(t.names)-row.omitted] {
		if name != "" || strings.TrimSpace(row.cells[i]) != "" {
			put(before, name)
			put(':', row.cells[i])
			before = ','
		}
	}
	body.WriteByte('}')
	job := Job{Line: row.line, Body: body.Bytes()}
	if t.rows == 1 {
		job.Columns = slices.DeleteFunc(slices.Clone(t.names), func(name string) bool { return name == "" })
	}
	return job
}

// nextOfStream returns the next job. It cannot look ahead, so it rejects the first row that casts
// doubt on a guessed layout.
func (t *table) nextOfStream() (Job, error) {
	row, err := t.nextRow()
	if err != nil {
		return Job{}, err
	}
	if t.guessed.quotes && slices.ContainsFunc(row.cells, func(cell string) bool { return strings.HasPrefix(cell, `"`) }) {
		return Job{}, ambiguousQuotes(row.line)
	}
	if separator := t.foreignSeparator(row); separator != 0 {
		return Job{}, t.ambiguousSeparator(row.line, separator)
	}
	return t.job(row), nil
}

// foreignSeparator returns a separator in a row of a table that was guessed to have one column.
func (t *table) foreignSeparator(row record) rune {
	// The rows of a wider table start with its header, which is not a URL.
	if len(t.names) > 1 || !t.guessed.separator || row.quoted || !t.mixed && isURL(row.cells[0]) {
		return 0
	}
	for _, separator := range separators {
		// Commas in the single column of a .tsv are ordinary, unless the header has them too.
		plausible := t.kind != ".tsv" || strings.ContainsRune(t.names[0], separator)
		if plausible && separator != t.layout.Separator && strings.ContainsRune(row.cells[0], separator) {
			t.mixed = true
			return separator
		}
	}
	return 0
}

func (t *table) ambiguousSeparator(line int, separator rune) error {
	return atLine(line, "contains %q, but the table is read as one column: set --separator %s if that is right, or else --separator %s; %s",
		separator, flagValue(t.layout.Separator), flagValue(separator), headerHint)
}

func flagValue(separator rune) string {
	if separator == '\t' {
		return "tab"
	}
	return fmt.Sprintf("'%c'", separator)
}

func ambiguousQuotes(line int) error {
	return atLine(line, "the quotes may enclose a value or be part of it: set --quotes csv or --quotes text")
}
