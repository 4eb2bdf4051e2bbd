package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/etcdsource"
	"github.com/conclavehq/conclave/cmd/conclave/internal/etcdimport/migrate"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/internal/etcd/etcdauth"
	conclave "github.com/conclavehq/conclave/sdk"
)

const importEtcdHelp = `Copy a running etcd (v3) into a namespace: all keys at one revision, with their
revisions, versions and leases. The namespace must be empty and must have no other
writers. Afterwards it is at etcd's revision.

With --follow, later changes are also copied, in revision order, until the command is
interrupted (Ctrl-C or SIGTERM). It then catches up with etcd and exits. To cut over,
stop the writers, press Ctrl-C, and point the writers at Conclave.

Finally, both sides are compared at one revision, and the command fails if they differ.
Leases are kept alive until then and restart with their full TTL.

` + importAuthHelp + `
Reading etcd's users and roles requires its root role.

--endpoints, --user, the TLS flags and their ETCDCTL_* environment variables refer to
etcd, as in etcdctl. --to (CONCLAVE_ENDPOINTS) and --namespace select the destination.

If the import is interrupted, run it again within two thirds of --lease-hold. It resumes
or starts over.`

const importEtcdExample = `  conclave import etcd --endpoints http://10.0.0.1:2379,http://10.0.0.2:2379
  conclave import etcd --endpoints https://etcd:2379 --cacert ca.pem --user root:secret --follow
  conclave import etcd --endpoints http://10.0.0.1:2379 --prefix /registry/ --to http://10.0.1.1:7400 -n kube`

// minHold is the shortest --lease-hold: it leaves time to run the command again.
const minHold = time.Minute

type importEtcdFlags struct {
	etcd   etcdFlags
	prefix string
	follow bool
	until  int64
	hold   time.Duration

	skipAuth bool
}

func newImportEtcdCommand(a *cli.App) *cobra.Command {
	var flags importEtcdFlags
	var useTarget func()
	cmd := &cobra.Command{
		Use:     "etcd",
		Short:   "Copy a running etcd, optionally following it until the cutover",
		Long:    importEtcdHelp,
		Example: importEtcdExample,
		Args:    cli.Args(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			useTarget()
			if err := flags.check(); err != nil {
				return err
			}
			return importEtcd(cmd.Context(), a, flags)
		},
	}
	set := cmd.Flags()
	flags.etcd.define(cmd)
	skipAuthFlag(cmd, &flags.skipAuth)
	useTarget = a.DefineTargetFlags(cmd)
	set.StringVar(&flags.prefix, "prefix", "", "copy only keys with this prefix")
	set.BoolVar(&flags.follow, "follow", false, "keep copying changes until interrupted")
	set.Int64Var(&flags.until, "until-revision", 0, "follow etcd up to this revision")
	set.DurationVar(&flags.hold, "lease-hold", migrate.DefaultHold, "how long leases are held; at least two thirds of it remain after an interruption")
	return cmd
}

func (f *importEtcdFlags) check() error {
	switch {
	case f.until < 0:
		return cli.UsageErrorf("--until-revision %d: must be 1 or more", f.until)
	case f.hold < minHold || f.hold > cli.MaxTTL:
		return cli.UsageErrorf("--lease-hold %s: must be %s to %s", output.FormatDuration(f.hold), output.FormatDuration(minHold), output.FormatDuration(cli.MaxTTL))
	case len(f.etcd.endpoints) == 0:
		return cli.UsageErrorf("--endpoints is empty: set it to an etcd member, such as http://127.0.0.1:2379")
	}
	return nil
}

func importEtcd(ctx context.Context, a *cli.App, flags importEtcdFlags) error {
	config, err := flags.etcd.config()
	if err != nil {
		return err
	}
	notes := make(chan string, 16)
	note := func(text string) {
		select {
		case notes <- text:
		default: // the reader is behind
		}
	}
	config.Span = migrate.Prefix(flags.prefix)
	config.DialTimeout, config.Timeout, config.Note = a.DialTimeout(), cmp.Or(a.Timeout(), cli.MaxTTL), note
	etcd, err := etcdsource.Open(ctx, config)
	if wrong := (*etcdsource.EndpointError)(nil); errors.As(err, &wrong) {
		return cli.UsageErrorf("--endpoints: %w", wrong)
	}
	if err != nil {
		return err
	}
	defer etcd.Close()
	client, err := connect(ctx, a, "import etcd")
	if err != nil {
		return err
	}
	if err := checkDifferentCluster(ctx, a, client, etcd.ClusterID()); err != nil {
		return err
	}

	show := a.NewProgress()
	users := &liveAuthImport{authImport: authImport{app: a, show: show, client: client, skipAuth: flags.skipAuth}, etcd: etcd}
	defer users.close(ctx)
	move := migrate.Move{
		Origin: etcd, Destination: migrate.NewDestination(client, etcd.Source(), flags.hold), Span: config.Span,
		Follow: flags.follow, Until: flags.until, Admit: users.begin,
		Report: func(r migrate.Report) {
			for len(notes) > 0 {
				show.Note(<-notes)
			}
			reportProgress(show, r)
		},
	}
	if flags.follow {
		// The first interrupt starts the cut-over, the second one aborts it.
		var release context.CancelFunc
		move.Stop = ctx.Done()
		ctx, release = secondSignal(ctx, func() { note("catching up with etcd; interrupt again to abort") })
		defer release()
	}
	if !flags.skipAuth && (flags.follow || flags.until > 0) {
		move.Finish = users.readAgain // it may download a snapshot, which can outlast a short TTL
	}
	result, err := move.Run(ctx)
	show.End()
	if err == nil && move.Finish != nil {
		err = users.catchUp(ctx)
	}
	if err != nil {
		return importFailed(ctx, a, err)
	}
	return printImport(a, etcd.Source(), result)
}

