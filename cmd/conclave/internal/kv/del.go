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

const delHelp = `Delete a key, all keys with a prefix, or the range [KEY, RANGE-END), and print how
many were deleted. Deleting a missing key is not an error. conclave revert undoes a delete
until the history is compacted, but skips keys with leases by default.

An empty prefix is rejected; --from-key '' selects all keys. --guard works as in conclave put.`

const delExample = `  conclave del greeting
  conclave del --prefix --prev-kv config/
  conclave del --guard mutex:cleanup:17 --prefix uploads/`

func newDelCommand(a *cli.App) *cobra.Command {
	var (
		flags    spanFlags
		previous bool
		given    []string
	)
	cmd := &cobra.Command{
		Use:     "del KEY [RANGE-END]",
		Aliases: []string{"delete"},
		Short:   "Delete keys",
		Long:    delHelp,
		Example: delExample,
		Args:    cli.Args("KEY", "[RANGE-END]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			key, span, err := flags.options(args)
			if err == nil && !a.AsEtcdctl {
				err = flags.checkDelete(key)
			}
			if err != nil {
				return err
			}
			guards, err := parseGuards(given)
			if err != nil {
				return err
			}
			var options []conclave.DeleteOption
			for _, option := range span {
				options = append(options, option)
			}
			for _, guard := range guards {
				options = append(options, guard)
			}
			if previous {
				options = append(options, conclave.WithPrevious())
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				deleted, err := c.Delete(ctx, key, options...)
				if err != nil {
					return err
				}
				data := map[string]any{"revision": deleted.Revision, "deleted": deleted.Count}
				if previous {
					data["previous"] = kvViews(deleted.Previous)
				}
				return a.Print(output.Result{
					Data:   data,
					Header: []string{"DELETED", "REVISION"},
					Rows:   [][]string{{fmt.Sprint(deleted.Count), deleted.Revision.String()}},
					Plain: func(w io.Writer) {
						fmt.Fprintln(w, deleted.Count)
						printKVs(w, deleted.Previous)
					},
				})
			})
		},
	}
	flags.define(cmd)
	cmd.Flags().BoolVar(&previous, "prev-kv", false, "also print the deleted keys and values")
	defineGuards(cmd, &given)
	return cmd
}
