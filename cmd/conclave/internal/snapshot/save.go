package snapshot

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/migrate"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/etcd/boltfile"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	"github.com/conclavehq/conclave/internal/format/archive"
	"github.com/conclavehq/conclave/internal/version"
	conclave "github.com/conclavehq/conclave/sdk"
)

const snapshotSaveHelp = `Save all state of a namespace: keys with their history, leases, locks, elections, jobs and
services. --all saves every namespace, as well as users and roles. It or --namespace is
required once the cluster has users or uses another namespace.

--from-revision omits the key history before a revision. --format keys saves only the
current keys, leases, counters and rate limits, and requires read permission on those.
--format etcd saves keys and leases for etcdutl, plus users and roles if you are a cluster
administrator. It requires read permission on the keys and leases.
With these formats, a warning lists what the file omits.

FILE is replaced only when the snapshot is complete and verified. If a node fails, a save in the
default format starts over at the next endpoint. Use - for standard output, which cannot start over.

--encrypt-to encrypts the file with age. "age-keygen" creates a key pair.

With --every or --keep, the argument is a directory. --every adds a file periodically until
interrupted. --keep deletes all but the newest files; without --every it adds one file, for
use with cron. Files of another cluster, namespace, format, interval or set of recipients
are never deleted.

COMMAND runs for each finished file, for example to copy it off-site, with its path in place
of {}. The backup counts for monitoring only if that succeeds. With --every, it is killed after
that interval, or after a minute if that is longer. Without it, a failure has exit code 6.

On a disk that a node uses, a save leaves twice the node's --min-free-space free. With --keep,
it deletes the oldest files early if necessary, but never the newest. Otherwise it fails.

--rescue saves a namespace whose shard has lost its quorum from a running survivor. The
system shard must still have its quorum.
--data-dir reads the data directories of stopped nodes instead of a running cluster, to
recover from quorum loss. It needs --namespace or --all, and must run as their owner.`

const snapshotSaveExample = `  conclave snapshot save --all backup.conclave
  conclave snapshot save --all --encrypt-to "$RECIPIENT" backup.age
  conclave snapshot save --all --every 1h --keep 24 /backups -- rclone copy {} offsite:backups
  conclave snapshot save --rescue --namespace blue blue.conclave`

// The values of --format.
const (
	formatAll  = "conclave"
	formatKeys = "keys"
	formatEtcd = "etcd"
)

// saving holds the flags and the state of snapshot save.
type saving struct {
	format string
	all    bool
	// hasScope reports that the user has chosen what to save.
	hasScope bool
	from     int64
	every    time.Duration
	// period is the time between two snapshots, also if another program starts them.
	period time.Duration
	// command runs for each finished file.
	command []string
	keep    int
	dirs    []string
	rescue  bool
	// recipients are the parsed values of encryptTo.
	encryptTo  []string
	recipients []age.Recipient
	// dropLost applies with dirs and all.
	dropLost bool
	// warned is the last warning about what a snapshot leaves out.
	warned string
	// reserve has no limits with dirs, because no node can be asked.
	reserve reserve
}

func newSnapshotSaveCommand(a *cli.App) *cobra.Command {
	s := saving{reserve: reserve{app: a}}
	cmd := &cobra.Command{
		Use:     "save FILE [-- COMMAND [ARG]...]",
		Short:   "Save a namespace or the whole cluster to a file",
		Long:    snapshotSaveHelp,
		Example: snapshotSaveExample,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 { // also after --
				return cli.Args("FILE")(cmd, args)
			}
			return cli.ArgsWithCommand("FILE")(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			s.command = args[1:]
			s.hasScope = s.all || s.rescue || cmd.Flags().Changed("namespace") || a.NamespaceName() != "default"
			if err := s.check(cmd, args[0]); err != nil {
				return err
			}
			if len(s.dirs) > 0 {
				return saveOffline(cmd, a, &s, args[0])
			}
			dial := connect
			if s.rescue {
				dial = connectCluster
			}
			client, err := dial(cmd.Context(), a, "snapshot save")
			if err != nil {
				return err
			}
			if s.every > 0 || s.keep > 0 {
				return saveEvery(cmd.Context(), a, client, &s, args[0])
			}
			saved, err := save(cmd.Context(), a, client, &s, args[0])
			if err != nil || args[0] == "-" {
				return err
			}
			return a.Print(saved)
		},
	}
	set := cmd.Flags()
	set.BoolVar(&s.all, "all", false, "save all namespaces, users and roles")
	set.Int64Var(&s.from, "from-revision", 0, "save the key history starting at this revision (default: all history)")
	set.StringVar(&s.format, "format", formatAll, "file format: conclave (all state), keys (keys, leases, counters and rate limits) or etcd (for etcdutl)")
	set.DurationVar(&s.every, "every", 0, "save a new file in the directory at this interval")
	set.DurationVar(&s.period, "period", 0, "how often cron or a timer runs this, for the alert on overdue backups (default: --every)")
	set.IntVar(&s.keep, "keep", 0, "save a new file in the directory and keep this many (default with --every: all)")
	set.StringArrayVar(&s.dirs, "data-dir", nil, "read this data directory of a stopped node; may be repeated")
	set.BoolVar(&s.dropLost, "drop-lost", false, "with --all and --data-dir: omit the data shards that no directory has intact, and their namespaces")
	set.BoolVar(&s.rescue, "rescue", false, "save a namespace without a quorum, from its most complete running replica")
	set.StringArrayVar(&s.encryptTo, "encrypt-to", nil, "encrypt to this age public `key`; may be repeated")
	cli.CompleteFlag(cmd, "format", formatAll, formatKeys, formatEtcd)
	return cmd
}

