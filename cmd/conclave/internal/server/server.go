package server

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"runtime"
	"syscall"

	"github.com/rs/zerolog"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/conversion"
	"github.com/conclavehq/conclave/cmd/conclave/internal/profiles"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/restart"
	"github.com/conclavehq/conclave/internal/security/openports"
	"github.com/conclavehq/conclave/node"
)

const serverHelp = `Run a node.

Without flags, this starts a single-node cluster that stores its data in
./default.conclave and serves clients on http://127.0.0.1:7400.

Every flag can also be set with an environment variable (CONCLAVE_DATA_DIR for
--data-dir) or in a YAML file (--config-file). A file cannot be combined with other
flags or their variables. --dev is only a flag, and ignores the environment.`

const serverExample = `  # A single node
  conclave server

  # A temporary node on free ports
  conclave server --dev

  # One node of three
  conclave server --name n1 --data-dir n1 \
    --listen-client-urls http://127.0.0.1:7410 --listen-peer-urls http://127.0.0.1:7411 \
    --initial-cluster n1=http://127.0.0.1:7411,n2=http://127.0.0.1:7421,n3=http://127.0.0.1:7431`

// Commands returns the server and etcd commands.
func Commands() []*cobra.Command {
	return []*cobra.Command{addDev(addRun(newServerCommand(), config.Default())), addRun(newEtcdCommand(), config.EtcdDefault())}
}

func newServerCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "server",
		Short:   "Run a node",
		Long:    serverHelp,
		Example: serverExample,
		Args:    cobra.NoArgs,
	}
}

// addRun adds the server's flags to cmd, with the given defaults, and makes it run a node.
func addRun(cmd *cobra.Command, defaults config.Server) *cobra.Command {
	cmd.SetUsageFunc(usageWithoutGlobalFlags)
	cmd.PersistentPreRunE = rejectClientFlags
	config.Flags(cmd.Flags(), defaults)
	cmd.Flags().Bool("version", false, "print the version and exit")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if wanted, _ := cmd.Flags().GetBool("version"); wanted {
			printEtcdVersion(cmd)
			return nil
		}
		settings, logger, err := prepare(cmd, os.Environ(), defaults)
		if err != nil {
			return err
		}
		return withExitCode(&settings, restart.AfterDamage[*cluster.DamageError](cmd.Context(), logger, func() error {
			return run(cmd.Context(), node.Options{Settings: settings, Debug: profiles.Handler(), Convert: conversion.Directory, Log: logger}, nil)
		}))
	}
	return cmd
}

// prepare loads the settings, and sets up the process for them.
func prepare(cmd *cobra.Command, environ []string, defaults config.Server) (config.Server, zerolog.Logger, error) {
	settings, err := config.Load(cmd.Flags(), environ, defaults)
	if err != nil {
		return settings, zerolog.Nop(), cli.AsUsage(err)
	}
	logger, err := node.NewLogger(settings, cmd.ErrOrStderr())
	if err != nil {
		return settings, logger, cli.AsUsage(err)
	}
	logger = logger.Hook(node.FirstFatal())
	for _, note := range settings.Notes {
		logger.Info().Msg(note)
	}
	for _, warning := range settings.Warnings {
		logger.Warn().Msg(warning)
	}
	// Dependencies write to the standard logger.
	log.SetFlags(0)
	log.SetOutput(node.StandardLog(logger))
	settings.Memory().TuneGC()
	if settings.ListenDebugURL == "" {
		// A program that links the profiles samples its allocations, even if it
		// does not serve them.
		runtime.MemProfileRate = 0
	}
	crashBySignal(logger)
	return settings, logger, nil
}

// run starts a node, passes it to started unless that is nil, and waits until it has stopped.
func run(ctx context.Context, opts node.Options, started func(*node.Node)) error {
	running, err := node.Start(ctx, opts)
	if ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx))) {
		opts.Log.Info().Msg("stopped during startup; the next start resumes it")
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot start: %w%s", err, startAdvice(err))
	}
	notifying, stop := context.WithCancelCause(ctx)
	defer stop(errNodeEnded)
	go notifySystemd(notifying, running, opts.Log)
	if started != nil {
		started(running)
	}
	return running.Wait(ctx)
}

// withExitCode sets the exit code of an error after which the node must not be restarted. In etcd mode,
// a removed member exits with 0, as in etcd, so that Restart=on-failure does not restart it.
func withExitCode(settings *config.Server, err error) error {
	if _, ok := errors.AsType[*api.ForceRejectedError](err); ok {
		return cli.AsUsage(err)
	}
	if _, ok := errors.AsType[*openports.Error](err); ok {
		return cli.AsUsage(err)
	}
	if removed, ok := errors.AsType[*api.RemovedError](err); ok {
		if settings.AsEtcd {
			return cli.Exit(cli.ExitOK, removed.Error())
		}
		return cli.Exit(cli.ExitRemoved, removed.Error())
	}
	return err
}

// startAdvice returns a remedy for a startup error whose message has none.
func startAdvice(err error) string {
	if errors.Is(err, syscall.ENOSPC) {
		return "; no data is lost: free some disk space and start the node again"
	}
	return ""
}

// rejectClientFlags rejects the flags of client commands.
func rejectClientFlags(cmd *cobra.Command, _ []string) error {
	var err error
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			err = cli.UsageErrorf("server: --%s is for client commands only: see conclave server --help", f.Name)
		}
	})
	return err
}

// usageWithoutGlobalFlags omits the flags that apply only to client commands. It is not a template, because
// a program that can execute one keeps the exported methods of all its types.
func usageWithoutGlobalFlags(cmd *cobra.Command) error {
	usage := "Usage:\n  " + cmd.UseLine()
	if cmd.HasExample() {
		usage += "\n\nExamples:\n" + cmd.Example
	}
	_, err := fmt.Fprintf(cmd.OutOrStderr(), "%s\n\nFlags:\n%s", usage, cmd.LocalFlags().FlagUsages())
	return err
}
