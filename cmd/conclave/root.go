package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"github.com/conclavehq/conclave/cmd/conclave/internal/admin"
	"github.com/conclavehq/conclave/cmd/conclave/internal/apply"
	"github.com/conclavehq/conclave/cmd/conclave/internal/auth"
	"github.com/conclavehq/conclave/cmd/conclave/internal/barrier"
	"github.com/conclavehq/conclave/cmd/conclave/internal/bench"
	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/counter"
	"github.com/conclavehq/conclave/cmd/conclave/internal/election"
	"github.com/conclavehq/conclave/cmd/conclave/internal/founded"
	"github.com/conclavehq/conclave/cmd/conclave/internal/history"
	"github.com/conclavehq/conclave/cmd/conclave/internal/kv"
	"github.com/conclavehq/conclave/cmd/conclave/internal/mutex"
	"github.com/conclavehq/conclave/cmd/conclave/internal/outbox"
	"github.com/conclavehq/conclave/cmd/conclave/internal/partition"
	"github.com/conclavehq/conclave/cmd/conclave/internal/queue"
	"github.com/conclavehq/conclave/cmd/conclave/internal/rate"
	"github.com/conclavehq/conclave/cmd/conclave/internal/registry"
	"github.com/conclavehq/conclave/cmd/conclave/internal/server"
	"github.com/conclavehq/conclave/cmd/conclave/internal/snapshot"
	"github.com/conclavehq/conclave/cmd/conclave/internal/why"
	"github.com/conclavehq/conclave/internal/version"
)

const rootHelp = `Conclave is a coordination service with locks, elections, queues, leases, a service
registry and a versioned key-value store.

  conclave server                      run a node
  conclave put greeting hello          write a key

All commands except server and etcd are clients or offline tools. Clients connect to
any of the nodes in --endpoints (or CONCLAVE_ENDPOINTS).

Exit codes:
  0    success
  1    the operation failed, was rejected or is incomplete
  2    invalid command line or input
  3    the cluster is unreachable, has no quorum, is overloaded, or is at a disk limit, memory
       limit or size quota
  4    a lock, leadership, registration, job or lease was lost while it was held
  5    server: the node was removed from its cluster (0 in etcd mode)
  7    the answer is no: a condition is false, a key is missing, a lock is taken, a rate limit
       or a bound is reached, or --wait has timed out
  127  the child command cannot be started

A command that runs a child command exits with the child's exit code. Errors are
printed as one line on standard error.`

// run runs the program and returns its exit code.
func run(ctx context.Context, args []string, stdin io.Reader, stdout, stderr io.Writer) int {
	a := cli.New(stdin, stdout, stderr, listen(args))
	a.AsEtcdctl = programName(os.Args[0]) == "etcdctl"
	defer a.FlushMessages()
	root := newRootCommand(a)
	root.SetArgs(server.NormalizeArgs(root, args))
	root.SetIn(stdin)
	root.SetOut(stdout)
	root.SetErr(stderr)
	err := root.ExecuteContext(ctx)
	a.Close()
	if err == nil {
		return a.SuccessCode()
	}
	cli.ReportRejection(err)
	text, code := a.Explain(ctx, err)
	if text != "" {
		a.Logf("%s", text)
	}
	return code
}

func newRootCommand(a *cli.App) *cobra.Command {
	var versionOnly bool
	root := &cobra.Command{
		Use:           "conclave",
		Short:         "Locks, elections, queues, leases, services and versioned keys",
		Long:          rootHelp,
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          unknownRootCommand,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if versionOnly {
				return printVersion(a)
			}
			return cmd.Help()
		},
	}
	root.Flags().BoolVar(&versionOnly, "version", false, "print the version of this binary")
	root.CompletionOptions.HiddenDefaultCmd = false
	root.SetFlagErrorFunc(cli.FlagError)
	a.DefineFlags(root)

	root.AddGroup(
		&cobra.Group{ID: "keys", Title: "Keys and leases:"},
		&cobra.Group{ID: "recipes", Title: "Coordination:"},
		&cobra.Group{ID: "cluster", Title: "Cluster:"},
	)
	add := func(group string, commands ...[]*cobra.Command) {
		for _, c := range slices.Concat(commands...) {
			c.GroupID = group
			root.AddCommand(c)
		}
	}
	add("keys", kv.Commands(a))
	add("recipes", mutex.Commands(a), election.Commands(a), queue.Commands(a), registry.Commands(a), rate.Commands(a),
		counter.Commands(a), barrier.Commands(a), partition.Commands(a), outbox.Commands(a), why.Commands(a), history.Commands(a))
	add("cluster", server.Commands(), admin.Commands(a), auth.Commands(a, server.ResetRootCommand(a)), snapshot.Commands(a),
		apply.Commands(a), bench.Commands(a), []*cobra.Command{newVersionCommand(a), newManCommand(), founded.NewCommand()})
	root.InitDefaultHelpCmd()
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		switch c.Name() {
		case "completion":
			c.Args, c.RunE = cli.UnknownCommand, cli.ShowHelp
		case "help":
			c.Args = unknownTopic
		}
	}
	cli.WrapArgErrors(root)
	cli.WrapFlags(root)
	return root
}

// unknownTopic rejects help for a command that does not exist.
func unknownTopic(cmd *cobra.Command, args []string) error {
	topic, rest, err := cmd.Root().Find(args)
	if err != nil || topic == nil {
		return unknownRootCommand(cmd.Root(), args)
	}
	if !topic.HasParent() {
		return unknownRootCommand(topic, rest)
	}
	return cli.UnknownCommand(topic, rest)
}

// unknownRootCommand is cli.UnknownCommand, but also knows the commands of other tools.
func unknownRootCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if here := equivalent(args); here != "" {
		return cli.UsageErrorf("unknown command %q; the equivalent is: %s", cmd.CommandPath()+" "+args[0], here)
	}
	return cli.UnknownCommand(cmd, args)
}

func newVersionCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this binary",
		Args:  cli.Args(),
		RunE:  func(*cobra.Command, []string) error { return printVersion(a) },
	}
}

func printVersion(a *cli.App) error {
	platform := runtime.GOOS + "/" + runtime.GOARCH
	return a.PrintOne(
		map[string]string{"version": version.Version, "commit": version.Commit(), "go": runtime.Version(), "platform": platform},
		fmt.Sprintf("conclave %s (%s, %s)\ncommit %s", version.Version, runtime.Version(), platform, version.Commit()),
		[]string{"VERSION", "GO", "PLATFORM", "COMMIT"}, version.Version, runtime.Version(), platform, version.Commit())
}

// newManCommand returns the hidden command that generates man pages for packaging.
func newManCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "man DIR",
		Short:  "Write the manual pages to a directory",
		Hidden: true,
		Args:   cli.Args("DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			root := cmd.Root()
			root.DisableAutoGenTag = true
			return doc.GenManTree(root, &doc.GenManHeader{
				Section: "1", Source: "Conclave " + version.Version, Manual: "Conclave Manual",
			}, args[0])
		},
	}
}
