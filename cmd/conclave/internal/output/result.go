package output

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"
	"unicode/utf8"
)

// The formats of -w.
const (
	Simple = "simple"
	JSON   = "json"
	Table  = "table"
)

// Result is the output of a command, in a form for each format. The simple format prints Header and
// Rows as aligned columns unless Plain is set.
type Result struct {
	Data   any // for json
	Header []string
	Rows   [][]string
	Plain  func(io.Writer) // for simple
	// Notes are lines that follow the result, except in json.
	Notes []string
}

// Print writes the result in the given format.
func (x Result) Print(w io.Writer, format string) error {
	err := x.printWithoutNotes(w, format)
	if err == nil && format != JSON && len(x.Notes) > 0 {
		_, err = io.WriteString(w, "\n"+strings.Join(x.Notes, "\n")+"\n")
	}
	return err
}

func (x Result) printWithoutNotes(w io.Writer, format string) error {
	switch format {
	case JSON:
		return WriteJSON(w, x.Data)
	case Table:
		return box(w, x.Header, x.Rows)
	}
	if x.Plain != nil {
		out := &checkedWriter{Writer: w}
		x.Plain(out)
		return out.err
	}
	return columns(w, x.Header, x.Rows)
}

// checkedWriter remembers the first error, e.g. that the disk is full.
type checkedWriter struct {
	io.Writer
	err error
}

func (w *checkedWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if w.err == nil {
		w.err = err
	}
	return n, err
}

// Single returns a result with one row. The simple format prints text instead of the row.
func Single(data any, text string, head []string, row ...string) Result {
	return Result{Data: data, Header: head, Rows: [][]string{row}, Plain: func(w io.Writer) { fmt.Fprintln(w, text) }}
}

// WriteJSON writes data as one line of JSON.
func WriteJSON(w io.Writer, data any) error {
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false)
	return encoder.Encode(data)
}

// columns writes aligned text, or nothing if there are no rows.
func columns(w io.Writer, head []string, rows [][]string) error {
	if len(rows) == 0 {
		return nil
	}
	aligned := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, row := range append([][]string{head}, rows...) {
		cells := make([]string, len(row))
		for i, cell := range row {
			if cells[i] = Printable(cell); cells[i] == "" {
				cells[i] = "-"
			}
		}
		fmt.Fprintln(aligned, strings.Join(cells, "\t"))
	}
	return aligned.Flush()
}

// box writes a table as etcdctl does.
func box(w io.Writer, head []string, rows [][]string) error {
	widths := make([]int, len(head))
	for _, row := range append([][]string{head}, rows...) {
		for i, cell := range row {
			widths[i] = max(widths[i], utf8.RuneCountInString(Printable(cell)))
		}
	}
	var out strings.Builder
	rule := "+"
	for _, width := range widths {
		rule += strings.Repeat("-", width+2) + "+"
	}
	line := func(cells []string) {
		out.WriteString("|")
		for i, width := range widths {
			cell := Printable(cells[i])
			out.WriteString(" " + cell + strings.Repeat(" ", width-utf8.RuneCountInString(cell)) + " |")
		}
		out.WriteString("\n")
	}
	out.WriteString(rule + "\n")
	line(head)
	out.WriteString(rule + "\n")
	for _, row := range rows {
		line(row)
	}
	if len(rows) > 0 {
		out.WriteString(rule + "\n")
	}
	_, err := io.WriteString(w, out.String())
	return err
}

// Printable replaces control characters, so that user data cannot move the cursor or break a table.
func Printable(cell string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f || r == utf8.RuneError {
			return '·'
		}
		return r
	}, cell)
}

// IsTerminal reports whether stream is a character device other than os.DevNull.
func IsTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	null, err := os.Stat(os.DevNull)
	return err != nil || !os.SameFile(info, null)
}
