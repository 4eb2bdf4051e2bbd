package main

import (
	"cmp"
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/test/rig/manual"
)

var update = flag.Bool("update", false, "write docs/commands.md instead of checking it")

// eachCommand visits a command and all that are below it.
func eachCommand(cmd *cobra.Command, visit func(*cobra.Command)) {
	visit(cmd)
	for _, sub := range cmd.Commands() {
		eachCommand(sub, visit)
	}
}

// TestReference checks that docs/commands.md has the current help. `make generate` runs it with -update.
func TestReference(t *testing.T) {
	root := newRootCommand(cli.New(nil, nil, nil, nil))
	var page strings.Builder
	page.WriteString("This page has the help of each command. [The CLI](cli.md) describes what they have in common.\n\n")
	fmt.Fprintf(&page, "## Global flags\n\n```text\n%s```\n\n", root.PersistentFlags().FlagUsages())
	eachCommand(root, func(cmd *cobra.Command) {
		if cmd == root || !cmd.IsAvailableCommand() || cmd.Parent().Name() == "completion" {
			return
		}
		level := strings.Count(cmd.CommandPath(), " ") + 1
		fmt.Fprintf(&page, "%s %s\n\n```text\n%s\n", strings.Repeat("#", level), cmd.CommandPath(), strings.TrimSpace(cmp.Or(cmd.Long, cmd.Short)))
		if !cmd.HasAvailableSubCommands() {
			fmt.Fprintf(&page, "\nUsage:\n  %s\n", cmd.UseLine())
		}
		if cmd.HasExample() {
			fmt.Fprintf(&page, "\nExamples:\n%s\n", cmd.Example)
		}
		isServer := cmd.Parent() == root && (cmd.Name() == "server" || cmd.Name() == "etcd")
		if flags := cmd.LocalFlags(); flags.HasAvailableFlags() && !isServer {
			fmt.Fprintf(&page, "\nFlags:\n%s", usages(flags))
		}
		page.WriteString("```\n\n")
		if isServer {
			page.WriteString("[Configuration](configuration.md) lists its flags.\n\n")
		}
	})
	manual.Generated(t, *update, "commands.md", "Commands", "make generate", "the commands' help", page.String())
}

// usages returns the help of flags, without trailing spaces.
func usages(flags *pflag.FlagSet) string {
	var out strings.Builder
	for line := range strings.Lines(flags.FlagUsages()) {
		out.WriteString(strings.TrimRight(line, " \n") + "\n")
	}
	return out.String()
}
