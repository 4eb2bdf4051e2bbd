package kv

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	conclave "github.com/conclavehq/conclave/sdk"
)

const revertHelp = `Write the keys with a prefix back as they were at a revision or time. An empty PREFIX
selects all keys. The history must not have been compacted since.

Each key that differs is listed. These are skipped, and the exit code is then 1:

  changed   it changed again after the mistake; see --overwrite
  new       it did not exist then; see --delete-new
  leased    it has or had a lease; see --leased
  expired   its lease has ended
  lock      it belongs to a lock or election of an etcd client

The mistake ends at --until or --until-rev. Without them, each key's first change and first
deletion both count as the mistake, even if they were deliberate. Check that with --dry-run.
With them, keeping later changes is not a failure, unless no key is reverted.

TIME is 14:05:30, '2026-03-01 14:05', RFC 3339, or an age such as 10m. It selects a state
that is at most 100 ms older, by the cluster time.

Keys are written in batches, with new revisions; --timeout applies to each batch. An
interrupted revert is safe to repeat.`

const revertExample = `  conclave revert config/ --to 10m --dry-run
  conclave revert config/ --rev 41 --until-rev 42               # undo only revision 42
  conclave revert config/ --to 14:05 --overwrite --delete-new   # discard all later changes`

func newRevertCommand(a *cli.App) *cobra.Command {
	var o conclave.RevertOptions
	cmd := &cobra.Command{
		Use:     "revert PREFIX {--to TIME | --rev N}",
		Short:   "Write keys back from their history",
		Long:    revertHelp,
		Example: revertExample,
		Args:    cli.Args("PREFIX"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.ToTime, err = parsePoint(cmd, "to", "rev", o.To); err != nil {
				return err
			}
			if o.UntilTime, err = parsePoint(cmd, "until", "until-rev", o.Until); err != nil {
				return err
			}
			switch {
			case o.To == 0 && o.ToTime.IsZero():
				return cli.UsageErrorf("set --to or --rev to the last good state")
			case o.Until != 0 && o.Until <= o.To:
				return cli.UsageErrorf("--until-rev must be above --rev")
			case !o.UntilTime.IsZero() && !o.UntilTime.After(o.ToTime):
				return cli.UsageErrorf("--until must be later than --to")
			}
			if err := useClusterTime(cmd, a, &o); err != nil {
				return err
			}
			return revert(cmd.Context(), a, args[0], o)
		},
	}
	set := cmd.Flags()
	set.String("to", "", "`TIME` of the last good state")
	set.Int64Var((*int64)(&o.To), "rev", 0, "revision of the last good state")
	set.String("until", "", "`TIME` by which the mistake had ended; later changes are kept")
	set.Int64Var((*int64)(&o.Until), "until-rev", 0, "last revision of the mistake; later changes are kept")
	set.BoolVar(&o.DryRun, "dry-run", false, "list the keys, but change nothing")
	set.BoolVar(&o.Overwrite, "overwrite", false, "also revert keys that changed again after the mistake")
	set.BoolVar(&o.DeleteNew, "delete-new", false, "delete keys that did not exist then")
	set.BoolVar(&o.Leased, "leased", false, "also revert keys with leases; unsafe if an application uses them as locks")
	return cmd
}

// parsePoint checks two flags for one point in the history, and returns the time if that one is set.
func parsePoint(cmd *cobra.Command, timeFlag, revisionFlag string, revision conclave.Revision) (at time.Time, err error) {
	switch set := cmd.Flags(); {
	case set.Changed(timeFlag) && set.Changed(revisionFlag):
		err = cli.UsageErrorf("--%s and --%s cannot both be set", timeFlag, revisionFlag)
	case set.Changed(timeFlag):
		at, err = cli.ParsePastTime("--"+timeFlag, set.Lookup(timeFlag).Value.String(), time.Now())
	case set.Changed(revisionFlag) && revision < 1:
		err = cli.UsageErrorf("--%s %d: must be 1 or more", revisionFlag, revision)
	}
	return at, err
}

