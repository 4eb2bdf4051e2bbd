package queue

import (
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/jobfile"
)

// fileFlags are the flags of "queue put --file".
type fileFlags struct {
	path              string
	skip              int
	separator, quotes string
	layout            jobfile.Layout
}

func (f *fileFlags) define(cmd *cobra.Command) {
	set := cmd.Flags()
	set.StringVar(&f.path, "file", "", "enqueue the jobs in this file; - reads lines from standard input")
	set.IntVar(&f.skip, "skip", 0, "skip this many jobs at the start of --file, to resume a load")
	set.StringVar(&f.separator, "separator", "", `read --file as a table with this column separator, or "tab" (default: detected)`)
	set.IntVar(&f.layout.HeaderLine, "header-line", 0, "read --file as a table whose column names are in this line (default: the first with text)")
	set.StringVar(&f.quotes, "quotes", "", `read --file as a table whose quotes enclose values ("csv") or are part of them ("text") (default: detected)`)
	cli.CompleteFlag(cmd, "quotes", string(jobfile.QuotesCSV), string(jobfile.QuotesText))
}

// read validates the flags. single reports whether there are arguments for a single job.
func (f *fileFlags) read(cmd *cobra.Command, single bool) error {
	set := cmd.Flags()
	if f.path == "" {
		if set.Changed("file") {
			return cli.UsageErrorf("--file is empty: set it to a path, or to - for standard input")
		}
		for _, name := range []string{"skip", "separator", "header-line", "quotes"} {
			if flag := set.Lookup(name); flag.Value.String() != flag.DefValue {
				return cli.UsageErrorf("--%s needs --file", name)
			}
		}
		return nil
	}
	if single || f.skip < 0 {
		return cli.UsageErrorf("--file cannot be combined with BODY or --dedup, and --skip must be 0 or more")
	}
	if set.Changed("header-line") && f.layout.HeaderLine < 1 {
		return cli.UsageErrorf("--header-line %d: must be 1 or more", f.layout.HeaderLine)
	}
	switch f.layout.Quotes = jobfile.Quotes(f.quotes); f.layout.Quotes {
	case "", jobfile.QuotesCSV, jobfile.QuotesText:
	default:
		return cli.UsageErrorf(`--quotes %q: must be "csv" or "text"`, f.quotes)
	}
	switch {
	case f.separator == "tab" || f.separator == `\t`:
		f.layout.Separator = '\t'
	case utf8.RuneCountInString(f.separator) == 1 && !strings.ContainsAny(f.separator, "\"\r\n\ufffd"):
		f.layout.Separator, _ = utf8.DecodeRuneInString(f.separator)
	case set.Changed("separator"):
		return cli.UsageErrorf(`--separator %q: must be "tab" or one character other than a quote or a newline`, f.separator)
	}
	return nil
}
