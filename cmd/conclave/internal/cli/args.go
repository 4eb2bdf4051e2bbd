package cli

import (
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/text/units"
	conclave "github.com/conclavehq/conclave/sdk"
)

const durationRule = "must be a duration with a unit, such as 10s, 500ms or 1h30m"

// neverEmpty lists the arguments that must not be empty.
var neverEmpty = []string{"NAME", "QUEUE", "SERVICE", "INSTANCE", "ADDRESS"}

// Args returns a validator for the positional arguments in a usage line, such as Args("NAME",
// "[VALUE]").
func Args(names ...string) cobra.PositionalArgs {
	required := 0
	for _, name := range names {
		if !strings.HasPrefix(name, "[") {
			required++
		}
	}
	return func(cmd *cobra.Command, args []string) error {
		if len(args) < required {
			return UsageErrorf("%s: %s is missing: %s", CommandName(cmd), names[len(args)], HelpHint(cmd))
		}
		if len(args) > len(names) {
			return UsageErrorf("%s: unexpected argument %q: %s", CommandName(cmd), args[len(names)], HelpHint(cmd))
		}
		for i, arg := range args {
			what := strings.Trim(names[i], "[]")
			if arg == "" && slices.Contains(neverEmpty, what) {
				return UsageErrorf("%s: %s is empty: %s", CommandName(cmd), what, HelpHint(cmd))
			}
			if what != "VALUE" && what != "BODY" && !utf8.ValidString(arg) {
				return UsageErrorf("%s %q is not valid UTF-8, as names and keys must be", what, arg)
			}
		}
		return nil
	}
}

// textFlags rejects flags that are not valid UTF-8.
func textFlags(cmd *cobra.Command) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if !utf8.ValidString(f.Value.String()) {
			err = UsageErrorf("--%s %q is not valid UTF-8", f.Name, f.Value.String())
		}
	})
	return err
}

// ArgsWithCommand is Args for commands that accept a trailing -- COMMAND.
func ArgsWithCommand(names ...string) cobra.PositionalArgs {
	check := Args(names...)
	return func(cmd *cobra.Command, args []string) error {
		own, command := SplitCommand(cmd, args)
		switch {
		case command == nil && len(own) > len(names):
			return UsageErrorf("%s: unexpected argument %q: put -- before the command to run", CommandName(cmd), own[len(names)])
		case command != nil && len(command) == 0:
			return UsageErrorf("%s: no command after --", CommandName(cmd))
		}
		return check(cmd, own)
	}
}

// SplitCommand separates a command's own arguments from the command line after --. Without --,
// command is nil.
func SplitCommand(cmd *cobra.Command, args []string) (own, command []string) {
	dash := cmd.ArgsLenAtDash()
	if dash < 0 {
		return args, nil
	}
	return args[:dash:dash], args[dash:]
}

// OptionalArg returns the first argument, or "" if there is none.
func OptionalArg(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}

// ParseDuration parses a duration argument. what names the argument in an error.
func ParseDuration(what, given string) (time.Duration, error) {
	d, ok := units.Duration(given)
	if !ok {
		return 0, UsageErrorf("%s %q: %s", what, given, durationRule)
	}
	return d, nil
}

// ParseNumber parses a token, lease ID, job ID or revision, all of which are positive.
func ParseNumber(what, given string) (int64, error) {
	n, err := strconv.ParseInt(given, 10, 64)
	if err != nil || n < 1 {
		return 0, UsageErrorf("%s %q: must be a whole number above 0", what, given)
	}
	return n, nil
}

// CheckNotNegative returns a usage error if one of the duration flags is negative.
func CheckNotNegative(cmd *cobra.Command, flags ...string) error {
	for _, name := range flags {
		if d, err := cmd.Flags().GetDuration(name); err == nil && d < 0 {
			return UsageErrorf("--%s %s: must be 0 or more", name, d)
		}
	}
	return nil
}

// Limits that the server enforces.
const (
	minTTL       = 100 * time.Millisecond
	MaxTTL       = 24 * time.Hour
	MaxWait      = 10 * time.Minute
	MaxLockDelay = time.Minute
	maxPriority  = 1000
)

// CheckPriority returns a usage error if --priority is out of range.
func CheckPriority(priority int) error {
	if priority < -maxPriority || priority > maxPriority {
		return UsageErrorf("--priority %d: must be -%d to %d", priority, maxPriority, maxPriority)
	}
	return nil
}

// CheckTTL returns a usage error if a TTL is out of range. what names the argument.
func CheckTTL(what string, ttl time.Duration) error {
	if ttl < minTTL || ttl > MaxTTL {
		return UsageErrorf("%s %s: must be %s to %s", what, output.FormatDuration(ttl), output.FormatDuration(minTTL), output.FormatDuration(MaxTTL))
	}
	return nil
}

// ParsePairs parses the NAME=VALUE values of a flag.
func ParsePairs(flag string, given []string) (map[string]string, error) {
	pairs := make(map[string]string)
	for _, pair := range given {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return nil, UsageErrorf("%s %q: must be NAME=VALUE", flag, pair)
		}
		pairs[name] = value
	}
	return pairs, nil
}

// ParseHold parses TOKEN or TOKEN/SLOT.
func ParseHold(text string) (conclave.Token, int, error) {
	number, of, shared := strings.Cut(text, "/")
	token, err := ParseNumber("token", number)
	slot := 0
	if shared && err == nil {
		if slot, err = strconv.Atoi(of); err != nil || slot < 0 {
			return 0, 0, UsageErrorf("slot %q: must be a whole number", of)
		}
	}
	return conclave.Token(token), slot, err
}

// CutLast splits s at its last colon and reports whether both parts are non-empty.
func CutLast(s string) (before, after string, ok bool) {
	i := strings.LastIndexByte(s, ':')
	if i <= 0 || i == len(s)-1 {
		return "", "", false
	}
	return s[:i], s[i+1:], true
}
