package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	conclave "github.com/conclavehq/conclave/sdk"
)

const defaultEndpoint = "http://127.0.0.1:7400"

// app is what the commands share: the streams, the global flags and the connection
// to the service.
type app struct {
	in     io.Reader
	out    io.Writer
	stderr io.Writer
	// signals has the signals to stop that no command under a hold has had yet.
	signals <-chan os.Signal

	endpoints []string
	// toFlag reports whether they are set with --to, because --endpoints names etcd.
	toFlag      bool
	tls         tlsFlags
	namespace   string
	format      string
	timeout     time.Duration
	dialTimeout time.Duration
	login       login

	client *conclave.Client
	// skipAuth is --skip-auth of imports and restores.
	skipAuth bool
}

// flags defines the global flags. An environment variable is the default of
// its flag.
func (a *app) flags(set *pflag.FlagSet) {
	endpoints := []string{defaultEndpoint}
	if given := os.Getenv("CONCLAVE_ENDPOINTS"); given != "" {
		endpoints = strings.Split(given, ",")
	}
	set.StringSliceVar(&a.endpoints, "endpoints", endpoints, "nodes to connect to (CONCLAVE_ENDPOINTS)")
	a.tls.define(set)
	a.login.define(set)
	set.StringVarP(&a.namespace, "namespace", "n", os.Getenv("CONCLAVE_NAMESPACE"), "namespace (CONCLAVE_NAMESPACE; empty: default)")
	set.StringVarP(&a.format, "write-out", "w", formatSimple, "output format: simple, json or table")
	set.DurationVar(&a.timeout, "timeout", 5*time.Second, "how long to try; 0 for no limit; waits are exempt")
	set.DurationVar(&a.dialTimeout, "dial-timeout", 2*time.Second, "how long to try to connect to a node")
}

// check validates the global flags before a command runs.
func (a *app) check(cmd *cobra.Command, _ []string) error {
	if cmd.Parent() == cmd.Root() && isServer([]string{cmd.Name()}) {
		return a.checkServer(cmd)
	}
	log.SetOutput(io.Discard) // Go's HTTP client logs there
	if !slices.Contains([]string{formatSimple, formatJSON, formatTable}, a.format) {
		return usageErrorf("--write-out %q: must be simple, json or table", a.format)
	}
	if a.timeout < 0 {
		return usageErrorf("--timeout %s: must be 0 (no limit) or more", a.timeout)
	}
	if a.dialTimeout <= 0 {
		return usageErrorf("--dial-timeout %s: must be above 0", a.dialTimeout)
	}
	return textFlags(cmd)
}

// checkServer rejects the flags of client commands.
func (a *app) checkServer(cmd *cobra.Command) error {
	var err error
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		if f.Changed {
			err = usageErrorf("server: --%s is for client commands only: see conclave server --help", f.Name)
		}
	})
	return err
}

// dial returns the client that the commands share. It sends nothing.
func (a *app) dial(ctx context.Context) (*conclave.Client, error) {
	if a.client != nil {
		return a.client, nil
	}
	user, err := a.login.option(ctx)
	if err != nil {
		return nil, err
	}
	a.client, err = a.dialAs(ctx, user)
	return a.client, err
}

// dialAs returns a new client, which the caller closes. user may be nil.
func (a *app) dialAs(ctx context.Context, user conclave.Option) (*conclave.Client, error) {
	security, endpoints, err := a.tls.secure(a.endpoints)
	if err != nil {
		return nil, err
	}
	a.endpoints = endpoints
	options := []conclave.Option{conclave.WithDialTimeout(a.dialTimeout), conclave.WithLogger(slog.New(slog.DiscardHandler))}
	if security != nil {
		options = append(options, security)
	}
	if a.namespace != "" {
		options = append(options, conclave.WithNamespace(a.namespace))
	}
	if user != nil {
		options = append(options, user)
	}
	client, err := conclave.Dial(ctx, endpoints, options...)
	if err != nil {
		return nil, usageErrorf("%s: %w", a.endpointsFlag(), err)
	}
	return client, nil
}

// endpointsFlag returns the flag that sets a.endpoints.
func (a *app) endpointsFlag() string {
	if a.toFlag {
		return "--to"
	}
	return "--endpoints"
}

func (a *app) close() {
	if a.client != nil {
		_ = a.client.Close()
	}
}

// brief bounds ctx by --timeout.
func (a *app) brief(ctx context.Context) (context.Context, context.CancelFunc) {
	if a.timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, a.timeout)
}

// call runs do within --timeout.
func (a *app) call(ctx context.Context, do func(context.Context, *conclave.Client) error) error {
	client, err := a.dial(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := a.brief(ctx)
	defer cancel()
	return do(ctx, client)
}

// command begins a command that the user is told to run, which has to find the same namespace.
func (a *app) command() string {
	if a.namespace == os.Getenv("CONCLAVE_NAMESPACE") {
		return "conclave"
	}
	return "conclave -n " + shellWord(a.namespace)
}

// note prints a message on standard error, unless the output is JSON.
func (a *app) note(format string, args ...any) {
	if a.format != formatJSON {
		fmt.Fprintf(a.stderr, "conclave: "+format+"\n", args...)
	}
}
