package cli

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// WrapArgErrors turns the errors of cobra's own argument validators into usage errors, in cmd and
// its subcommands.
func WrapArgErrors(cmd *cobra.Command) {
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			err := check(cmd, args)
			if err == nil || errors.As(err, new(usageError)) {
				return err
			}
			return UsageErrorf("%w: %s", err, HelpHint(cmd))
		}
	}
	for _, below := range cmd.Commands() {
		WrapArgErrors(below)
	}
}

// NewGroup returns a command that only has subcommands, such as "conclave lease".
func NewGroup(name, short, long string, commands ...*cobra.Command) *cobra.Command {
	group := &cobra.Command{
		Use:   name,
		Short: short,
		Long:  long,
		Args:  UnknownCommand,
		RunE:  ShowHelp,
	}
	group.AddCommand(commands...)
	return group
}

// ShowHelp is a RunE function that prints the command's help.
func ShowHelp(cmd *cobra.Command, _ []string) error { return cmd.Help() }

// usageError reports an invalid command line.
type usageError struct{ err error }

func (e usageError) Error() string { return e.err.Error() }

func (e usageError) Unwrap() error { return e.err }

// UsageErrorf formats a usage error, which exits with ExitUsage.
func UsageErrorf(format string, args ...any) error { return AsUsage(fmt.Errorf(format, args...)) }

// AsUsage marks err as a usage error, which exits with ExitUsage.
func AsUsage(err error) error { return usageError{err} }

// UnknownCommand rejects any argument of a command that only has subcommands, and suggests a
// similar one.
func UnknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	hint := ""
	if other := synonym(cmd, args[0]); cmd.HasParent() && other != "" {
		hint = fmt.Sprintf(" (did you mean %q?)", other)
	}
	for cmd.SuggestionsMinimumDistance = 1; hint == "" && cmd.SuggestionsMinimumDistance <= 2; cmd.SuggestionsMinimumDistance++ {
		if near := slices.DeleteFunc(cmd.SuggestionsFor(args[0]), IsDestructive); len(near) > 0 {
			hint = fmt.Sprintf(" (did you mean %q?)", near[0])
		}
	}
	return UsageErrorf("unknown command %q%s: %s", cmd.CommandPath()+" "+args[0], hint, HelpHint(cmd))
}

// CommandName returns a command's path without the leading "conclave".
func CommandName(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), "conclave ")
}

// HelpHint returns a pointer to a command's help. A hidden command, such as an operation of txn,
// refers to its parent.
func HelpHint(cmd *cobra.Command) string {
	for cmd.Hidden && cmd.HasParent() {
		cmd = cmd.Parent()
	}
	return "see " + cmd.CommandPath() + " --help"
}

// FlagError turns an error of pflag into a usage error with a hint.
func FlagError(cmd *cobra.Command, err error) error {
	var (
		unknown *pflag.NotExistError
		missing *pflag.ValueRequiredError
		invalid *pflag.InvalidValueError
	)
	switch {
	case errors.As(err, &unknown):
		if args := cmd.Flags().Args(); cmd.HasAvailableSubCommands() && len(args) > 0 {
			return cmd.ValidateArgs(args) // the flag belongs to an unknown subcommand
		}
		name, short := unknown.GetSpecifiedName(), unknown.GetSpecifiedShortnames()
		hint := HelpHint(cmd)
		if strings.Contains(cmd.Use, "[-- COMMAND") && cmd.Flags().NArg() > 1 {
			hint = "put -- before the command to run, or " + hint
		}
		switch {
		case short == "":
			return UsageErrorf("%s: unknown flag --%s: %s", CommandName(cmd), name, hint)
		case strings.Trim(name, "0123456789.") == "":
			return UsageErrorf("%s: -%s looks like a flag: put -- before it if it is a value", CommandName(cmd), short)
		}
		return UsageErrorf("%s: unknown flag -%s: %s", CommandName(cmd), name, hint)
	case errors.As(err, &missing):
		return UsageErrorf("--%s needs a value: %s", missing.GetFlag().Name, HelpHint(cmd))
	case errors.As(err, &invalid):
		name, why := "--"+invalid.GetFlag().Name, invalid.Unwrap().Error()
		switch kind := invalid.GetFlag().Value.Type(); kind {
		case "int", "int32", "int64", "uint64", "uint32":
			why = "must be a whole number"
		case "duration":
			why = durationRule
		case "bool":
			why = "must be true or false"
		}
		return UsageErrorf("%s %q: %s", name, invalid.GetValue(), why)
	}
	return UsageErrorf("%w: %s", err, HelpHint(cmd))
}

// synonyms has the verbs that different command groups use for the same action, the most likely
// first.
var synonyms = [][]string{
	{"show", "stats", "get", "list", "status", "info", "describe"},
	{"list", "status", "ls"},
	{"add", "create", "put", "register", "grant", "save", "new", "incr"},
}

// synonym returns the subcommand of group that means the same as word, or "" if there is none.
func synonym(group *cobra.Command, word string) string {
	for _, words := range synonyms {
		if !slices.Contains(words, word) {
			continue
		}
		for _, other := range words {
			if slices.ContainsFunc(group.Commands(), func(c *cobra.Command) bool { return c.Name() == other }) {
				return other
			}
		}
	}
	return ""
}

// IsDestructive reports whether a command deletes or terminates something. Such a command is never
// suggested for a typo.
func IsDestructive(command string) bool {
	switch command {
	case "del", "delete", "remove", "revoke", "compact", "break", "cancel", "purge", "bury", "resign", "deregister", "drop", "drain":
		return true
	}
	return false
}
