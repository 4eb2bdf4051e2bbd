package why

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/queue"
	conclave "github.com/conclavehq/conclave/sdk"
)

// format returns a sentence as one line without control characters. Its commands begin with program.
func format(program string, s conclave.Sentence) string {
	var line strings.Builder
	for _, phrase := range s.Phrases {
		switch p := phrase.(type) {
		case conclave.ResourceRef:
			line.WriteString(strconv.Quote(p.Name))
		case time.Time:
			line.WriteString(output.FormatTime(p))
		case conclave.ZonedTime:
			line.WriteString(queue.FormatScheduleTime(p.Time, p.Zone))
		case time.Duration:
			line.WriteString(output.FormatDuration(p))
		case conclave.CommandLine:
			line.WriteString(command(program, p))
		default:
			fmt.Fprint(&line, p)
		}
	}
	return output.Printable(output.OneLine(line.String()))
}

// command returns a command line for a shell. Arguments that look like flags come last, after --.
func command(program string, c conclave.CommandLine) string {
	var arguments []string
	for _, argument := range c.Arguments {
		arguments = append(arguments, output.ShellQuote(argument))
	}
	words := slices.Concat(arguments, []string{c.Rest})
	if slices.ContainsFunc(c.Arguments, func(argument string) bool { return strings.HasPrefix(argument, "-") }) {
		if words = slices.Concat([]string{"--"}, words); strings.HasPrefix(c.Rest, "--") && !strings.HasPrefix(c.Rest, "-- ") {
			words = slices.Concat([]string{c.Rest, "--"}, arguments)
		}
	}
	return strings.TrimSpace(program + " " + c.Command + " " + strings.Join(words, " "))
}
