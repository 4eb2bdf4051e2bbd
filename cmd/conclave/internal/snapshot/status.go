package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/migrate"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
)

const snapshotStatusHelp = `Verify a whole snapshot and summarize it. For a cluster backup, also list its namespaces.
Use - for standard input. An encrypted file needs --identity.

--confirm then reports the backup to its cluster as stored, for monitoring. "snapshot save"
does that itself, unless it writes to a pipe. The formats keys and etcd do not count.`

func newSnapshotStatusCommand(a *cli.App) *cobra.Command {
	var identities []string
	var confirm bool
	var period time.Duration
	cmd := &cobra.Command{
		Use:   "status FILE",
		Short: "Verify a snapshot and summarize its contents",
		Long:  snapshotStatusHelp,
		Args:  cli.Args("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			in, err := openInput(cmd.Context(), a, args[0], identities)
			if err != nil {
				return err
			}
			defer in.close()
			if in.format != formatAll {
				if confirm {
					return cli.UsageErrorf("--confirm: %s has the format %s, which monitoring does not count", in.name, in.format)
				}
				return showSnapshot(cmd.Context(), a, in)
			}
			found, err := readBackup(in)
			if err != nil {
				return in.failed(err)
			}
			if err := showBackup(a, found); err != nil || !confirm {
				return err
			}
			return found.confirm(cmd.Context(), a, period)
		},
	}
	identityFlag(cmd, &identities)
	cmd.Flags().BoolVar(&confirm, "confirm", false, "report the verified backup to its cluster as stored")
	cmd.Flags().DurationVar(&period, "period", 0, "with --confirm: the time between two backups, for the alert on overdue backups")
	return cmd
}

// showBackup prints the summary of a backup, and the namespaces of a cluster backup.
func showBackup(a *cli.App, found savedBackup) error {
	data, head, row := found.describe()
	err := a.Print(output.Result{Data: data, Header: head, Rows: [][]string{row}})
	if err != nil || found.header.Namespace != nil || a.Format() == output.JSON {
		return err
	}
	list := output.Result{Header: []string{"NAMESPACE", "REVISION", "KEYS", "LEASES", "JOBS", "QUOTAS"}}
	for _, ns := range found.contents.Namespaces {
		if ns.Incomplete {
			ns.Name += " (incomplete)"
		}
		list.Rows = append(list.Rows, []string{
			ns.Name, fmt.Sprint(ns.Revision), fmt.Sprint(ns.Keys), fmt.Sprint(ns.Leases), fmt.Sprint(ns.Jobs), formatQuotas(ns.MaxBytes, ns.MaxWrites),
		})
	}
	fmt.Fprintln(a.Stdout())
	return a.Print(list)
}

func formatQuotas(maxBytes, maxWrites int64) string {
	var limits []string
	if maxBytes > 0 {
		limits = append(limits, output.FormatSize(maxBytes))
	}
	if maxWrites > 0 {
		limits = append(limits, fmt.Sprint(maxWrites, " writes/s"))
	}
	return cmp.Or(strings.Join(limits, ", "), "-")
}

// showSnapshot verifies and summarizes a snapshot in the format keys or etcd.
func showSnapshot(ctx context.Context, a *cli.App, in *input) error {
	show := a.NewProgress()
	defer show.End()
	checked := func(keys int64) { show.Keys("checking", keys, 0, 0) }
	file, err := openSnapshot(ctx, in, checked)
	if err != nil {
		return err
	}
	defer file.close()
	contents, err := migrate.ReadContents(file.open, checked)
	if file.etcd != nil {
		contents.Bytes = file.etcd.Size
	}
	show.End()
	if err != nil {
		return snapshotFailed(in.name, err)
	}
	found := snapshotOf(contents.Header, contents.Summary)
	return a.Print(output.Result{Data: found, Header: snapshotHead, Rows: [][]string{found.row()}})
}