// clockTolerance is how far this machine's clock may be from the cluster time without a correction.
const clockTolerance = time.Second

// useClusterTime counts ages from the cluster time, which the history has, if this machine's clock differs.
func useClusterTime(cmd *cobra.Command, a *cli.App, o *conclave.RevertOptions) error {
	if o.ToTime.IsZero() && o.UntilTime.IsZero() {
		return nil
	}
	return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
		asked := time.Now()
		view, err := c.ClusterView(ctx)
		if err != nil {
			return err
		}
		ahead := time.Until(view.Now) // too small by the latency, so an age never selects a newer state
		if ahead <= clockTolerance && asked.Sub(view.Now) <= clockTolerance {
			return nil
		}
		a.Notef("the cluster time is %s, which is %v off this machine's clock; times and ages refer to the cluster time",
			view.Now.Local().Format(time.RFC3339), ahead.Abs().Round(time.Second))
		for flag, at := range map[string]*time.Time{"to": &o.ToTime, "until": &o.UntilTime} {
			if _, isAge := cli.ParseAge(cmd.Flags().Lookup(flag).Value.String()); isAge {
				*at = at.Add(ahead)
			}
		}
		if o.ToTime.After(view.Now) {
			return cli.UsageErrorf("--to is in the future by the cluster time; use an age such as 10m, or --rev")
		}
		return nil
	})
}

func revert(ctx context.Context, a *cli.App, prefix string, o conclave.RevertOptions) error {
	client, err := a.Dial(ctx)
	if err != nil {
		return err
	}
	report := newRevertReport(a, prefix, o.DryRun)
	for step, err := range client.Revert(ctx, prefix, o, conclave.WithStepTimeout(a.Timeout())) {
		if err == nil {
			o.To, o.Until = step.To, step.Until
			err = report.add(step)
		}
		if err != nil {
			return revertFailed(ctx, a, report, o, err)
		}
	}
	report.Complete = true
	return report.print()
}

// revertFailed prints how far a revert got, and returns its error with the next step.
func revertFailed(ctx context.Context, a *cli.App, report *revertReport, o conclave.RevertOptions, err error) error {
	if report.To != 0 {
		_ = report.print() // err takes precedence
	}
	message, code := a.Explain(ctx, err)
	rejection, _ := errors.AsType[*conclave.Error](err)
	// An age would select another state by then.
	repeat := "; to continue, repeat the command with" + pointFlag("to", "rev", o.ToTime, o.To) + pointFlag("until", "until-rev", o.UntilTime, o.Until)
	switch {
	case rejection != nil && errors.Is(err, conclave.ErrCompacted):
		cause, _, _ := strings.Cut(message, ";") // the server's advice is for watchers
		if o.To == 0 || o.Until == 0 && !o.UntilTime.IsZero() {
			cause += "; a revision may still select it, as the oldest history can lack times"
		}
		message = fmt.Sprintf("%s; the oldest state is --rev %d, and earlier ones can only come from a backup", cause, rejection.Revision)
	case errors.Is(err, conclave.ErrNoSpace), errors.Is(err, conclave.ErrQuotaExceeded):
		cause, _, _ := strings.Cut(message, ";") // the server advises a compaction
		message = cause + "; raise the limit or add space, but do not compact the history that the revert needs" + repeat
	case rejection != nil && rejection.Reason == "NOT_OWNER":
		message += "; omit --leased, or use a role with admin on leases"
	case !o.DryRun && (report.To != 0 || errors.Is(err, conclave.ErrOutcomeUnknown) || errors.Is(err, conclave.ErrLeaseNotFound)):
		message += repeat
	}
	return cli.Exit(code, message)
}

func pointFlag(timeFlag, revisionFlag string, at time.Time, revision conclave.Revision) string {
	switch {
	case revision != 0:
		return fmt.Sprintf(" --%s %d", revisionFlag, revision)
	case !at.IsZero():
		return fmt.Sprintf(" --%s %s", timeFlag, at.Format(time.RFC3339Nano))
	}
	return ""
}
