package snapshot

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/migrate"
)

const snapshotRestoreHelp = `Restore a snapshot into an unused namespace of a running cluster, creating the namespace
if necessary. FILE comes from "conclave snapshot save" or "etcdctl snapshot save". It is
verified before anything is written, and the namespace becomes visible only when it is
complete.

Keys keep their revisions and versions, and leases restart with their full TTL. All locks,
leaderships, claims and registrations are released. The revision continues at the current
time in microseconds, and at least --bump-revision above the snapshot's, so no fencing
token is reused and watches from a skipped revision must restart. A bump below the default
is applied exactly, so restoring the file twice then reuses tokens.

A file from "save --format keys" or etcdctl requires an existing namespace without keys.

` + importAuthHelp + `
If the source had authentication enabled and the file has no users, the destination must
have authentication enabled.

With --data-dir, a cluster backup ("snapshot save --all") or an etcd snapshot is restored
as a new cluster. Run the command for each node with the same file, --initial-cluster and
--initial-cluster-token, then start the nodes. Keys, jobs, users and roles are restored.
Holds end one TTL after the start, and new fencing tokens are greater than the old ones.`

const snapshotRestoreExample = `  conclave snapshot restore backup.db -n restored

  # On n1 of a new cluster, and in the same way on n2 and n3
  conclave snapshot restore all.backup --data-dir n1 --name n1 \
    --initial-cluster n1=http://10.0.0.1:7401,n2=http://10.0.0.2:7401,n3=http://10.0.0.3:7401`

// maxBump keeps revisions far below the largest int64.
const maxBump = 1 << 50

func newSnapshotRestoreCommand(a *cli.App) *cobra.Command {
	var bump int64
	var hold time.Duration
	var node newNode
	var skipAuth bool
	cmd := &cobra.Command{
		Use:     "restore FILE",
		Short:   "Restore a snapshot into a new namespace, or a backup into a new cluster",
		Long:    snapshotRestoreHelp,
		Example: snapshotRestoreExample,
		Args:    cli.Args("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			header, err := BackupHeader(args[0])
			whole := header != nil && header.Namespace == nil
			switch {
			case err != nil:
				return err
			case whole && node.dir == "":
				return cli.UsageErrorf("%s is a backup of a whole cluster, which is restored as a new cluster: set --data-dir to the data directory of a new node", args[0])
			case whole:
				return restoreAll(cmd.Context(), a, args[0], node)
			case node.dir != "" && isEtcdSnapshot(args[0]):
				if cmd.Flags().Changed("bump-revision") {
					return cli.UsageErrorf("--bump-revision does not apply with --data-dir: revisions continue at the current time in microseconds")
				}
				return restoreEtcd(cmd.Context(), a, args[0], node)
			case node.dir != "":
				return cli.UsageErrorf("%s is not a backup of a whole cluster: start a cluster, and restore the file into a namespace without --data-dir", args[0])
			case bump < 1 || bump > maxBump:
				return cli.UsageErrorf("--bump-revision %d: must be 1 to %d", bump, int64(maxBump))
			case hold < minHold || hold > cli.MaxTTL:
				return cli.UsageErrorf("--lease-hold %s: must be %s to %s", output.FormatDuration(hold), output.FormatDuration(minHold), output.FormatDuration(cli.MaxTTL))
			}
			if header != nil {
				return restoreNamespace(cmd.Context(), a, args[0], bump, header.Namespace.Protected && !skipAuth)
			}
			return restoreSnapshot(cmd.Context(), a, args[0], bump, hold, skipAuth)
		},
	}
	cmd.Flags().Int64Var(&bump, "bump-revision", migrate.DefaultBump, "minimum amount to add to the snapshot's revision")
	cmd.Flags().DurationVar(&hold, "lease-hold", migrate.DefaultHold, "for a keys-only file, how long leases stay alive if the restore is interrupted")
	skipAuthFlag(cmd, &skipAuth)
	node.flags(cmd.Flags())
	return cmd
}

func restoreSnapshot(ctx context.Context, a *cli.App, path string, bump int64, hold time.Duration, skipAuth bool) error {
	client, err := connect(ctx, a, "snapshot restore")
	if err != nil {
		return err
	}
	show := a.NewProgress()
	defer show.End()
	file, err := openSnapshot(ctx, path, func(keys int64) { show.Keys("reading", keys, 0, 0) })
	if err != nil {
		return snapshotFailed(path, err)
	}
	defer file.close()
	contents, result, err := restoreFile(ctx, a, client, file, bump, hold, skipAuth, show)
	switch {
	case err != nil && ctx.Err() != nil:
		return cli.Exit(cli.ExitFailed, "interrupted; run the same command again to start over in this namespace")
	case err != nil:
		return importFailed(ctx, a, snapshotFailed(path, err))
	}
	data := map[string]any{
		"revision": result.Revision, "keys": result.Keys, "leases": result.Leases,
		"hash": fmt.Sprintf("%016x", result.Digest), "snapshot_revision": contents.Revision, "verified": true,
	}
	text := fmt.Sprintf("restored %d keys and %d leases of revision %d; the namespace is at revision %d now and has the same keys, versions and values (hash %016x)",
		result.Keys, result.Leases, contents.Revision, result.Revision, result.Digest)
	return a.PrintOne(data, text, []string{"KEYS", "LEASES", "SNAPSHOT REVISION", "REVISION", "HASH"},
		fmt.Sprint(result.Keys), fmt.Sprint(result.Leases), fmt.Sprint(contents.Revision), fmt.Sprint(result.Revision), fmt.Sprintf("%016x", result.Digest))
}
