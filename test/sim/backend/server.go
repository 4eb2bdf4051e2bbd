//go:build linux && amd64

package backend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/pflag"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/restart"
	"github.com/conclavehq/conclave/node"
)

// server is `conclave server`, without the tuning of the garbage collector and the notifications of systemd.
func server(ctx context.Context, args, env []string, stderr io.Writer) int {
	if err := serve(ctx, args, env, stderr); err != nil {
		fmt.Fprintln(stderr, "conclave:", err)
		return 1
	}
	return 0
}

func loadSettings(args, env []string) (config.Server, error) {
	for _, variable := range env {
		if limit, ok := strings.CutPrefix(variable, "GOMEMLIMIT="); ok {
			args = append([]string{"--memory-limit", limit}, args...)
		}
	}
	flags := pflag.NewFlagSet("server", pflag.ContinueOnError)
	config.Flags(flags, config.Default())
	if err := flags.Parse(args); err != nil {
		return config.Server{}, err
	}
	return config.Load(flags, env, config.Default())
}

func serve(ctx context.Context, args, env []string, stderr io.Writer) error {
	settings, err := loadSettings(args, env)
	if err != nil {
		return err
	}
	logger, err := node.NewLogger(settings, stderr)
	if err != nil {
		return err
	}
	standardLog = new(node.StandardLog(logger))
	return restart.AfterDamage[*cluster.DamageError](ctx, logger, func() error { return runNode(ctx, node.Options{Settings: settings, Log: logger}) })
}

func runNode(ctx context.Context, opts node.Options) error {
	running, err := node.Start(ctx, opts)
	switch {
	case err == nil:
		return running.Wait(ctx)
	case errors.Is(err, ctx.Err()):
		return nil
	}
	return fmt.Errorf("cannot start: %w", err)
}
