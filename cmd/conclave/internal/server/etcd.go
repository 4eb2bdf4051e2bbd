package server

import (
	"fmt"
	"runtime"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/version"
	"github.com/conclavehq/conclave/rpc/etcd"
)

const etcdHelp = `Run a node as a drop-in replacement for etcd, with etcd's default ports (2379 and 2380)
and data directory (NAME.etcd). A link named etcd to this binary does the same, so existing
systemd units, pods and images keep their command lines.

etcd's flags, environment variables and configuration file are accepted. See also
conclave server --help.`

// newEtcdCommand returns the command that runs when the binary is invoked as etcd.
func newEtcdCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "etcd",
		Short: "Run a node as a drop-in replacement for etcd",
		Long:  etcdHelp,
		Args: func(_ *cobra.Command, args []string) error {
			switch {
			case len(args) == 0:
				return nil
			case isEtcdProxy(args[0]):
				return cli.UsageErrorf("%s is not supported: run etcd's own, which works in front of Conclave", args[0])
			}
			return cli.UsageErrorf("unknown argument %q: a value must follow a flag, as in --name n1", args[0])
		},
	}
}

// isEtcdProxy reports whether an argument is one of etcd's subcommands, which are not supported.
func isEtcdProxy(arg string) bool { return arg == "gateway" || arg == "grpc-proxy" }

// IsCommand reports whether the arguments start a node.
func IsCommand(args []string) bool {
	return len(args) > 0 && (args[0] == "server" || args[0] == "etcd")
}

// twoDashes rewrites long flags with a single dash, which etcd accepts, to use two.
func twoDashes(args []string, flags *pflag.FlagSet) []string {
	args = slices.Clone(args)
	for i := 1; i < len(args); i++ {
		name, _, withValue := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		f := flags.Lookup(name)
		if !strings.HasPrefix(args[i], "-") || len(name) < 2 || f == nil {
			continue
		}
		if !strings.HasPrefix(args[i], "--") {
			args[i] = "-" + args[i]
		}
		if !withValue && f.NoOptDefVal == "" {
			i++ // its value may look like a flag
		}
	}
	return args
}

// printEtcdVersion prints what scripts read from etcd --version.
func printEtcdVersion(cmd *cobra.Command) {
	fmt.Fprintf(cmd.OutOrStdout(), "etcd Version: %s\nGit SHA: %s\nGo Version: %s\nGo OS/Arch: %s/%s\nConclave Version: %s\n",
		etcd.Version, version.Commit(), runtime.Version(), runtime.GOOS, runtime.GOARCH, version.Version)
}

// NormalizeArgs rewrites the arguments of a server command so that etcd's command lines parse. It
// returns the arguments of any other command unchanged.
func NormalizeArgs(root *cobra.Command, args []string) []string {
	if len(args) > 2 && args[0] == "etcd" && isEtcdProxy(args[1]) {
		args = args[:2] // reject the subcommand, not its flags
	}
	if IsCommand(args) {
		if cmd, _, err := root.Find(args[:1]); err == nil {
			args = twoDashes(args, cmd.Flags())
		}
	}
	return args
}
