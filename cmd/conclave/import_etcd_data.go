package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/internal/boltfile"
	"github.com/conclavehq/conclave/internal/etcddata"
	"github.com/conclavehq/conclave/internal/migrate"
)

const importEtcdDataHelp = `Copy the data directory of an etcd (v3) that does not run, or a snapshot of one, into a
namespace without keys: all keys as they are at the last revision, with their revisions,
versions and leases. Afterwards the namespace is at etcd's revision. Users and roles are
not copied.

After a snapshot, etcd may have used later revisions: --bump-revision goes on above them,
so that watches and fencing tokens from there are not mistaken for new ones.

If anything interrupts it, run it again.`

const importEtcdDataExample = `  conclave import etcd-data /var/lib/etcd
  conclave import etcd-data backup.db --bump-revision 1000000000 -n kube`

func newImportEtcdDataCommand(a *app) *cobra.Command {
	var (
		bump       int64
		ignoreTail bool
	)
	cmd := &cobra.Command{
		Use:     "etcd-data DIR|FILE",
		Short:   "Copy the data directory or a snapshot of an etcd that does not run",
		Long:    importEtcdDataHelp,
		Example: importEtcdDataExample,
		Args:    takes("DIR|FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if bump < 0 || bump > maxBump {
				return usageErrorf("--bump-revision %d: must be 0 to %d", bump, int64(maxBump))
			}
			return a.importEtcdData(cmd.Context(), args[0], bump, ignoreTail)
		},
	}
	cmd.Flags().Int64Var(&bump, "bump-revision", 0, "how far to set the namespace's revision above etcd's")
	cmd.Flags().BoolVar(&ignoreTail, "ignore-log", false, "leave out what is only in etcd's log, because that etcd cannot be started any more")
	return cmd
}

func (a *app) importEtcdData(ctx context.Context, path string, bump int64, ignoreTail bool) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	file, dir := path, ""
	if info.IsDir() {
		var found bool
		if file, found = boltfile.Database(path); !found {
			return fmt.Errorf("%s has no data of an etcd: there is no %s", path, file)
		}
		dir = path
	}
	client, err := a.reached(ctx, "import etcd-data")
	if err != nil {
		return err
	}
	show := a.newProgress()
	defer show.end()
	source, err := openSnapshot(ctx, file, func(keys int64) { show.counted("reading", keys, 0, 0) })
	if err != nil {
		return snapshotFailed(file, err)
	}
	defer source.close()
	if source.etcd == nil {
		return fmt.Errorf("%s is not a database file of etcd: restore it with conclave snapshot restore", file)
	}
	if dir != "" && !ignoreTail {
		found, err := etcddata.Inspect(dir, etcddata.Options{})
		if err != nil {
			return err
		}
		if found.Pending > 0 {
			return fmt.Errorf("%d entries of etcd's log are not in its database, because it was killed: start that etcd, stop it with SIGTERM and run the command again, or leave them out with --ignore-log", found.Pending)
		}
	}
	if source.etcd.Auth.Enabled {
		show.note("users and roles are not copied: conclave user add, conclave role add and conclave auth enable make them anew")
	}
	contents, result, err := migrate.Restore{
		Client: client, Open: source.open, Bump: bump, Hold: time.Hour, Report: show.report,
	}.Run(ctx)
	show.end()
	if err != nil {
		return a.importFailed(ctx, snapshotFailed(file, err))
	}
	result.Leases = contents.Leases
	return a.printImport(path, result)
}
