package jobfile

import (
	"regexp"
	"slices"
	"strings"
)

// titleRows is how many rows are examined for the real header.
const titleRows = 10

var (
	commentStart = regexp.MustCompile("^(#|//|```)")
	totalLabel   = regexp.MustCompile(`(?i)^\s*((grand )?totals?|sum):?\s*$`)
)

// placeholders stand for a missing value.
var placeholders = []string{"", "-", "?", `\n`, "n/a", "na", "nan", "none", "null", "tbd", "unknown"}

// titleSearch finds a title that has as many columns as the table below it, and so was taken for
// the header. The real header is then a row of words above a column of nothing but data.
type titleSearch struct {
	rows, lastLine int
	gaps           int // rows below a blank line
	candidates     []headerCandidate
}

type headerCandidate struct {
	line     int
	first    bool // of the rows
	afterGap bool
	data     []int // by column: how many values below are data; -1 if one is not
}

func (s *titleSearch) add(t *table, row record) {
	cells := row.cells[:len(t.names)]
	for _, c := range s.candidates {
		for i, cell := range cells {
			switch cell = strings.TrimSpace(cell); {
			case c.data[i] < 0:
			case datum.MatchString(cell):
				c.data[i]++
			case !isPlaceholder(cell):
				c.data[i] = -1
			}
		}
	}
	afterGap := row.line > max(s.lastLine, t.layout.HeaderLine)+1
	if afterGap {
		s.gaps++
	}
	if s.rows < titleRows && (s.rows == 0 || afterGap) && !slices.ContainsFunc(cells, notAName) {
		s.candidates = append(s.candidates, headerCandidate{row.line, s.rows == 0, afterGap, make([]int, len(cells))})
	}
	s.rows, s.lastLine = s.rows+1, row.line
}

func isPlaceholder(cell string) bool { return slices.Contains(placeholders, strings.ToLower(cell)) }

func notAName(cell string) bool {
	cell = strings.TrimSpace(cell)
	return isPlaceholder(cell) || datum.MatchString(cell)
}

// result returns an error if the header is probably a title.
func (s *titleSearch) result(t *table) error {
	header := t.layout.HeaderLine
	comment := commentStart.MatchString(t.names[0])
	for _, c := range s.candidates {
		data, apart := slices.Max(c.data), comment || c.afterGap && s.gaps < s.rows
		// A single column of words has no data to go by, so a comment or a gap below the first line decides.
		lone := len(t.names) == 1 && c.first && s.rows > 1
		if data > 1 || apart && (data > 0 || lone) {
			return atLine(header, "looks like a title, with the column names in line %d: set --header-line %[1]d, or --header-line %d if it has the names", c.line, header)
		}
	}
	return nil
}

// totalSearch finds a last row that sums up the others.
type totalSearch struct {
	rows      int
	last      record
	dataAbove int // rows before the last whose first value is data
}

func (s *totalSearch) add(t *table, row record) {
	if s.rows > 0 && datum.MatchString(s.last.cells[0]) {
		s.dataAbove++
	}
	first := slices.IndexFunc(t.names, func(name string) bool { return name != "" })
	s.rows, s.last = s.rows+1, record{row.line, row.cells[first:len(t.names)]}
}

// result returns an error if the last row has a label such as "Total", and is unlike the others.
func (s *totalSearch) result(t *table) error {
	if s.rows > 1 && totalLabel.MatchString(s.last.cells[0]) && (s.dataAbove == s.rows-1 || slices.Contains(s.last.cells, "")) {
		return atLine(s.last.line, "looks like a row of totals: remove it, or set --header-line %d to add every row below that line", t.layout.HeaderLine)
	}
	return nil
}
