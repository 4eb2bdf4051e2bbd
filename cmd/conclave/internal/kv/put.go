package kv

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const putHelp = `Write a key. Without VALUE, the value is read from standard input.

--guard adds a fencing check. The write is rejected unless, at commit time:
  mutex:NAME:TOKEN               the mutex is held with this token
  mutex:NAME:TOKEN/SLOT          this slot of a shared mutex is held with this token
  election:NAME:TERM             this term of the election is current
  claim:QUEUE:JOB:RECEIPT        the job is claimed with this receipt
  partition:GROUP:NUMBER:TOKEN   the partition is assigned with this token`

const putExample = `  conclave put greeting hello
  conclave put config/app < app.yaml
  conclave put --lease $id worker/7 alive
  conclave put --guard mutex:invoice/42:17 invoice/42/state sent
  conclave put -- temperature -5`

func newPutCommand(a *cli.App) *cobra.Command {
	var (
		lease                    int64
		previous                 bool
		ignoreValue, ignoreLease bool
		given                    []string
	)
	cmd := &cobra.Command{
		Use:     "put KEY [VALUE]",
		Short:   "Write a key",
		Long:    putHelp,
		Example: putExample,
		Args:    cli.Args("KEY", "[VALUE]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			guards, err := parseGuards(given)
			if err != nil {
				return err
			}
			options, err := putOptions(cmd, lease, ignoreValue, ignoreLease)
			if err != nil {
				return err
			}
			value := ""
			switch {
			case ignoreValue && len(args) > 1:
				return cli.UsageErrorf("--ignore-value keeps the current value: omit %q", args[1])
			case len(args) > 1:
				value = args[1]
			case !ignoreValue:
				if value, err = a.ReadStdin(cmd.Context()); err != nil {
					return err
				}
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				if previous {
					return putPrevious(ctx, a, c, args[0], value, guards, options)
				}
				for _, guard := range guards {
					options = append(options, guard)
				}
				revision, err := c.Put(ctx, args[0], value, options...)
				if err != nil {
					return err
				}
				return printDone(a, revision)
			})
		},
	}
	set := cmd.Flags()
	set.Int64Var(&lease, "lease", 0, "attach the key to this lease")
	set.BoolVar(&previous, "prev-kv", false, "also print the previous key and value")
	set.BoolVar(&ignoreValue, "ignore-value", false, "keep the current value, for example to change the lease")
	set.BoolVar(&ignoreLease, "ignore-lease", false, "keep the current lease")
	defineGuards(cmd, &given)
	return cmd
}

func putOptions(cmd *cobra.Command, lease int64, ignoreValue, ignoreLease bool) ([]conclave.PutOption, error) {
	var options []conclave.PutOption
	if cmd.Flags().Changed("lease") {
		if lease < 1 {
			return nil, cli.UsageErrorf("--lease %d: must be the ID that conclave lease grant printed", lease)
		}
		options = append(options, conclave.WithLease(conclave.LeaseID(lease)))
	}
	if ignoreValue {
		options = append(options, conclave.KeepValue())
	}
	if ignoreLease {
		options = append(options, conclave.KeepLease())
	}
	return options, nil
}

// printDone prints OK, or the revision in JSON and tables.
func printDone(a *cli.App, revision conclave.Revision) error {
	return a.PrintOne(map[string]any{"revision": revision}, "OK", []string{"REVISION"}, revision.String())
}

// putPrevious uses a transaction, because that can return the previous value.
func putPrevious(ctx context.Context, a *cli.App, c *conclave.Client, key, value string, guards []conclave.Guard, options []conclave.PutOption) error {
	options = append(options, conclave.WithPrevious())
	res, err := c.Txn().If(conditions(guards)...).Then(conclave.OpPut(key, value, options...)).Commit(ctx)
	if err != nil {
		return err
	}
	data := map[string]any{"revision": res.Revision}
	var before []conclave.KV
	if kv := res.Results[0].Previous; kv != nil {
		before = append(before, *kv)
		data["previous"] = kvView(*kv)
	}
	return a.Print(output.Result{Data: data, Header: kvHead, Rows: kvRows(before), Plain: func(w io.Writer) {
		fmt.Fprintln(w, "OK")
		printKVs(w, before)
	}})
}