func (s *saving) check(cmd *cobra.Command, path string) (err error) {
	switch {
	case s.dropLost && (!s.all || len(s.dirs) == 0):
		return cli.UsageErrorf("--drop-lost needs --all and --data-dir")
	case s.format != formatAll && s.format != formatKeys && s.format != formatEtcd:
		return cli.UsageErrorf("--format %q: must be conclave, keys or etcd", s.format)
	case s.all && s.format != formatAll:
		return cli.UsageErrorf("--all and --format %s cannot both be set: that format holds the keys of one namespace", s.format)
	case cmd.Flags().Changed("from-revision") && (s.from < 1 || s.all || s.format != formatAll):
		return cli.UsageErrorf("--from-revision %d: must be at least 1, and cannot be combined with --all or --format", s.from)
	case cmd.Flags().Changed("every") && s.every < time.Second:
		return cli.UsageErrorf("--every %s: must be at least 1s", s.every)
	case s.period < 0:
		return cli.UsageErrorf("--period %s: must not be negative", s.period)
	case len(s.command) > 0 && (path == "-" || len(s.dirs) > 0):
		return cli.UsageErrorf("a command cannot be combined with standard output or --data-dir")
	case cmd.Flags().Changed("keep") && s.keep < 1:
		return cli.UsageErrorf("--keep %d: must be at least 1", s.keep)
	case s.rescue && (s.format != formatAll || slices.ContainsFunc([]string{"all", "from-revision", "every", "keep", "data-dir"}, cmd.Flags().Changed)):
		return cli.UsageErrorf("--rescue saves one namespace once: it cannot be combined with --all, --format, --from-revision, --every, --keep or --data-dir")
	case len(s.encryptTo) > 0 && s.format == formatEtcd:
		return cli.UsageErrorf("--encrypt-to and --format etcd cannot both be set: that format is built in an unencrypted temporary file; use --all, or pipe the output into age")
	}
	if len(s.command) > 0 {
		if _, err := exec.LookPath(s.command[0]); err != nil {
			return cli.Exit(cli.ExitCannotStart, err.Error())
		}
	}
	s.recipients, err = parseRecipients(s.encryptTo)
	return err
}

// save writes one snapshot, and returns its summary.
func save(ctx context.Context, a *cli.App, client *conclave.Client, s *saving, path string) (output.Result, error) {
	s.reserve.refresh(ctx, client)
	if s.format == formatAll {
		return saveBackup(ctx, a, client, s, path)
	}
	var saved snapshotJSON
	var scope snapshotScope
	err := writeAtomically(a, &s.reserve, path, func(out io.Writer, part string) error {
		show := a.NewProgress()
		defer show.End()
		moment, err := migrate.Begin(ctx, client, "conclave "+version.Version, func(r migrate.Report) { reportProgress(show, r) })
		if err != nil {
			return err
		}
		// After Begin: the file must not have keys that were written under authentication, and the
		// state from before it was enabled.
		if scope, err = scopeOf(ctx, a, client, s.format); err != nil {
			return err
		}
		return encrypt(out, s.recipients, func(out io.Writer) error {
			sum := sha256.New()
			out = io.MultiWriter(out, sum)
			if s.format == formatEtcd {
				saved, err = saveForEtcd(ctx, &s.reserve, moment, scope.auth, out, part)
			} else {
				saved, err = saveArchive(ctx, moment, scope.auth.Enabled, out)
			}
			if err != nil {
				return err
			}
			// etcdctl, too, writes this sum after a snapshot.
			_, err = out.Write(sum.Sum(nil))
			return err
		})
	})
	if errors.Is(err, conclave.ErrCompacted) {
		return output.Result{}, errors.New("the revision was compacted during the snapshot; run the command again")
	}
	if err == nil {
		warnOmitted(a, s, scope.omitted)
		err = s.runCommand(ctx, a, path)
	}
	text := fmt.Sprintf("saved %d keys and %d leases of namespace %s at revision %d to %s (%s)",
		saved.Keys, saved.Leases, saved.Namespace, saved.Revision, path, output.FormatSize(saved.Size))
	return output.Single(saved, text, snapshotHead, saved.row()...), err
}

func saveArchive(ctx context.Context, moment *migrate.Moment, protected bool, out io.Writer) (snapshotJSON, error) {
	moment.Header.Protected = protected
	summary, err := archive.Write(ctx, out, moment.Header, moment)
	return snapshotOf(moment.Header, summary), err
}

// saveForEtcd writes a snapshot for etcdutl. It is made in a file beside part, if that is set.
func saveForEtcd(ctx context.Context, r *reserve, moment *migrate.Moment, auth etcdauth.State, out io.Writer, part string) (s snapshotJSON, err error) {
	if part == "" {
		dir, err := os.MkdirTemp("", "conclave-")
		if err != nil {
			return s, err
		}
		defer func() { _ = os.RemoveAll(dir) }()
		part = filepath.Join(dir, "part")
	}
	database := part + ".db"
	source := &reserveSource{Source: moment, reserve: r, dir: filepath.Dir(part)}
	if err := boltfile.Write(ctx, database, boltfile.Header{Revision: moment.Header.Revision, Auth: auth}, source); err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, os.Remove(database)) }()
	in, err := os.Open(database)
	if err != nil {
		return s, err
	}
	defer func() { _ = in.Close() }()
	s = snapshotOf(moment.Header, moment.Summary())
	s.Size, err = io.Copy(out, in)
	return s, err
}
