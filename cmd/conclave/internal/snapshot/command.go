package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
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
	cmd := exec.CommandContext(ctx, s.command[0])
	for _, arg := range s.command[1:] {
		cmd.Args = append(cmd.Args, strings.ReplaceAll(arg, "{}", path))
	}
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = a.Stderr(), a.Stderr(), time.Second // standard output has the results
	err := cmd.Run()
	if err == nil {
		return nil
	}
	return cli.Exit(cli.ExitCommandFailed, fmt.Sprintf("%s is saved, but does not count as a backup, because %s has failed: %v", path, s.command[0], cmp.Or(context.Cause(ctx), err)))
}
