package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/internal/config"
)

const rootHelp = `Conclave is a coordination service: locks, elections, queues, leases, a service
registry and versioned keys.

  conclave server                      runs a node
  conclave put greeting hello          writes a key

All commands but server are clients. --endpoints (or CONCLAVE_ENDPOINTS) lists the
nodes; any of them will do.

Exit codes: 0 success · 1 failed or refused · 2 wrong usage · 3 the service cannot
be reached or has no majority · 4 a lock, leadership or session was lost while a
command ran under it · 127 that command cannot be started. An error is one line on
standard error.`

// run runs the program and returns its exit code.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	a := &app{in: stdin, out: stdout, stderr: stderr, signals: listen(args)}
	root := newRootCommand(a)
	if len(args) > 2 && args[0] == "etcd" && isEtcdProxy(args[1]) {
		args = args[:2] // reject the subcommand, not its flags
	}
	if isServer(args) {
		if server, _, err := root.Find(args[:1]); err == nil {
			args = twoDashes(args, server.Flags())
		}
	}
	root.SetArgs(args)
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	a.close()
	if err == nil {
		return exitOK
	}
	text, code := a.explain(ctx, err)
	if text != "" {
		fmt.Fprintf(stderr, "conclave: %s\n", text)
	}
	return code
}

func newRootCommand(a *app) *cobra.Command {
	var versionOnly bool
	root := &cobra.Command{
		Use:           "conclave",
		Short:         "Locks, elections, queues, leases, services and versioned keys",
		Long:          rootHelp,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          noSuchCommand,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if versionOnly {
				return a.printVersion()
			}
			return cmd.Help()
		},
	}
	root.Flags().BoolVar(&versionOnly, "version", false, "print the version of this program")
	root.CompletionOptions.HiddenDefaultCmd = false
	root.SetFlagErrorFunc(wrongFlag)
	a.flags(root.PersistentFlags())
	offer(root, "write-out", formatSimple, formatJSON, formatTable)
	root.PersistentPreRunE = a.check

	servers := []*cobra.Command{serves(newServerCommand(), config.Default()), serves(newEtcdCommand(), config.EtcdDefault())}
	for _, server := range servers { // the global flags are for client commands
		server.SetHelpTemplate(withoutGlobalFlags(server.HelpTemplate()))
		server.SetUsageTemplate(withoutGlobalFlags(server.UsageTemplate()))
	}

	root.AddGroup(
		&cobra.Group{ID: "keys", Title: "Keys and leases:"},
		&cobra.Group{ID: "recipes", Title: "Coordination:"},
		&cobra.Group{ID: "cluster", Title: "Cluster:"},
	)
	add := func(group string, commands ...*cobra.Command) {
		for _, c := range commands {
			c.GroupID = group
			root.AddCommand(c)
		}
	}
	add("keys", keyCommands(a)...)
	add("recipes", recipeCommands(a)...)
	add("cluster", servers...)
	add("cluster", clusterCommands(a)...)
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		switch c.Name() {
		case "completion":
			c.Args, c.RunE = noSuchCommand, showHelp
		case "help":
			c.Args = noSuchTopic
		}
	}
	strict(root)
	decimalFlags(root)
	return root
}

// strict turns the errors of cobra's own argument checks into usage errors.
func strict(cmd *cobra.Command) {
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			err := check(cmd, args)
			if err == nil || errors.As(err, new(usageError)) {
				return err
			}
			return usageErrorf("%w: %s", err, see(cmd))
		}
	}
	for _, below := range cmd.Commands() {
		strict(below)
	}
}

// newGroup makes a command that only has subcommands, e.g. `conclave lease`.
func newGroup(name, short, long string, commands ...*cobra.Command) *cobra.Command {
	group := &cobra.Command{
		Use:   name,
		Short: short,
		Long:  long,
		Args:  noSuchCommand,
		RunE:  showHelp,
	}
	group.AddCommand(commands...)
	return group
}

