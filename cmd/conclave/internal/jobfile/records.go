package jobfile

import (
	"bufio"
	"cmp"
	"encoding/csv"
	"errors"
	"io"
	"regexp"
	"strings"

	"github.com/conclavehq/conclave/internal/fileutil"
)

// separators are detected in this order. Spreadsheets write semicolons where numbers have a
// decimal comma, so those come before commas.
const separators = "\t;,|"

var (
	// sepLine is the line with which Excel names the separator, perhaps saved again as a row.
	sepLine = regexp.MustCompile(`(?i)^"?sep=([^"\n\x00\x{fffd}])"?[\t;,| ]*\n?$`)
	// quotedCell is a value that is enclosed in quotes according to RFC 4180.
	quotedCell = regexp.MustCompile(`^"([^"]|"")*"$`)
	// quotedPart is any text between two quotes.
	quotedPart = regexp.MustCompile(`"[^"]*"`)
)

// record is a row of a table.
type record struct {
	line    int
	cells   []string
	quoted  bool // it is a single value in quotes
	omitted int  // how many of the last cells are not in the file
}

// lastLine returns the line in which the row ends.
func (r record) lastLine() int {
	last := r.line
	for _, cell := range r.cells {
		last += strings.Count(cell, "\n")
	}
	return last
}

func (r record) blank() bool { return strings.TrimSpace(strings.Join(r.cells, "")) == "" }

// records splits a table into rows, starting with the header.
type records struct {
	layout Layout // complete
	header string // its first line
	// guessed has the fields of the layout that only the header suggests.
	guessed struct{ separator, quotes, header bool }

	source *limited
	text   *bufio.Reader
	csv    *csv.Reader // nil if quotes are text
	above  int         // lines above the header
	line   int         // the last one of the previous row
	spaced bool        // a space follows each separator
}

// openRecords finds the header and completes the layout. It returns io.EOF for an empty file.
func openRecords(kind string, layout Layout, in io.Reader) (*records, error) {
	in, err := notPacked(in)
	if err != nil {
		return nil, err
	}
	r := &records{layout: layout, source: &limited{in: &withNewlines{in: fileutil.Text(in)}}}
	r.text = bufio.NewReader(r.source)
	if err := r.findHeader(); err != nil {
		return nil, err
	}
	r.guessed.header = layout.HeaderLine == 0
	r.layout.HeaderLine, r.line = r.above+1, r.above
	if r.guessed.separator = r.layout.Separator == 0; r.guessed.separator {
		r.layout.Separator = r.candidates(kind)[0]
	}
	separator := string(r.layout.Separator)
	names := strings.Split(strings.TrimSuffix(r.header, "\n"), separator)
	if r.layout.Quotes == "" {
		r.layout.Quotes = QuotesCSV
		if separator == "\t" && !anyQuoted(names) {
			r.layout.Quotes, r.guessed.quotes = QuotesText, true
		}
	}
	r.spaced = len(names) > 1 && strings.TrimSpace(separator) != "" && strings.Count(r.header, separator+" ") == len(names)-1
	r.text = bufio.NewReader(io.MultiReader(strings.NewReader(r.header), r.text))
	if r.layout.Quotes == QuotesCSV {
		r.csv = csv.NewReader(r.text)
		r.csv.Comma, r.csv.FieldsPerRecord, r.csv.TrimLeadingSpace = r.layout.Separator, -1, r.spaced
	}
	return r, nil
}

func anyQuoted(cells []string) bool {
	for _, cell := range cells {
		if quotedCell.MatchString(cell) {
			return true
		}
	}
	return false
}

// findHeader reads up to and including the first line of the header.
func (r *records) findHeader() error {
	for ; ; r.above++ {
		r.source.reset()
		line, err := r.text.ReadString('\n')
		n, wanted := r.above+1, r.layout.HeaderLine
		if err != nil && !errors.Is(err, io.EOF) {
			return atLine(n, "%w", err)
		}
		blank := strings.Trim(line, separators+string(r.layout.Separator)+"\" \n") == ""
		switch named := sepLine.FindStringSubmatch(line); {
		case line == "" && err != nil && wanted > 0:
			return atLine(wanted, "the file ends before this line: check --header-line")
		case line == "" && err != nil:
			return io.EOF
		case n == wanted && (blank || named != nil):
			return atLine(n, "there are no column names: check --header-line")
		case named != nil && r.layout.Separator == 0:
			r.layout.Separator = []rune(named[1])[0]
		case named == nil && !blank && n >= wanted:
			r.header = line
			return nil
		}
	}
}

// candidates returns the separators that the header allows.
func (r *records) candidates(kind string) []rune {
	if kind == ".tsv" {
		return []rune{'\t'}
	}
	bare := quotedPart.ReplaceAllString(r.header, "")
	var found []rune
	for _, separator := range separators {
		if strings.ContainsRune(bare, separator) {
			found = append(found, separator)
		}
	}
	if found == nil {
		return []rune{','}
	}
	return found
}

// next returns the next row, or io.EOF.
func (r *records) next() (record, error) {
	r.source.reset()
	if r.csv != nil {
		return r.nextCSV()
	}
	line, err := r.text.ReadString('\n')
	r.line++
	if errors.Is(err, io.EOF) && line == "" {
		return record{}, io.EOF
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return record{}, atLine(r.line, "%w", err)
	}
	cells := strings.Split(strings.TrimSuffix(line, "\n"), string(r.layout.Separator))
	for i := 0; r.spaced && i < len(cells); i++ {
		cells[i] = strings.TrimLeft(cells[i], " ")
	}
	return record{line: r.line, cells: cells}, nil
}

func (r *records) nextCSV() (record, error) {
	start := r.csv.InputOffset()
	cells, err := r.csv.Read()
	if errors.Is(err, io.EOF) {
		return record{}, io.EOF
	}
	if invalid, ok := errors.AsType[*csv.ParseError](err); ok && (r.source.err == nil || errors.Is(r.source.err, io.EOF)) {
		problem := "a quoted value is not terminated correctly, or the file is truncated"
		if errors.Is(err, csv.ErrBareQuote) {
			problem = "a value that is not quoted contains a quote"
		}
		return record{}, atLine(r.above+invalid.StartLine, "%s; if quotes are part of the values, set --quotes text", problem)
	}
	if err != nil {
		return record{}, atLine(r.line+1, "%w", cmp.Or(r.source.err, err))
	}
	line, _ := r.csv.FieldPos(0)
	row := record{line: r.above + line, cells: cells}
	// Without the empty lines above it, a bare value takes its own length and at most a newline.
	size := int(r.csv.InputOffset()-start) - (row.line - r.line - 1)
	row.quoted = len(cells) == 1 && size > len(cells[0])+1
	r.line = row.lastLine()
	return row, nil
}

// withNewlines ends all rows with \n. Spreadsheets also end them with \r\n or \r, and some exports with \r\r\n.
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
