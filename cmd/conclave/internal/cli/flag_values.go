package cli

import (
	"errors"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/text/units"
)

var (
	// singleFlags matches the flags that take one file, one directory, or a whole list.
	singleFlags  = regexp.MustCompile(`(^|-)(file|dir|cacert|cert|key|urls|cluster)$`)
	leadingZeros = regexp.MustCompile(`^([+-]?)0+([0-9])`)

	errRepeated = errors.New("the flag is repeated with another value, but takes only one; remove one of them, or run the command for each")
)

// WrapFlags gives the flags of cmd and its subcommands the rules of flagValue.
func WrapFlags(cmd *cobra.Command) {
	for _, set := range []*pflag.FlagSet{cmd.PersistentFlags(), cmd.Flags()} {
		set.VisitAll(func(f *pflag.Flag) {
			kind := f.Value.Type()
			_, repeatable := f.Value.(*config.Repeatable) // a node only logs a repeated flag
			if !repeatable && (kind == "string" && singleFlags.MatchString(f.Name) || kind == "duration" || isInteger(kind)) {
				f.Value = flagValue{f.Value, f}
			}
			if f.DefValue == "0s" {
				f.DefValue = "0" // the help omits only this zero of a wrapped flag
			}
		})
	}
	for _, below := range cmd.Commands() {
		WrapFlags(below)
	}
}

func isInteger(kind string) bool { return strings.Contains(kind, "int") }

// flagValue rejects a second file or list instead of dropping the first, and accepts the units of
// configuration files. It parses 010 as ten, like positional arguments; pflag parses it as octal.
type flagValue struct {
	pflag.Value
	flag *pflag.Flag
}

func (v flagValue) Set(text string) error {
	if v.Type() == "string" && v.flag.Changed && v.String() != "" && v.String() != text {
		return errRepeated
	}
	if isInteger(v.Type()) {
		text = leadingZeros.ReplaceAllString(text, "$1$2")
	}
	return v.Value.Set(units.Normalize(v.flag.Name, v.Type(), text))
}
