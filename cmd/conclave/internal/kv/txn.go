package kv

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/fileutil"
	conclave "github.com/conclavehq/conclave/sdk"
)

const txnHelp = `Run an atomic transaction. Standard input has three sections, separated by blank lines:
the conditions, the operations to run if all conditions hold, and the operations to run
otherwise.

A condition compares a key, or all keys in [KEY, END), with =, !=, < or >:
  value("key") = "text"      mod("key") > "0"     (revision of the last write)
  version("key") = "1"       create("key") = "0"  (the key does not exist)
  lease("key") != "7"        value("a", "b") = "text"

A guard is a fencing check and does not select a branch. If its token is stale, the whole
transaction is rejected with exit code 1:
  holds("mutex") = "17"      holds("group", "40") = "23"
  leads("election") = "21"   claims("queue", "3") = "25"

The operations are put, get and del with their flags, and enqueue QUEUE BODY. An operation
cannot have its own --guard or --consistency s.

Quote arguments that contain spaces. "Double quotes" allow Go's escape sequences and
'single quotes' do not. A quoted argument can span several lines.

The output is SUCCESS if the conditions hold. Otherwise it is FAILURE, with exit code 7.`

const txnExample = `  conclave txn <<'END'
  version("config") = "0"
  holds("config-lock") = "17"

  put config 'first version'

  get config
  END

  conclave txn --guard mutex:invoice/42:17 < change.txt`

func newTxnCommand(a *cli.App) *cobra.Command {
	var (
		given       []string
		interactive bool
	)
	cmd := &cobra.Command{
		Use:     "txn",
		Short:   "Run an atomic transaction",
		Long:    txnHelp,
		Example: txnExample,
		Args:    cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			guards, err := parseGuards(given)
			if err != nil {
				return err
			}
			prompt := func(section string) {
				if interactive {
					fmt.Fprintf(a.Stderr(), "%s:\n", section)
				}
			}
			in := cli.Interruptible(cmd.Context(), a.Stdin())
			if !output.IsTerminal(a.Stdin()) {
				in = fileutil.Text(in)
			}
			written, err := parseTxn(in, prompt)
			if err != nil {
				return err
			}
			parts, err := written.parts()
			if err != nil {
				return err
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				txn := c.Txn().If(conditions(guards)...).If(parts.conditions...).Then(parts.success...).Else(parts.failure...)
				res, err := txn.Commit(ctx)
				if err != nil {
					return err
				}
				if !res.Succeeded && !a.AsEtcdctl {
					a.No("the conditions do not hold")
				}
				return printTxn(a, res)
			})
		},
	}
	cmd.Flags().BoolVarP(&interactive, "interactive", "i", false, "prompt for each section")
	defineGuards(cmd, &given)
	return cmd
}

func printTxn(a *cli.App, res *conclave.TxnResult) error {
	outcome := "FAILURE"
	if res.Succeeded {
		outcome = "SUCCESS"
	}
	data := map[string]any{"revision": res.Revision, "succeeded": res.Succeeded, "results": opViews(res.Results)}
	var rows [][]string
	for i, result := range res.Results {
		rows = append(rows, []string{outcome, fmt.Sprint(i + 1), opSummary(result)})
	}
	return a.Print(output.Result{Data: data, Header: []string{"OUTCOME", "OPERATION", "RESULT"}, Rows: rows, Plain: func(w io.Writer) {
		fmt.Fprintln(w, outcome)
		for _, result := range res.Results {
			fmt.Fprintln(w)
			printOp(w, result)
		}
	}})
}

// opJSON is the result of an operation. It is empty for a put without --prev-kv.
type opJSON struct {
	Range    []kvJSON       `json:"range,omitempty"`
	Count    *int64         `json:"count,omitempty"`
	Deleted  *int64         `json:"deleted,omitempty"`
	Previous []kvJSON       `json:"previous,omitempty"`
	Job      conclave.JobID `json:"job_id,omitempty"`
}

func opViews(results []conclave.OpResult) []opJSON {
	views := []opJSON{}
	for _, r := range results {
		var view opJSON
		switch {
		case r.Range != nil:
			view.Range, view.Count = kvViews(r.Range.KVs), &r.Range.Count
		case r.Deleted != nil:
			view.Previous, view.Deleted = kvViews(r.Deleted.Previous), &r.Deleted.Count
		case r.Previous != nil:
			view.Previous = []kvJSON{kvView(*r.Previous)}
		case r.Job != 0:
			view.Job = r.Job
		}
		views = append(views, view)
	}
	return views
}

func opSummary(r conclave.OpResult) string {
	switch {
	case r.Range != nil:
		return fmt.Sprintf("%d keys", r.Range.Count)
	case r.Deleted != nil:
		return fmt.Sprintf("%d deleted", r.Deleted.Count)
	case r.Job != 0:
		return fmt.Sprintf("job %d", r.Job)
	}
	return "OK"
}

func printOp(w io.Writer, r conclave.OpResult) {
	switch {
	case r.Range != nil && len(r.Range.KVs) == 0 && r.Range.Count > 0:
		fmt.Fprintln(w, r.Range.Count) // --count-only
	case r.Range != nil:
		printKVs(w, r.Range.KVs)
	case r.Deleted != nil:
		fmt.Fprintln(w, r.Deleted.Count)
		printKVs(w, r.Deleted.Previous)
	case r.Job != 0:
		fmt.Fprintln(w, r.Job)
	default:
		fmt.Fprintln(w, "OK")
		if r.Previous != nil {
			printKVs(w, []conclave.KV{*r.Previous})
		}
	}
}
