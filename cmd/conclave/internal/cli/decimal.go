package cli

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// DecimalFlags makes the integer flags of cmd and its subcommands parse 010 as ten, like positional
// arguments. By default, pflag parses it as octal.
func DecimalFlags(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if kind := strings.TrimPrefix(f.Value.Type(), "u"); kind == "int" || kind == "int32" || kind == "int64" {
			f.Value = decimal{f.Value}
		}
	})
	for _, below := range cmd.Commands() {
		DecimalFlags(below)
	}
}

var leadingZeros = regexp.MustCompile(`^([+-]?)0+([0-9])`)

// decimal is an integer flag that ignores leading zeros.
type decimal struct{ pflag.Value }

func (d decimal) Set(text string) error {
	return d.Value.Set(leadingZeros.ReplaceAllString(text, "$1$2"))
}