// secondSignal returns a context that is done at the second signal; the first one cancels
// ctx and calls once.
func secondSignal(ctx context.Context, once func()) (context.Context, context.CancelFunc) {
	hard, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		once()
		signals := make(chan os.Signal, 1)
		signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
		defer signal.Stop(signals)
		select {
		case <-signals:
			cancel()
		case <-hard.Done():
		}
	})
	return hard, func() {
		stop()
		cancel()
	}
}

// checkDifferentCluster rejects copying a cluster into itself. That is an easy mistake, because
// Conclave also listens on etcd's default port.
func checkDifferentCluster(ctx context.Context, a *cli.App, client *conclave.Client, etcd uint64) error {
	ctx, cancel := a.WithTimeout(ctx)
	defer cancel()
	id, _, err := client.Members(ctx)
	if err != nil {
		return err
	}
	if id == etcd {
		return cli.UsageErrorf("--endpoints and --to have the same cluster ID: set --endpoints to etcd's members or, if two clusters share this ID, give one its own --initial-cluster-token")
	}
	return nil
}

// importFailed adds the next step to an error.
func importFailed(ctx context.Context, a *cli.App, err error) error {
	switch {
	case ctx.Err() != nil:
		return cli.Exit(cli.ExitFailed, "interrupted; run the same command again to continue")
	case errors.Is(err, conclave.ErrOutcomeUnknown), errors.Is(err, conclave.ErrUnavailable), errors.Is(err, conclave.ErrNoQuorum):
		// It does not matter whether the last part was written: a new run finds or replaces it.
		return cli.Exit(cli.ExitUnavailable, fmt.Sprintf("%s has stopped responding; check the node logs, and run the same command again to continue",
			strings.Join(a.Endpoints(), ", ")))
	case errors.Is(err, conclave.ErrImportConflict), errors.Is(err, conclave.ErrNamespaceNotEmpty):
		return fmt.Errorf("%s; create a new one with conclave namespace create, and select it with --namespace", cli.Message(err))
	}
	return err
}

func printImport(a *cli.App, source string, r migrate.Result) error {
	digest := fmt.Sprintf("%016x", r.Digest)
	text := fmt.Sprintf("imported %d keys and %d leases from %s at revision %d; both sides have the same keys, versions and values (digest %s)",
		r.Keys, r.Leases, source, r.Revision, digest)
	data := map[string]any{
		"source": source, "revision": r.Revision, "keys": r.Keys, "leases": r.Leases, "digest": digest, "resumed": r.Resumed, "verified": true,
	}
	return a.PrintOne(data, text, []string{"SOURCE", "REVISION", "KEYS", "LEASES", "DIGEST"},
		source, fmt.Sprint(r.Revision), fmt.Sprint(r.Keys), fmt.Sprint(r.Leases), digest)
}

// liveAuthImport imports the users and roles of a running etcd.
type liveAuthImport struct {
	authImport
	etcd        *etcdsource.Etcd
	first, last etcdauth.State
}

// begin imports them before the keys are copied.
func (l *liveAuthImport) begin(ctx context.Context) (client *conclave.Client, err error) {
	if l.skipAuth {
		return l.client, nil
	}
	if l.first, err = l.etcd.Auth(ctx); err != nil {
		return nil, fmt.Errorf("%w; --skip-auth imports the keys without users and roles", err)
	}
	return l.run(ctx, l.first)
}

// readAgain reads them after --follow.
func (l *liveAuthImport) readAgain(ctx context.Context) (err error) {
	if l.last, err = l.etcd.Auth(ctx); err != nil {
		return fmt.Errorf("etcd's users and roles cannot be read again: %w", err)
	}
	return nil
}

// catchUp imports the users and roles that readAgain has found to be new, and warns about other changes.
func (l *liveAuthImport) catchUp(ctx context.Context) error {
	if l.last.Revision == l.first.Revision && l.last.Enabled == l.first.Enabled {
		return nil
	}
	l.app.Incomplete("etcd's users or roles changed during the import: new ones are added; repeat other changes and deletions with conclave user and conclave role")
	_, err := l.run(ctx, l.last)
	return err
}
