package snapshot

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
)

// runCommand runs the user's command for a finished file, if there is one. It must not hold up the next snapshots.
func (s *saving) runCommand(ctx context.Context, a *cli.App, path string) error {
	if len(s.command) == 0 {
		return nil
	}
	if limit := max(s.every, time.Minute); s.every > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, limit, fmt.Errorf("it was still running after %s", output.FormatDuration(limit)))
		defer cancel()
	}
	var args []string
	for _, arg := range s.command {
		args = append(args, strings.ReplaceAll(arg, "{}", path))
	}
	if err := runner.RunOnce(ctx, args, a.Stderr()); err != nil { // standard output has the results
		return cli.Exit(cli.ExitCommandFailed, fmt.Sprintf("%s is saved, but does not count as a backup, because %s has failed: %v", path, args[0], err))
	}
	return nil
}
