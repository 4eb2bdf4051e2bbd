package cli

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
)

// Print writes a result to standard output in the format of --write-out.
func (a *App) Print(x output.Result) error { return x.Print(a.out, a.format) }

// PrintOne prints a single result: text in the simple format, data in JSON, and head and row in a
// table.
func (a *App) PrintOne(data any, text string, head []string, row ...string) error {
	return a.Print(output.Single(data, text, head, row...))
}

// PrintValue writes a value and a newline to w. The newline is omitted if a single value goes to a
// file or pipe, so that the value round-trips byte for byte.
func (a *App) PrintValue(w io.Writer, value []byte, single bool) {
	_, _ = w.Write(value)
	if !single || output.IsTerminal(a.out) {
		fmt.Fprintln(w)
	}
}

// Notef prints an informational message on standard error, unless the output format is JSON.
func (a *App) Notef(format string, args ...any) {
	if a.format != output.JSON {
		a.Logf(format, args...)
	}
}

// Logf prints a message on standard error in any output format.
func (a *App) Logf(format string, args ...any) {
	a.messages.write("conclave: " + fmt.Sprintf(format, args...) + "\n")
}

// Warnf prints a warning on standard error in any output format.
func (a *App) Warnf(format string, args ...any) {
	a.Logf("warning: "+format, args...)
}

// NewProgress returns a progress display on standard error. It shows nothing if the output format
// is JSON.
func (a *App) NewProgress() *output.Progress {
	out := a.stderr
	if a.format == output.JSON {
		out = io.Discard
	}
	return output.NewProgress(out, output.IsTerminal(a.stderr) && os.Getenv("TERM") != "dumb", time.Now)
}

// CommandPrefix returns the start of a suggested command line, including -n if that is needed to
// select the same namespace.
func (a *App) CommandPrefix() string {
	if a.InheritsNamespace() {
		return "conclave"
	}
	return "conclave -n " + output.ShellQuote(a.namespace)
}
