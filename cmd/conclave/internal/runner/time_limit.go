package runner

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// The server's bounds of a time limit.
const (
	minTimeLimit = 100 * time.Millisecond
	maxTimeLimit = 366 * 24 * time.Hour
)

// TimeLimitFlag is --time-limit, of a hold or a term.
type TimeLimitFlag time.Duration

// Define adds the flag to cmd. group is the command whose subcommand extend restarts the limit.
func (f *TimeLimitFlag) Define(cmd *cobra.Command, group string) {
	cmd.Flags().DurationVar((*time.Duration)(f), "time-limit", 0, `stop the command after this long without "conclave `+group+` extend" (default: no limit)`)
}

// Check returns a usage error if the server would reject the value.
func (f TimeLimitFlag) Check() error {
	if d := time.Duration(f); d != 0 && (d < minTimeLimit || d > maxTimeLimit) {
		return cli.UsageErrorf("--time-limit %s: must be %s to %s", d, minTimeLimit, output.FormatDuration(maxTimeLimit))
	}
	return nil
}

// Option returns the SDK's option.
func (f TimeLimitFlag) Option() conclave.TimeLimitOption {
	return conclave.WithTimeLimit(time.Duration(f))
}
