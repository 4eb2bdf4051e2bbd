package main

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

	"github.com/conclavehq/conclave/internal/etcdsource"
	"github.com/conclavehq/conclave/internal/migrate"
	conclave "github.com/conclavehq/conclave/sdk"
)

const importEtcdHelp = `Copy a live etcd (v3) into a namespace: all keys at one revision, with their
revisions, versions and leases. The namespace must not have keys of its own, and
nobody else may write to it meanwhile; afterwards it is at etcd's revision.

With --follow, it also copies later changes, in order and revision by revision,
until interrupted (Ctrl-C or SIGTERM). Then it catches up with etcd and ends. To cut
over, let it follow, stop the writers, press Ctrl-C, and start the writers here.

At the end, it compares both sides at one revision, and fails if they differ. Leases
are kept alive until then, and start over with their full TTL.

` + importAuthHelp + ` Reading them requires etcd's root.

The flags for etcd and their ETCDCTL_* variables are those of etcdctl; --to
(CONCLAVE_ENDPOINTS) and --namespace set where the keys go.

If anything interrupts it, run it again: it continues where it was, or starts over.`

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
	to     []string
}

func newImportEtcdCommand(a *app) *cobra.Command {
	var flags importEtcdFlags
	cmd := &cobra.Command{
		Use:     "etcd",
		Short:   "Copy a live etcd, and follow it until the cut-over",
		Long:    importEtcdHelp,
		Example: importEtcdExample,
		Args:    takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if a.toFlag = true; cmd.Flags().Changed("to") {
				a.endpoints = flags.to
			}
			if err := flags.check(); err != nil {
				return err
			}
			return a.importEtcd(cmd.Context(), flags)
		},
	}
	set := cmd.Flags()
	flags.etcd.define(cmd)
	a.skipAuthFlag(cmd)
	set.StringSliceVar(&flags.to, "to", []string{defaultEndpoint}, "Conclave nodes to copy to (CONCLAVE_ENDPOINTS)")
	set.StringVar(&a.tls.files.CA, "to-cacert", a.tls.files.CA, "CAs of the certificates of the nodes in --to (CONCLAVE_CACERT)")
	set.StringVar(&a.tls.files.Cert, "to-cert", a.tls.files.Cert, "client certificate for the nodes in --to (CONCLAVE_CERT)")
	set.StringVar(&a.tls.files.Key, "to-key", a.tls.files.Key, "key of --to-cert (CONCLAVE_KEY)")
	set.StringVar(&a.login.user, "to-user", a.login.user, "user of the nodes in --to: NAME or NAME:PASSWORD (CONCLAVE_USER)")
	set.StringVar(&flags.prefix, "prefix", "", "only keys with this prefix")
	set.BoolVar(&flags.follow, "follow", false, "keep copying changes until interrupted")
	set.Int64Var(&flags.until, "until-revision", 0, "follow until etcd is at this revision")
	set.DurationVar(&flags.hold, "lease-hold", migrate.DefaultHold, "how long leases stay alive if this is interrupted")
	return cmd
}

func (f *importEtcdFlags) check() error {
	switch {
	case f.until < 0:
		return usageErrorf("--until-revision %d: must be 1 or more", f.until)
	case f.hold < minHold || f.hold > maxTTL:
		return usageErrorf("--lease-hold %s: must be %s to %s", short(f.hold), short(minHold), short(maxTTL))
	case len(f.etcd.endpoints) == 0:
		return usageErrorf("--endpoints is empty: name a member of etcd, such as http://127.0.0.1:2379")
	}
	return nil
}

