package runner

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// WaitFlags holds --wait and --busy-exit-code. Without --wait a command waits indefinitely; with 0
// it does not wait.
type WaitFlags struct {
	given bool
	bound time.Duration
	busy  BusyFlag
}

// Define adds the flags to cmd.
func (w *WaitFlags) Define(cmd *cobra.Command) {
	cmd.Flags().DurationVar(&w.bound, "wait", 0, "maximum time to wait; 0 does not wait (default: no limit)")
	w.busy.Define(cmd)
}

// Parse validates the flags and records whether --wait was given.
func (w *WaitFlags) Parse(cmd *cobra.Command) error {
	w.given = cmd.Flags().Changed("wait")
	if w.bound < 0 {
		return cli.UsageErrorf("--wait %s: must be 0 (do not wait) or more", w.bound)
	}
	return w.busy.Check()
}

// BusyFlag is --busy-exit-code, the exit code for a wait that timed out.
type BusyFlag int

// Define adds the flag to cmd.
func (b *BusyFlag) Define(cmd *cobra.Command) {
	cmd.Flags().IntVar((*int)(b), "busy-exit-code", cli.ExitNo, "exit code when --wait times out")
}

// Check returns a usage error if the value is not a valid exit code.
func (b *BusyFlag) Check() error {
	if *b < 0 || *b > 255 {
		return cli.UsageErrorf("--busy-exit-code %d: must be 0 to 255", *b)
	}
	return nil
}

// CheckMax rejects a timeout above the server's limit for wait queues.
func (w *WaitFlags) CheckMax() error {
	if w.bound > cli.MaxWait {
		return cli.UsageErrorf("--wait %s: must be at most %s; omit it to wait without limit", output.FormatDuration(w.bound), output.FormatDuration(cli.MaxWait))
	}
	return nil
}

// TimeoutError returns the error for a wait that timed out. holder may be nil.
func (w *WaitFlags) TimeoutError(what string, holder *conclave.Card) error {
	text := fmt.Sprintf("%s is still taken after %s", what, output.FormatDuration(w.bound))
	if w.bound == 0 {
		text = what + " is taken"
	}
	if holder != nil {
		text += ": held by " + holder.String()
	}
	return cli.Exit(int(w.busy), text+"; set a longer --wait")
}

// IsSet reports whether --wait was given.
func (w *WaitFlags) IsSet() bool { return w.given }

// Timeout returns the value of --wait.
func (w *WaitFlags) Timeout() time.Duration { return w.bound }

// BusyExitCode returns the exit code for a wait that timed out.
func (w *WaitFlags) BusyExitCode() int { return int(w.busy) }

// SetBusyExitCode overrides the default of --busy-exit-code.
func (w *WaitFlags) SetBusyExitCode(code int) { w.busy = BusyFlag(code) }
