package main

import (
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// decimalFlags makes the integer flags of a command and its subcommands read 010 as ten, as
// arguments do. The flag library would read it as octal.
func decimalFlags(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if kind := strings.TrimPrefix(f.Value.Type(), "u"); kind == "int" || kind == "int32" || kind == "int64" {
			f.Value = decimal{f.Value}
		}
	})
	for _, below := range cmd.Commands() {
		decimalFlags(below)
	}
}

var leadingZeros = regexp.MustCompile(`^([+-]?)0+([0-9])`)

// decimal is an integer flag that ignores leading zeros.
type decimal struct{ pflag.Value }

func (d decimal) Set(text string) error {
	return d.Value.Set(leadingZeros.ReplaceAllString(text, "$1$2"))
}
