package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
	"unicode/utf8"
)

// The formats of -w.
const (
	formatSimple = "simple"
	formatJSON   = "json"
	formatTable  = "table"
)

// answer is a command's output. The simple format aligns head and rows unless
// plain is set.
type answer struct {
	data  any // for json
	head  []string
	rows  [][]string
	plain func(io.Writer) // for simple
}

// print writes an answer in the format of -w.
func (a *app) print(x answer) error {
	switch a.format {
	case formatJSON:
		return printJSON(a.out, x.data)
	case formatTable:
		return box(a.out, x.head, x.rows)
	}
	if x.plain != nil {
		out := &checkedWriter{Writer: a.out}
		x.plain(out)
		return out.err
	}
	return columns(a.out, x.head, x.rows)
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

// printOne prints a single result: text in the simple format, data in JSON, head
// and row in a table.
func (a *app) printOne(data any, text string, head []string, row ...string) error {
	return a.print(inWords(data, text, head, row...))
}

// inWords returns an answer with a single result: text is for the simple format.
func inWords(data any, text string, head []string, row ...string) answer {
	return answer{data: data, head: head, rows: [][]string{row}, plain: func(w io.Writer) { fmt.Fprintln(w, text) }}
}

// printValue writes a value and a newline. A file or pipe gets a single value as it
// is, so that what was read from a file becomes the same file.
func (a *app) printValue(w io.Writer, value []byte, single bool) {
	_, _ = w.Write(value)
	if !single || isTerminal(a.out) {
		fmt.Fprintln(w)
	}
}

// printJSON writes data on one line.
func printJSON(w io.Writer, data any) error {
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
			if cells[i] = visible(cell); cells[i] == "" {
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
			widths[i] = max(widths[i], utf8.RuneCountInString(visible(cell)))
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
			cell := visible(cells[i])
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

// visible keeps data from moving the cursor or breaking the lines of a table.
func visible(cell string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f || r == utf8.RuneError {
			return '·'
		}
		return r
	}, cell)
}

// text is data in JSON: a string if it is valid UTF-8, otherwise {"base64": …}.
type text string

// MarshalJSON chooses the form.
func (t text) MarshalJSON() ([]byte, error) {
	if utf8.ValidString(string(t)) {
		var out strings.Builder
		encoder := json.NewEncoder(&out)
		encoder.SetEscapeHTML(false)
		if err := encoder.Encode(string(t)); err != nil {
			return nil, err
		}
		return []byte(strings.TrimSuffix(out.String(), "\n")), nil
	}
	return json.Marshal(map[string]string{"base64": base64.StdEncoding.EncodeToString([]byte(t))})
}

// span is a duration in JSON, e.g. "9.5s".
type span time.Duration

// MarshalText uses the syntax of duration flags.
func (s span) MarshalText() ([]byte, error) { return []byte(short(time.Duration(s))), nil }

// short formats a duration: in milliseconds below ten seconds, in seconds above.
func short(d time.Duration) string {
	if d.Abs() < 10*time.Second {
		return d.Round(time.Millisecond).String()
	}
	switch d = d.Round(time.Second); {
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.String()
}

// clock formats a time in the local time zone, and names the zone.
func clock(t time.Time) string { return clockIn(t, time.Local) }

// clockIn formats a time in the given zone, and names the zone.
func clockIn(t time.Time, zone *time.Location) string {
	if t.IsZero() {
		return ""
	}
	return t.In(zone).Format("2006-01-02 15:04:05 MST")
}
