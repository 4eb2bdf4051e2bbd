package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cmd/conclave/internal/conversion"
	"github.com/conclavehq/conclave/cmd/conclave/internal/profiles"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/node"
)

const serverHelp = `Run a node.

Without flags, it is a complete single node that keeps its data in
./default.conclave and serves clients on http://127.0.0.1:7400.

Every flag can also be set by a variable (--data-dir is CONCLAVE_DATA_DIR) or in a
YAML file (--config-file). With a file, flags and variables are ignored with a warning.`

const serverExample = `  # A single node
  conclave server

  # One node of three
  conclave server --name n1 --data-dir n1 \
    --listen-client-urls http://127.0.0.1:7410 --listen-peer-urls http://127.0.0.1:7411 \
    --initial-cluster n1=http://127.0.0.1:7411,n2=http://127.0.0.1:7421,n3=http://127.0.0.1:7431`

func newServerCommand() *cobra.Command {
	return &cobra.Command{
		Use:     "server",
		Short:   "Run a node",
		Long:    serverHelp,
		Example: serverExample,
		Args:    cobra.NoArgs,
	}
}

// serves makes a command run a node with the defaults.
func serves(cmd *cobra.Command, defaults config.Server) *cobra.Command {
	config.Flags(cmd.Flags(), defaults)
	cmd.Flags().Bool("version", false, "print the version and end")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if wanted, _ := cmd.Flags().GetBool("version"); wanted {
			printEtcdVersion(cmd)
			return nil
		}
		settings, err := config.Load(cmd.Flags(), os.Environ(), defaults)
		if err != nil {
			return usageError{err}
		}
		logger, err := node.NewLogger(settings, cmd.ErrOrStderr())
		if err != nil {
			return usageError{err}
		}
		for _, note := range settings.Notes {
			logger.Info().Msg(note)
		}
		for _, warning := range settings.Warnings {
			logger.Warn().Msg(warning)
		}
		// Dependencies write to the standard logger.
		log.SetFlags(0)
		log.SetOutput(node.StandardLog(logger))
		leaveGCRoom()
		if settings.ListenDebugURL == "" {
			// A program that links the profiles samples its allocations, even if it
			// does not serve them.
			runtime.MemProfileRate = 0
		}
		running, err := node.Start(cmd.Context(), node.Options{
			Settings: settings,
			Debug:    profiles.Handler(),
			Convert:  conversion.Directory,
			Log:      logger,
		})
		if stop := cmd.Context(); stop.Err() != nil && (errors.Is(err, stop.Err()) || errors.Is(err, context.Cause(stop))) {
			logger.Info().Msg("stopped before the start was complete; the next start continues it")
			return nil
		}
		if err != nil {
			return asEtcdExits(&settings, fmt.Errorf("cannot start: %w%s", err, startAdvice(err)))
		}
		go tellSystemd(cmd.Context(), running, logger)
		return asEtcdExits(&settings, running.Wait(cmd.Context()))
	}
	return cmd
}

// asEtcdExits makes a removed member exit with code 0 in etcd mode, as etcd does, so that
// Restart=on-failure does not start it again.
func asEtcdExits(settings *config.Server, err error) error {
	if removed, ok := errors.AsType[*cluster.RemovedError](err); ok && settings.AsEtcd {
		return &exitError{exitOK, removed.Error()}
	}
	return err
}

// startAdvice returns what to do about an error that does not say so itself.
func startAdvice(err error) string {
	if errors.Is(err, syscall.ENOSPC) {
		return "; nothing is lost: free some disk space and start the node again"
	}
	return ""
}
