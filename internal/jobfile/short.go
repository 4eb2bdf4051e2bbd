package jobfile

import (
	"cmp"
	"errors"
	"slices"
	"strings"
)

var errShortRow = errors.New("it may be cut off: complete or remove it")

func (t *table) shortRow(row record) error {
	return t.columnError(row, "has only %d of the %d columns in line %d, so %w", len(t.names)-row.omitted, len(t.names), t.layout.HeaderLine, errShortRow)
}

// isRemark reports whether a short row is probably a comment, a heading, or part of another table.
func (t *table) isRemark(row record) bool {
	width := len(t.names) - row.omitted
	named := slices.ContainsFunc(t.names[:width], func(name string) bool { return name != "" })
	return !named || commentStart.MatchString(row.cells[0]) ||
		width == 1 && (len(t.names) > 2 || !row.quoted && strings.ContainsAny(row.cells[0], separators))
}

// shortSearch tells rows that omit empty columns from a footer or a truncated last row. A short row
// is valid if a complete row follows it, or follows another one that omits at least as much.
type shortSearch struct {
	firstLine int
	omitted   int    // the most columns that a row has omitted
	valid     int    // the same, up to the last complete row
	doubtful  record // the first row that is not known to be valid
	last      record
}

func (s *shortSearch) add(row record) {
	s.last, s.omitted = row, max(s.omitted, row.omitted)
	if row.omitted == 0 {
		s.valid, s.doubtful = s.omitted, record{}
		return
	}
	s.firstLine = cmp.Or(s.firstLine, row.line)
	if row.omitted > s.valid && s.doubtful.line == 0 {
		s.doubtful = row
	}
}

func (s *shortSearch) result(t *table) error {
	switch {
	case s.doubtful.line != 0:
		return t.shortRow(s.doubtful)
	case s.last.omitted > 0 && t.source.last != '\n':
		return t.shortRow(s.last)
	}
	return nil
}