func (a *app) importEtcd(ctx context.Context, flags importEtcdFlags) error {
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
	config.DialTimeout, config.Patience, config.Note = a.dialTimeout, cmp.Or(a.timeout, maxTTL), note
	etcd, err := etcdsource.Open(ctx, config)
	if wrong := (*etcdsource.EndpointError)(nil); errors.As(err, &wrong) {
		return usageErrorf("--endpoints: %w", wrong)
	}
	if err != nil {
		return err
	}
	defer etcd.Close()
	client, err := a.reached(ctx, "import etcd")
	if err != nil {
		return err
	}
	if err := a.otherThan(ctx, client, etcd.ClusterID()); err != nil {
		return err
	}

	show := a.newProgress()
	users := &liveAuthImport{authImport: authImport{app: a, show: show, client: client}, etcd: etcd}
	defer users.close(ctx)
	move := migrate.Move{
		Origin: etcd, Destination: migrate.NewDestination(client, etcd.Source(), flags.hold), Span: config.Span,
		Follow: flags.follow, Until: flags.until, Admit: users.begin,
		Report: func(r migrate.Report) {
			for len(notes) > 0 {
				show.note(<-notes)
			}
			show.report(r)
		},
	}
	if flags.follow {
		// The first interrupt starts the cut-over, the second one aborts it.
		var release context.CancelFunc
		move.Stop = ctx.Done()
		ctx, release = twice(ctx, func() { note("catching up with etcd; interrupt again to abort") })
		defer release()
	}
	result, err := move.Run(ctx)
	show.end()
	if err == nil && (flags.follow || flags.until > 0) {
		err = users.catchUp(ctx)
	}
	if err != nil {
		return a.importFailed(ctx, err)
	}
	return a.printImport(etcd.Source(), result)
}

// twice returns a context that is done at the second signal; the first one cancels
// ctx and calls once.
func twice(ctx context.Context, once func()) (context.Context, context.CancelFunc) {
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

// otherThan refuses to copy a cluster into itself, an easy mistake: its etcd port is
// etcd's default one.
func (a *app) otherThan(ctx context.Context, client *conclave.Client, etcd uint64) error {
	ctx, cancel := a.brief(ctx)
	defer cancel()
	id, _, err := client.Members(ctx)
	if err != nil {
		return err
	}
	if id == etcd {
		return usageErrorf("--endpoints and --to have the same cluster ID: name etcd's members with --endpoints or, if these are two clusters set up alike, give one its own --initial-cluster-token")
	}
	return nil
}

// importFailed adds to an error what to do next.
func (a *app) importFailed(ctx context.Context, err error) error {
	switch {
	case ctx.Err() != nil:
		return &exitError{exitFailed, "interrupted; run the same command again to continue"}
	case errors.Is(err, conclave.ErrOutcomeUnknown), errors.Is(err, conclave.ErrUnavailable), errors.Is(err, conclave.ErrNoQuorum):
		// It does not matter whether the last part was written: a new run finds or replaces it.
		return &exitError{exitNoReach, fmt.Sprintf("%s has stopped answering; see the logs of its nodes, and run the same command again to continue",
			strings.Join(a.endpoints, ", "))}
	case errors.Is(err, conclave.ErrImportConflict), errors.Is(err, conclave.ErrNamespaceNotEmpty):
		return fmt.Errorf("%s; make a fresh one with conclave namespace create, and name it with --namespace", reasonOf(err))
	}
	return err
}

func (a *app) printImport(source string, r migrate.Result) error {
	digest := fmt.Sprintf("%016x", r.Digest)
	text := fmt.Sprintf("imported %d keys and %d leases from %s at revision %d; both sides have the same keys, versions and values (digest %s)",
		r.Keys, r.Leases, source, r.Revision, digest)
	data := map[string]any{
		"source": source, "revision": r.Revision, "keys": r.Keys, "leases": r.Leases, "digest": digest, "resumed": r.Resumed, "verified": true,
	}
	return a.printOne(data, text, []string{"SOURCE", "REVISION", "KEYS", "LEASES", "DIGEST"},
		source, fmt.Sprint(r.Revision), fmt.Sprint(r.Keys), fmt.Sprint(r.Leases), digest)
}