func showHelp(cmd *cobra.Command, _ []string) error { return cmd.Help() }

// usageError is a command line that cannot be understood.
type usageError struct{ err error }

func (e usageError) Error() string { return e.err.Error() }
func (e usageError) Unwrap() error { return e.err }

func usageErrorf(format string, args ...any) error { return usageError{fmt.Errorf(format, args...)} }

// noSuchCommand rejects the arguments of a command that only has subcommands.
func noSuchCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if here := calledHere(args); here != "" && !cmd.HasParent() {
		return usageErrorf("unknown command %q; here it is: %s", cmd.CommandPath()+" "+args[0], here)
	}
	hint := ""
	if other := otherWord(cmd, args[0]); cmd.HasParent() && other != "" {
		hint = fmt.Sprintf(" (did you mean %q?)", other)
	}
	for cmd.SuggestionsMinimumDistance = 1; hint == "" && cmd.SuggestionsMinimumDistance <= 2; cmd.SuggestionsMinimumDistance++ {
		if near := slices.DeleteFunc(cmd.SuggestionsFor(args[0]), deletes); len(near) > 0 {
			hint = fmt.Sprintf(" (did you mean %q?)", near[0])
		}
	}
	return usageErrorf("unknown command %q%s: %s", cmd.CommandPath()+" "+args[0], hint, see(cmd))
}

// noSuchTopic rejects help for a command that does not exist.
func noSuchTopic(cmd *cobra.Command, args []string) error {
	topic, rest, err := cmd.Root().Find(args)
	if err != nil || topic == nil {
		return noSuchCommand(cmd.Root(), args)
	}
	if len(rest) > 0 {
		return noSuchCommand(topic, rest)
	}
	return nil
}

// title returns a command's name for a message that begins with "conclave: ".
func title(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), "conclave ")
}

// see returns where to find help. The operations of txn have none of their own.
func see(cmd *cobra.Command) string {
	for cmd.Hidden && cmd.HasParent() {
		cmd = cmd.Parent()
	}
	return "see " + cmd.CommandPath() + " --help"
}

// wrongFlag replaces an error of the flag library by one with a hint.
func wrongFlag(cmd *cobra.Command, err error) error {
	var (
		unknown *pflag.NotExistError
		missing *pflag.ValueRequiredError
		invalid *pflag.InvalidValueError
	)
	switch {
	case errors.As(err, &unknown):
		if args := cmd.Flags().Args(); cmd.HasAvailableSubCommands() && len(args) > 0 {
			return noSuchCommand(cmd, args) // the flag belongs to it
		}
		name, short := unknown.GetSpecifiedName(), unknown.GetSpecifiedShortnames()
		hint := see(cmd)
		if strings.Contains(cmd.Use, "[-- COMMAND") && cmd.Flags().NArg() > 1 {
			hint = "put -- before the command to run, or " + hint
		}
		switch {
		case short == "":
			return usageErrorf("%s: unknown flag --%s: %s", title(cmd), name, hint)
		case strings.Trim(name, "0123456789.") == "":
			return usageErrorf("%s: -%s looks like a flag: put -- before it if it is a value", title(cmd), short)
		}
		return usageErrorf("%s: unknown flag -%s: %s", title(cmd), name, hint)
	case errors.As(err, &missing):
		return usageErrorf("--%s needs a value: %s", missing.GetFlag().Name, see(cmd))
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
		return usageErrorf("%s %q: %s", name, invalid.GetValue(), why)
	}
	return usageErrorf("%w: %s", err, see(cmd))
}

// withoutGlobalFlags cuts the section of inherited flags from a cobra template.
func withoutGlobalFlags(template string) string {
	const begin, end = "{{if .HasAvailableInheritedFlags}}", "{{end}}"
	before, rest, ok := strings.Cut(template, begin)
	if !ok {
		return template
	}
	_, after, _ := strings.Cut(rest, end)
	return before + after
}
