package jobfile

import (
	"cmp"
	"errors"
	"io"
	"strings"
)

// tableFile is a table that can be read more than once.
type tableFile struct {
	kind string
	open func() io.Reader
}

// checkTable completes a layout from the whole table, and validates the table with it.
func checkTable(kind string, layout Layout, open func() io.Reader) (Report, error) {
	f := tableFile{kind, open}
	first, err := openRecords(kind, layout, open())
	if errors.Is(err, io.EOF) {
		return Report{Layout: layout}, nil
	}
	if err != nil {
		return Report{}, err
	}
	candidates := first.candidates(kind)
	if !first.guessed.separator || len(candidates) == 1 {
		return f.check(layout)
	}
	// The first separator that fits the most lines wins, so that its error is the relevant one.
	best, reached := layout, -1
	for _, layout.Separator = range candidates {
		if n := f.evenRows(layout); n > reached {
			best, reached = layout, n
		}
	}
	return f.check(best)
}

// each calls visit for each row, until the end or the first error.
func (f tableFile) each(layout Layout, visit func(*table, record) error) (*table, error) {
	t, err := openTable(f.kind, layout, f.open())
	for err == nil {
		var row record
		if row, err = t.nextRow(); err == nil {
			err = visit(t, row)
		}
	}
	if t != nil && errors.Is(err, io.EOF) {
		err = nil
	}
	return t, err
}

// evenRows counts the rows before the first invalid one.
func (f tableFile) evenRows(layout Layout) (rows int) {
	_, _ = f.each(layout, func(*table, record) error { rows++; return nil }) // check reports the error
	return rows
}

// check validates the table with a layout whose separator is settled. It allows short rows only if
// no reading of the quotes makes all rows complete.
func (f tableFile) check(layout Layout) (Report, error) {
	report, err := f.checkRows(layout)
	if errors.Is(err, errShortRow) {
		layout.shortRows = true
		return f.checkRows(layout)
	}
	return report, err
}

func (f tableFile) checkRows(layout Layout) (_ Report, err error) {
	given := layout
	if layout.Quotes, err = f.quotes(layout); err != nil {
		return Report{}, err
	}
	var (
		title          titleSearch
		total          totalSearch
		short          shortSearch
		foreign        = make(map[rune]int)
		rows, lastLine int
		lastForeign    rune
	)
	t, err := f.each(layout, func(t *table, row record) error {
		rows++
		title.add(t, row)
		total.add(t, row)
		short.add(row)
		if separator := t.foreignSeparator(row); separator != 0 {
			if foreign[separator]++; foreign[separator] > foreign[lastForeign] || separator == lastForeign {
				lastForeign, lastLine = separator, row.line
			}
		}
		return checkSize(t.job(row))
	})
	if err != nil {
		return Report{}, err
	}
	if n := foreign[lastForeign]; 2*n >= rows && (n > 1 || n == 1 && f.kind == ".tsv") {
		if f.kind == ".tsv" && n == rows && !strings.Contains(t.header, string(lastForeign)+" ") { // CSV under another name
			given.Separator = lastForeign
			return f.check(given)
		}
		return Report{}, t.ambiguousSeparator(lastLine, lastForeign)
	}
	if layout.HeaderLine == 0 {
		err = cmp.Or(title.result(t), total.result(t))
	}
	return Report{Layout: t.layout, ShortLine: short.firstLine}, cmp.Or(short.result(t), err)
}

// quotes decides what quotes mean. Spreadsheets write tab-separated values with CSV's quoting;
// databases and shell tools write them without any.
func (f tableFile) quotes(layout Layout) (Quotes, error) {
	var found quoteEvidence
	t, asText := f.each(layout, func(t *table, row record) error {
		if !t.guessed.quotes {
			return io.EOF
		}
		found.add(row)
		return nil
	})
	switch {
	case t == nil:
		return "", asText
	case !t.guessed.quotes:
		return t.layout.Quotes, nil
	case asText == nil && found.opening == 0:
		return QuotesText, nil
	case layout.shortRows && found.opening != 0: // the number of columns decides nothing
		return "", ambiguousQuotes(found.opening)
	}
	layout.Quotes = QuotesCSV
	rows := 0
	_, asCSV := f.each(layout, func(*table, record) error { rows++; return nil })
	switch {
	case asText != nil && (asCSV == nil || rows > found.rows):
		return QuotesCSV, nil
	case asText != nil:
		return "", asText
	case asCSV != nil && found.escaped:
		return "", ambiguousQuotes(found.opening)
	case asCSV != nil:
		return QuotesText, nil
	case rows < found.rows && len(t.names) == 1: // one value in many lines, or many values
		return "", ambiguousQuotes(found.opening)
	case rows < found.rows: // every line is a complete row
		return QuotesText, nil
	case found.escaped || f.kind == ".csv":
		return QuotesCSV, nil
	case !found.needless || found.wholeColumn():
		return "", ambiguousQuotes(found.opening)
	}
	return QuotesText, nil
}

// quoteEvidence describes the quotes of a table that is read as text.
type quoteEvidence struct {
	rows     int
	opening  int         // the first line with a value that starts with a quote
	escaped  bool        // a quoted value has doubled quotes
	needless bool        // a quoted value has nothing that a spreadsheet would quote
	quoted   map[int]int // values by column
}

func (e *quoteEvidence) add(row record) {
	e.rows++
	for i, cell := range row.cells {
		if !strings.HasPrefix(cell, `"`) {
			continue
		}
		e.opening = cmp.Or(e.opening, row.line)
		if !quotedCell.MatchString(cell) {
			continue
		}
		value := cell[1 : len(cell)-1]
		e.escaped = e.escaped || strings.Contains(value, `""`)
		e.needless = e.needless || !strings.ContainsAny(value, `,;"`)
		if e.quoted == nil {
			e.quoted = make(map[int]int)
		}
		e.quoted[i]++
	}
}

// wholeColumn reports whether all values of a column are quoted, as some exports do with text.
func (e *quoteEvidence) wholeColumn() bool {
	for _, n := range e.quoted {
		if n == e.rows && n > 1 {
			return true
		}
	}
	return false
}
