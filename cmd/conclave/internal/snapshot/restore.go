package snapshot

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/migrate"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/format/backup"
)

const snapshotRestoreHelp = `Restore a snapshot into an unused namespace of a running cluster, creating the namespace
if necessary. FILE comes from "conclave snapshot save" or "etcdctl snapshot save". It is
verified before anything is written, and the namespace becomes visible only when it is
complete. Use - for standard input. An encrypted file needs --identity.

From a cluster backup, --namespace restores the namespace of that name with its quotas.
Add --from-namespace to restore it under another name.

Keys keep their revisions and versions, and leases restart with their full TTL. All locks,
leaderships, claims and registrations are released. The revision continues at the current
time in microseconds, and at least --bump-revision above the snapshot's, so no fencing
token is reused and watches from a skipped revision must restart. A bump below the default
is applied exactly, so restoring the file twice then reuses tokens.

A file in the format keys or etcd requires an existing namespace without keys.
Its keys are visible at once, and stay if the restore fails; then repeat it.

` + importAuthHelp + `
If the source had authentication enabled and the file has no users, the destination must
have authentication enabled.

With --data-dir, a cluster backup ("snapshot save --all") or an etcd snapshot is restored
as a new cluster. Run the command for each node with the same file, --initial-cluster and
--initial-cluster-token, then start the nodes. Keys, jobs, users and roles are restored.
Holds end one TTL after the start, and new fencing tokens are greater than the old ones.`

const snapshotRestoreExample = `  conclave snapshot restore backup.db -n restored
  conclave snapshot restore all.backup --from-namespace billing -n billing-old

  # On n1 of a new cluster, and in the same way on n2 and n3
  conclave snapshot restore all.backup --data-dir n1 --name n1 \
    --initial-cluster n1=http://10.0.0.1:7401,n2=http://10.0.0.2:7401,n3=http://10.0.0.3:7401`

// maxBump keeps revisions far below the largest int64.
const maxBump = 1 << 50

// restoring holds the flags of snapshot restore.
type restoring struct {
	bump       int64
	hold       time.Duration
	node       newNode
	skipAuth   bool
	source     string
	identities []string
}

func newSnapshotRestoreCommand(a *cli.App) *cobra.Command {
	var r restoring
	cmd := &cobra.Command{
		Use:     "restore FILE",
		Short:   "Restore a snapshot into a new namespace, or a backup into a new cluster",
		Long:    snapshotRestoreHelp,
		Example: snapshotRestoreExample,
		Args:    cli.Args("FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := r.check(cmd, a); err != nil {
				return err
			}
			in, err := openInput(cmd.Context(), a, args[0], r.identities)
			if err != nil {
				return err
			}
			defer in.close()
			switch {
			case in.format == formatAll:
				return r.restoreBackup(cmd, a, in)
			case r.source != "":
				return cli.UsageErrorf("--from-namespace does not apply to %s, which has the keys of one namespace", in.name)
			case r.node.dir == "":
				return r.restoreSnapshot(cmd.Context(), a, in)
			case in.format != formatEtcd:
				return notWholeError(in)
			case cmd.Flags().Changed("bump-revision"):
				return cli.UsageErrorf("--bump-revision does not apply with --data-dir: revisions continue at the current time in microseconds")
			}
			return restoreEtcd(cmd.Context(), a, in, r.node)
		},
	}
	cmd.Flags().Int64Var(&r.bump, "bump-revision", migrate.DefaultBump, "minimum amount to add to the snapshot's revision")
	cmd.Flags().DurationVar(&r.hold, "lease-hold", migrate.DefaultHold, "for a keys-only file, how long leases are held; at least two thirds of it remain after an interruption")
	cmd.Flags().StringVar(&r.source, "from-namespace", "", "the namespace to take from a cluster backup (default: that of --namespace)")
	identityFlag(cmd, &r.identities)
	skipAuthFlag(cmd, &r.skipAuth)
	r.node.flags(cmd.Flags())
	return cmd
}

func (r *restoring) check(cmd *cobra.Command, a *cli.App) error {
	switch {
	case cmd.Flags().Changed("from-namespace") && (r.source == "" || r.node.dir != "" || !cmd.Flags().Changed("namespace")):
		return cli.UsageErrorf("--from-namespace needs a name, and --namespace for the destination; it cannot be combined with --data-dir")
	case r.node.dir != "":
		if cmd.Flags().Changed("namespace") {
			a.Warnf("--namespace has no effect with --data-dir, which restores everything")
		}
	case r.bump < 1 || r.bump > maxBump:
		return cli.UsageErrorf("--bump-revision %d: must be 1 to %d", r.bump, int64(maxBump))
	case r.hold < minHold || r.hold > cli.MaxTTL:
		return cli.UsageErrorf("--lease-hold %s: must be %s to %s", output.FormatDuration(r.hold), output.FormatDuration(minHold), output.FormatDuration(cli.MaxTTL))
	}
	return nil
}

func notWholeError(in *input) error {
	return cli.UsageErrorf("%s is not a backup of a whole cluster: start a cluster, and restore the file into a namespace without --data-dir", in.name)
}

// restoreBackup verifies a backup, and restores a cluster or a namespace from it.
func (r *restoring) restoreBackup(cmd *cobra.Command, a *cli.App, in *input) error {
	if err := in.retain(); err != nil {
		return notRestored(err)
	}
	start, err := backup.NewReader(in)
	if err != nil {
		return notRestored(in.failed(err))
	}
	if _, err := in.Seek(0, io.SeekStart); err != nil {
		return err
	}
	switch whole := start.Header().Namespace == nil; {
	case whole && r.node.dir != "":
		if cmd.Flags().Changed("bump-revision") {
			a.Warnf("--bump-revision has no effect with --data-dir")
		}
		return restoreAll(cmd.Context(), a, in, r.node, start.Header().Made)
	case r.node.dir != "":
		return notWholeError(in)
	case whole && !cmd.Flags().Changed("namespace"):
		return cli.UsageErrorf("%s is a backup of a whole cluster: set --namespace to restore one of its namespaces, or set --data-dir to the data directory of a new node", in.name)
	}
	found, err := readBackup(in)
	if err != nil {
		return notRestored(in.failed(err))
	}
	if _, err := in.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return r.restoreNamespace(cmd.Context(), a, in, found)
}

func notRestored(err error) error { return fmt.Errorf("%w; nothing was restored from it", err) }

// restoreSnapshot restores a snapshot in the format keys or etcd.
func (r *restoring) restoreSnapshot(ctx context.Context, a *cli.App, in *input) error {
	client, err := connect(ctx, a, "snapshot restore")
	if err != nil {
		return err
	}
	show := a.NewProgress()
	defer show.End()
	file, err := openSnapshot(ctx, in, func(keys int64) { show.Keys("reading", keys, 0, 0) })
	if err != nil {
		return err
	}
	defer file.close()
	contents, result, err := restoreFile(ctx, a, client, file, r.bump, r.hold, r.skipAuth, show)
	switch {
	case err != nil && ctx.Err() != nil:
		return cli.Exit(cli.ExitFailed, "interrupted; run the same command again to start over in this namespace")
	case err != nil:
		return importFailed(ctx, a, snapshotFailed(in.name, err))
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
