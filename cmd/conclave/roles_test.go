package main

import (
	"bytes"
	"errors"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/format/archive"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const manualPath = "../../docs/recipes/auth.md"

// manualRoles has the manual's smallest roles by command, such as "put" or "put --prev-kv".
type manualRoles map[string][]profile.Task

func readRoles(path string) (manualRoles, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	_, table, _ := strings.Cut(string(text), "| Commands | Permissions |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	roles, code := manualRoles{}, regexp.MustCompile("`([^`]+)`")
	for row := range strings.Lines(table) {
		commands, permissions, _ := strings.Cut(row, " | ")
		var tasks []profile.Task
		for _, permission := range code.FindAllStringSubmatch(permissions, -1) {
			tasks = append(tasks, profile.Task(permission[1]))
		}
		for _, command := range code.FindAllStringSubmatch(commands, -1) {
			roles[command[1]] = tasks
		}
	}
	return roles, nil
}

// parseCommand finds the command of a command line and parses its flags. It ignores usage
// errors, which the real run reports.
func parseCommand(a *cli.App, args []string) *cobra.Command {
	root := newRootCommand(a)
	if len(args) > 1 && args[0] == cobra.ShellCompRequestCmd {
		args = []string{args[1], "list"} // completion lists names
	}
	cmd, rest, err := root.Find(args)
	if err != nil {
		return root
	}
	_ = cmd.ParseFlags(rest)
	return cmd
}

func commandName(cmd *cobra.Command) string {
	return strings.TrimPrefix(cmd.CommandPath(), "conclave ")
}

// row returns the most specific row for a command and its flags.
func (r manualRoles) row(cmd *cobra.Command) (tasks []profile.Task, found bool) {
	name := commandName(cmd)
	var keys []string
	cmd.Flags().Visit(func(f *pflag.Flag) {
		keys = append(keys, name+" --"+f.Name+" "+f.Value.String(), name+" --"+f.Name)
	})
	for _, key := range append(keys, name, strings.Fields(name)[0]) {
		if tasks, found = r[key]; found {
			break
		}
	}
	return slices.Clone(tasks), found
}

// tasks adds to row what the manual says in prose.
func (r manualRoles) tasks(cmd *cobra.Command) []profile.Task {
	switch commandName(cmd) {
	case "lease grant", "lease keep-alive": // a lease belongs to the user who attaches keys to it
		return r["put"]
	case "snapshot restore":
		if file, err := os.Stat(cmd.Flags().Arg(0)); err == nil && file.Mode().IsRegular() {
			data, _ := os.ReadFile(cmd.Flags().Arg(0))
			if _, err := archive.NewReader(bytes.NewReader(data)); !errors.Is(err, archive.ErrForeign) {
				return r["import"]
			}
		}
	}
	tasks, _ := r.row(cmd)
	if guards := cmd.Flags().Lookup("guard"); guards != nil {
		for kind, task := range map[string]profile.Task{
			"mutex:": profile.ReadMutexes, "election:": profile.ReadElections, "claim:": profile.ReadQueues, "partition:": profile.ReadPartitions,
		} {
			if strings.Contains(guards.Value.String(), kind) {
				tasks = append(tasks, task)
			}
		}
	}
	return tasks
}

func TestManualNamesARoleForEveryCommand(t *testing.T) {
	roles, err := readRoles(manualPath)
	if err != nil {
		t.Fatal(err)
	}
	offline := []string{"server", "etcd", "cert", "completion", "help", "version", "snapshot status", "outbox tables", "outbox replay", "fence tables", "partitions locate"}
	var visit func(*cobra.Command)
	visit = func(cmd *cobra.Command) {
		if cmd.Hidden || slices.Contains(offline, commandName(cmd)) {
			return
		}
		if _, found := roles.row(cmd); !found && !cmd.HasSubCommands() {
			t.Errorf("%s names no role for %q", manualPath, commandName(cmd))
		}
		for _, sub := range cmd.Commands() {
			visit(sub)
		}
	}
	visit(newRootCommand(cli.New(nil, nil, nil, nil)))
}
