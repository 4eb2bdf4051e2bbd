package jobfile

import (
	"cmp"
	"errors"
	"slices"
	"strings"
)

var errShortRow = errors.New("it may be truncated: complete or remove it")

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

// shortSearch tells rows that omit empty columns from a footer, a truncated last row, or a table
// below a wider title. A short row is valid if a complete row follows it, if a valid row omits at
// least as much, or if it continues the table and the next row is like it.
type shortSearch struct {
	firstLine int
	omitted   int    // the most columns that a row has omitted
	valid     int    // the same for the rows that are known to be valid
	doubtful  record // the first row that is not known to be valid
	continues bool   // that row is neither below a gap nor a possible header
	last      record
}

func (s *shortSearch) add(row record) {
	above := s.last
	s.last, s.omitted = row, max(s.omitted, row.omitted)
	if row.omitted > 0 {
		s.firstLine = cmp.Or(s.firstLine, row.line)
	}
	switch values := row.cells[:len(row.cells)-row.omitted]; {
	case row.omitted == 0, s.continues && above.line == s.doubtful.line && above.omitted == row.omitted:
		s.valid, s.doubtful, s.continues = s.omitted, record{}, false
	case row.omitted > s.valid && s.doubtful.line == 0:
		s.doubtful = row
		s.continues = len(values) > 1 && (above.line == 0 && slices.ContainsFunc(values, datum.MatchString) ||
			above.line > 0 && row.line == above.lastLine()+1)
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
