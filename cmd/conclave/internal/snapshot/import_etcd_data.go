package snapshot

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/etcddata"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
)

const importEtcdDataHelp = `Copy the data directory of a stopped etcd (v3), or an etcd snapshot, into an empty
namespace: all keys at the last revision, with their revisions, versions and leases.
Afterwards the namespace is at etcd's revision. Writes that are only in the write-ahead
log (WAL) of a killed etcd are included. The source is not modified.

` + importAuthHelp + `

etcd may have used later revisions after a snapshot was taken. --bump-revision skips past
them, so that old watches and fencing tokens are not mistaken for new ones.

If the import is interrupted, run it again.`

const importEtcdDataExample = `  conclave import etcd-data /var/lib/etcd
  conclave import etcd-data backup.db --bump-revision 1000000000 -n kube`

func newImportEtcdDataCommand(a *cli.App) *cobra.Command {
	var (
		bump     int64
		skipAuth bool
		options  etcddata.Options
	)
	cmd := &cobra.Command{
		Use:     "etcd-data DIR|FILE",
		Short:   "Copy the data directory or a snapshot of a stopped etcd",
		Long:    importEtcdDataHelp,
		Example: importEtcdDataExample,
		Args:    cli.Args("DIR|FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if bump < 0 || bump > maxBump {
				return cli.UsageErrorf("--bump-revision %d: must be 0 to %d", bump, int64(maxBump))
			}
			return importEtcdData(cmd.Context(), a, args[0], bump, skipAuth, options)
		},
	}
	cmd.Flags().Int64Var(&bump, "bump-revision", 0, "amount to add to etcd's revision")
	cmd.Flags().StringVar(&options.WALDir, "wal-dir", "", "etcd's --wal-dir, if it had one")
	cmd.Flags().BoolVar(&options.IgnoreWAL, "ignore-log", false, "skip the writes that are only in etcd's WAL, if it is lost or corrupt")
	cmd.MarkFlagsMutuallyExclusive("wal-dir", "ignore-log")
	skipAuthFlag(cmd, &skipAuth)
	return cmd
}

func importEtcdData(ctx context.Context, a *cli.App, path string, bump int64, skipAuth bool, options etcddata.Options) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if options.WALDir != "" && !info.IsDir() {
		return cli.UsageErrorf("--wal-dir applies only to a data directory, and %s is a file", path)
	}
	client, err := connect(ctx, a, "import etcd-data")
	if err != nil {
		return err
	}
	show := a.NewProgress()
	defer show.End()
	options.Progress = func(keys int64) { show.Keys("reading", keys, 0, 0) }
	var source *snapshotFile
	if info.IsDir() {
		source, err = openEtcdDirectory(ctx, a, path, options, show)
		err = snapshotFailed(path, err)
	} else {
		source, err = openEtcdFile(ctx, a, path, options.Progress)
	}
	if err != nil {
		return err
	}
	defer source.close()
	contents, result, err := restoreFile(ctx, a, client, source, bump, time.Hour, skipAuth, show)
	if err != nil {
		return importFailed(ctx, a, snapshotFailed(path, err))
	}
	result.Leases = contents.Leases
	return printImport(a, path, result)
}

// openEtcdFile reads a database file.
func openEtcdFile(ctx context.Context, a *cli.App, path string, progress func(int64)) (*snapshotFile, error) {
	in, err := openInput(ctx, a, path, nil)
	if err != nil {
		return nil, err
	}
	defer in.close()
	if in.format != formatEtcd {
		return nil, fmt.Errorf("%s is not an etcd database file: restore it with conclave snapshot restore", path)
	}
	return openSnapshot(ctx, in, progress)
}

// openEtcdDirectory reads a data directory, and reports what the user should know about it.
func openEtcdDirectory(ctx context.Context, a *cli.App, dir string, options etcddata.Options, show *output.Progress) (*snapshotFile, error) {
	data, err := etcddata.Open(ctx, dir, options)
	show.End()
	switch {
	case errors.Is(err, etcddata.ErrNoWAL):
		return nil, fmt.Errorf("%w; set --wal-dir to etcd's WAL directory, or accept the loss with --ignore-log", err)
	case errors.Is(err, etcddata.ErrReplay):
		return nil, fmt.Errorf("%w; import another member's directory, or start that etcd, stop it with SIGTERM and run the command again, or skip the last writes with --ignore-log", err)
	case err != nil:
		return nil, err
	}
	if data.Pending > 0 {
		show.Note(fmt.Sprintf("applied %d entries that were only in etcd's WAL", data.Pending))
	}
	if len(data.Members) > 1 {
		a.Warnf("this is one of %d members, at term %d and index %d; writes that it had not received when it stopped are only on the others",
			len(data.Members), data.Term, data.Index)
	}
	if data.V2Keys {
		a.Incomplete("keys of etcd's v2 API are not imported")
	}
	return &snapshotFile{path: dir, etcd: data.File, auth: data.File.Auth}, nil
}
