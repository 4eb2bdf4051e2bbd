package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

const defaultEndpoint = "http://127.0.0.1:7400"

// App holds the state that all commands share: the standard streams, the global flags and the
// connection to the cluster.
type App struct {
	in     io.Reader
	out    io.Writer
	stderr io.Writer
	// messages writes this program's own lines to stderr.
	messages messages
	// signals buffers the stop signals that have not been forwarded to a child process.
	signals <-chan os.Signal

	endpoints []string
	// toFlag reports whether endpoints comes from --to, because --endpoints refers to etcd.
	toFlag      bool
	tls         tlsFlags
	namespace   string
	format      string
	timeout     time.Duration
	dialTimeout time.Duration
	login       login
	// inspects is set by Inspect.
	inspects bool
	// code is the exit code that Incomplete or No has set.
	code int
	// AsEtcdctl is set if the program runs under the name etcdctl, and so must have its exit codes.
	AsEtcdctl bool

	client *conclave.Client
}

// New returns an App that uses the given streams. signals delivers the signals that ask the program
// to stop; it may be nil.
func New(stdin io.Reader, stdout, stderr io.Writer, signals <-chan os.Signal) *App {
	return &App{in: stdin, out: stdout, stderr: stderr, messages: messages{out: stderr}, signals: signals}
}

// Stdin returns standard input.
func (a *App) Stdin() io.Reader { return a.in }

// Stdout returns standard output.
func (a *App) Stdout() io.Writer { return a.out }

// Stderr returns standard error.
func (a *App) Stderr() io.Writer { return a.stderr }

// Signals returns the stop signals that have not been forwarded to a child process yet.
func (a *App) Signals() <-chan os.Signal { return a.signals }

// RedirectSignals makes Signals return another channel until restore is called. The caller can
// then filter or delay the signals of the previous channel.
func (a *App) RedirectSignals(signals <-chan os.Signal) (restore func()) {
	previous := a.signals
	a.signals = signals
	return func() { a.signals = previous }
}

// Dial returns the shared client, creating it on first use. It sends no request.
func (a *App) Dial(ctx context.Context) (*conclave.Client, error) {
	if a.client != nil {
		return a.client, nil
	}
	user, err := a.login.option(ctx)
	if err != nil {
		return nil, err
	}
	a.client, err = a.DialAs(ctx, user)
	return a.client, err
}

// DialAs returns a new client for a user, which may be nil. The caller must close it.
func (a *App) DialAs(ctx context.Context, user conclave.Option) (*conclave.Client, error) {
	return a.dial(ctx, user, a.namespace)
}

// DialNamespace returns a new client for another namespace. The caller must close it.
func (a *App) DialNamespace(ctx context.Context, namespace string, options ...conclave.Option) (*conclave.Client, error) {
	user, err := a.login.option(ctx)
	if err != nil {
		return nil, err
	}
	return a.dial(ctx, user, namespace, options...)
}

// Inspect makes later clients work without a pipeline, which a node that has stepped aside rejects.
func (a *App) Inspect() { a.inspects = true }

// DialEndpoint returns a new client for the endpoint with an index. The caller must close it.
func (a *App) DialEndpoint(ctx context.Context, index int) (*conclave.Client, error) {
	all := a.endpoints
	defer func() { a.endpoints = all }()
	a.endpoints = all[index : index+1]
	return a.DialNamespace(ctx, a.namespace)
}

func (a *App) dial(ctx context.Context, user conclave.Option, namespace string, options ...conclave.Option) (*conclave.Client, error) {
	security, endpoints, err := a.tls.secure(a.endpoints)
	if err != nil {
		return nil, err
	}
	a.endpoints = endpoints
	options = append(options, conclave.WithNamespace(namespace), conclave.WithDialTimeout(a.dialTimeout), conclave.WithLogger(a.clientLogger()))
	if a.inspects {
		options = append(options, conclave.WithoutPipeline())
	}
	if security != nil {
		options = append(options, security)
	}
	if user != nil {
		options = append(options, user)
	}
	client, err := conclave.Dial(ctx, endpoints, options...)
	if err != nil {
		return nil, UsageErrorf("%s: %w", a.endpointsFlag(), err)
	}
	return client, nil
}

// Close closes the shared client, if there is one.
func (a *App) Close() {
	if a.client != nil {
		_ = a.client.Close()
	}
}

// WithTimeout returns a copy of ctx that is limited by --timeout.
func (a *App) WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if a.timeout == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, a.timeout)
}

// Call runs do with the shared client and a context that is limited by --timeout.
func (a *App) Call(ctx context.Context, do func(context.Context, *conclave.Client) error) error {
	client, err := a.Dial(ctx)
	if err != nil {
		return err
	}
	ctx, cancel := a.WithTimeout(ctx)
	defer cancel()
	return do(ctx, client)
}

// DialProbed returns the client once Probe has succeeded.
func (a *App) DialProbed(ctx context.Context, what string, read func(context.Context, *conclave.Client) error) (*conclave.Client, error) {
	if err := a.Probe(ctx, what, read); err != nil {
		return nil, err
	}
	return a.Dial(ctx)
}

// Probe runs a short read before a long operation, so that an unreachable cluster fails within
// --timeout instead of being retried forever. Errors name the operation what.
func (a *App) Probe(ctx context.Context, what string, read func(context.Context, *conclave.Client) error) error {
	err := a.Call(ctx, read)
	var service *conclave.Error
	if errors.As(err, &service) {
		named := *service
		named.Op = what
		err = &named
	}
	return err
}
