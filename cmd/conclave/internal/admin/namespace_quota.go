package admin

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/internal/text/units"
	conclave "github.com/conclavehq/conclave/sdk"
)

const namespaceSetHelp = `Change the limits or the protection of a namespace. A limit of 0 removes it.

Both limits apply to writes that add data, such as puts, jobs and lock acquisitions.
Renewals, releases, deletes and compaction always work. The size includes the key history,
so compact after deleting.

With --protect, the cluster rejects the deletion of the namespace and of its shard. Its
keys and jobs can still be deleted.`

// limitFlags are the flags for a namespace's limits.
type limitFlags struct{ size, writes string }

func (f *limitFlags) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&f.size, "max-size", "", "size quota, such as 8GiB; 0 is no limit")
	cmd.Flags().StringVar(&f.writes, "max-writes", "", "write quota, such as 2000/s; 0 is no limit")
}

// parse returns the limits whose flags are set.
func (f *limitFlags) parse() (change conclave.QuotaChange, err error) {
	if f.size != "" {
		bytes, ok := units.Size(f.size)
		if !ok && f.size != "0" {
			return change, cli.UsageErrorf("--max-size %q: must be a size such as 8GiB, or 0", f.size)
		}
		change.MaxBytes = &bytes
	}
	if f.writes != "" {
		rate, err := strconv.ParseInt(strings.TrimSuffix(f.writes, "/s"), 10, 64)
		if err != nil || rate < 0 {
			return change, cli.UsageErrorf("--max-writes %q: must be a rate such as 2000/s, or 0", f.writes)
		}
		change.MaxWrites = &rate
	}
	return change, nil
}

func orZero(limit *int64) int64 {
	if limit == nil {
		return 0
	}
	return *limit
}

func newNamespaceSetCommand(a *cli.App) *cobra.Command {
	var limits limitFlags
	var protect bool
	cmd := &cobra.Command{
		Use:               "set NAME",
		Short:             "Change the limits or the protection of a namespace",
		Long:              namespaceSetHelp,
		Example:           "  conclave namespace set billing --max-size 8GiB --max-writes 2000/s",
		Args:              cli.Args("NAME"),
		ValidArgsFunction: a.Complete(namespaceNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			change, err := limits.parse()
			if err != nil {
				return err
			}
			setsQuota, setsProtection := change != (conclave.QuotaChange{}), cmd.Flags().Changed("protect")
			if !setsQuota && !setsProtection {
				return cli.UsageErrorf("set --max-size or --max-writes, or --protect")
			}
			return a.Call(cmd.Context(), func(ctx context.Context, c *conclave.Client) error {
				name, err := namespaceName(ctx, c, args[0])
				if err != nil {
					return err
				}
				var n conclave.NamespaceInfo
				if setsProtection {
					n, err = c.ProtectNamespace(ctx, name, protect)
				}
				if setsQuota && err == nil {
					n, err = c.SetQuota(ctx, name, change)
				}
				if err != nil {
					return err
				}
				return a.PrintOne(namespaceView(n), fmt.Sprintf("namespace %s updated", n.Name), namespaceHead, namespaceRow(n)...)
			})
		},
	}
	limits.addTo(cmd)
	cmd.Flags().BoolVar(&protect, "protect", false, "reject the deletion of the namespace; --protect=false allows it again")
	return cmd
}
