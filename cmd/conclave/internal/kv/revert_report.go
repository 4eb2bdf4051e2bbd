package kv

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

// skipAdvice explains the reasons for skipping a key.
var skipAdvice = map[conclave.RevertOutcome]string{
	conclave.RevertChanged: "that changed again meanwhile; --overwrite discards those changes",
	conclave.RevertNew:     "that did not exist then; --delete-new deletes such keys",
	conclave.RevertLeased:  "with a lease; --leased includes such keys",
	conclave.RevertExpired: "whose lease has ended",
	conclave.RevertLock:    "of etcd locks or elections, which their clients must acquire again",
}

// revertReport is the output of revert. The simple format prints the keys of each step at once, and
// does not keep them.
type revertReport struct {
	app   *cli.App
	skips map[conclave.RevertOutcome]int64

	Prefix   string            `json:"prefix"`
	To       conclave.Revision `json:"to_revision"`
	Until    conclave.Revision `json:"until_revision,omitempty"`
	DryRun   bool              `json:"dry_run"`
	Complete bool              `json:"complete"`
	Restored int64             `json:"restored"`
	Deleted  int64             `json:"deleted"`
	Skipped  int64             `json:"skipped"`
	Keys     []revertedJSON    `json:"keys"`
}

type revertedJSON struct {
	Key    output.Text `json:"key"`
	Action string      `json:"action"`
	Reason string      `json:"reason,omitempty"`
}

func newRevertReport(a *cli.App, prefix string, dryRun bool) *revertReport {
	return &revertReport{app: a, skips: map[conclave.RevertOutcome]int64{}, Prefix: prefix, DryRun: dryRun, Keys: []revertedJSON{}}
}

func (r *revertReport) add(step conclave.RevertStep) error {
	r.To, r.Until = step.To, step.Until
	lines := bufio.NewWriter(r.app.Stdout())
	for _, key := range step.Keys {
		view, why := revertedJSON{Key: output.Text(key.Key)}, ""
		switch key.Outcome {
		case conclave.RevertRestored:
			view.Action = "restore"
			r.Restored++
		case conclave.RevertDeleted:
			view.Action = "delete"
			r.Deleted++
		default:
			view.Action, view.Reason, why = "skip", string(key.Outcome), fmt.Sprintf(" (%s)", key.Outcome)
			r.Skipped++
			r.skips[key.Outcome]++
		}
		if r.app.Format() == output.Simple {
			fmt.Fprintf(lines, "%-8s %s%s\n", view.Action, output.Printable(key.Key), why)
		} else {
			r.Keys = append(r.Keys, view)
		}
	}
	return lines.Flush()
}

func (r *revertReport) print() error {
	result := output.Result{Data: r, Header: []string{"KEY", "ACTION", "REASON"}, Plain: func(w io.Writer) { fmt.Fprintln(w, r.summary()) }}
	if r.app.Format() == output.Table {
		for _, key := range r.Keys {
			result.Rows = append(result.Rows, []string{string(key.Key), key.Action, key.Reason})
		}
		r.app.Notef("%s", r.summary())
	}
	if err := r.app.Print(result); err != nil || !r.Complete {
		return err
	}
	var skipped []string
	for _, reason := range slices.Sorted(maps.Keys(r.skips)) {
		skipped = append(skipped, output.Count(r.skips[reason], "key")+" "+skipAdvice[reason])
	}
	report := r.app.Incomplete
	if r.DryRun || r.keepsOnlyLaterChanges() {
		report = r.app.Notef
	}
	if len(skipped) > 0 {
		report("skipping %s", strings.Join(skipped, "; also skipping "))
	}
	if r.Restored+r.Deleted+r.Skipped == 0 {
		r.app.Notef("nothing to revert; if keys are missing, check the namespace and the prefix, or select an earlier state; " +
			"use --rev if the cluster's clocks were wrong")
	}
	return nil
}

// keepsOnlyLaterChanges reports whether a revert has undone a mistake, and skipped only what --until asks it to keep.
func (r *revertReport) keepsOnlyLaterChanges() bool {
	return r.Until != 0 && r.Restored+r.Deleted > 0 && r.Skipped == r.skips[conclave.RevertChanged]
}

func (r *revertReport) summary() string {
	format := "reverted to revision %d: %d restored, %d deleted, %d skipped"
	if r.DryRun {
		format = "dry run for revision %d: %d to restore, %d to delete, %d to skip"
	}
	if !r.Complete {
		format += " (incomplete)"
	} else if !r.DryRun && r.Restored+r.Deleted == 0 {
		format += "; nothing was changed"
	}
	return fmt.Sprintf(format, r.To, r.Restored, r.Deleted, r.Skipped)
}
