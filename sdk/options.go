package conclave

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/security/secure"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
	"github.com/conclavehq/conclave/sdk/internal/worker"
)

const (
	dialTimeoutDefault    = 2 * time.Second
	requestTimeoutDefault = 5 * time.Second
)

// Option configures a Client. Options: FromEnv, WithDialTimeout, WithExitOnLoss, WithFixedEndpoints, WithHTTPClient,
// WaitForAnswer, WithJobHeaders, WithLogger, WithLoginOf, WithNamespace, WithObserver, WithReleaseOnDisconnect, WithRequestTimeout, WithTLS,
// WithTLSFiles, WithUser, WithIDTokenFile and WithoutPipeline.
type Option interface {
	apply(*config)
}

type config struct {
	idTokenFile    *string // nil if not set
	namespace      string
	logger         *slog.Logger
	warnings       *slog.Logger // that no endpoint serves
	answer         bool
	dialTimeout    time.Duration
	requestTimeout time.Duration
	user           *call.Credentials
	loginOf        *call.Client
	tls            *tls.Config
	rootCAs        func() *x509.CertPool
	tlsErr         error
	https          bool
	httpsOnly      bool // the environment has asked for TLS
	httpClient     *http.Client
	unary          bool
	fixed          bool
	jobHeaders     func(context.Context, map[string]string)
	observer       Observer
	exitOnLoss     bool
	disconnect     time.Duration
	namespaceSet   bool
	fromEnv        bool
	endpoints      []string // for a Dial without any
	envErr         error
}

func newConfig(opts []Option) config {
	var cfg config
	for _, opt := range opts {
		opt.apply(&cfg)
	}
	if cfg.fromEnv {
		cfg.envErr = cfg.readEnv()
	} else if name := os.Getenv("CONCLAVE_NAMESPACE"); !cfg.namespaceSet && name != "" && name != call.DefaultNamespace {
		// The CLI and the other clients use that namespace, so their locks would not exclude this client.
		cfg.envErr = invalidf(`CONCLAVE_NAMESPACE is %q: pass FromEnv() to use it, or WithNamespace("default") to ignore it`, name)
	}
	cfg.dialTimeout = cmp.Or(cfg.dialTimeout, dialTimeoutDefault)
	cfg.requestTimeout = cmp.Or(cfg.requestTimeout, requestTimeoutDefault)
	cfg.warnings = cfg.logger
	if cfg.logger == nil {
		cfg.logger, cfg.warnings = slog.New(slog.DiscardHandler), slog.Default()
	}
	return cfg
}

// scheme returns the scheme of endpoints without one.
func (cfg *config) scheme() string {
	if cfg.https {
		return "https"
	}
	return "http"
}

type optionFunc func(*config)

func (f optionFunc) apply(cfg *config) { f(cfg) }

// WithNamespace sets the namespace that the client works in. Default: "default". If the environment
// variable CONCLAVE_NAMESPACE names another one, Dial needs this option or FromEnv.
//
// Once the namespace is deleted, the client's calls, watches and sessions fail
// with ErrNamespaceNotFound, even if the name is reused: the new namespace has
// its own revisions, tokens and IDs. Dial again to use it.
func WithNamespace(name string) Option {
	return optionFunc(func(cfg *config) { cfg.namespace, cfg.namespaceSet = name, true })
}

// WithLogger sets the logger for background events: failovers, failed renewals,
// and lost sessions and holds. Default: slog.Default gets a warning if no endpoint
// serves, or if a release, ack, nack or extension that no caller waits for fails, and an error if code
// keeps running under a lost grant; nothing else is logged. Background events are logged asynchronously, so a blocked logger delays no renewal and no loss.
// Client.Close waits up to 1 s for pending records.
func WithLogger(logger *slog.Logger) Option {
	return optionFunc(func(cfg *config) { cfg.logger = logger })
}

// WaitForAnswer makes Dial block until an endpoint responds. If the context ends first, Dial returns
// the cause, such as a wrong address or password.
func WaitForAnswer() Option { return optionFunc(func(cfg *config) { cfg.answer = true }) }

// WithDialTimeout limits how long connecting to an endpoint, and opening a shared
// stream for its calls, may take before the next one is tried. Default: 2 s.
func WithDialTimeout(d time.Duration) Option {
	return optionFunc(func(cfg *config) { cfg.dialTimeout = d })
}

// WithRequestTimeout limits one attempt of a call that does not wait, before the
// next endpoint is tried. Only its context limits the call as a whole; if the
// client has several endpoints, an attempt gets at most half of the time left.
// Default: 5 s.
func WithRequestTimeout(d time.Duration) Option {
	return optionFunc(func(cfg *config) { cfg.requestTimeout = d })
}

// WithTLS sets the TLS configuration for https endpoints. Default: the system's
// certificate authorities.
func WithTLS(cfg *tls.Config) Option {
	return optionFunc(func(c *config) { c.tls, c.rootCAs, c.tlsErr = cfg, nil, nil })
}

// WithTLSFiles is WithTLS with PEM files: the certificate authorities of the nodes,
// and the client's certificate and key. Without caFile, the nodes are checked with the
// system's authorities; certFile and keyFile are for nodes that require them. All three
// are read at each connection, so they can be replaced while the client runs. An endpoint
// without a scheme then uses https. One that begins with http:// still does not use TLS.
func WithTLSFiles(caFile, certFile, keyFile string) Option {
	return optionFunc(func(c *config) {
		c.loadTLS(caFile, certFile, keyFile, "WithTLSFiles: caFile", "WithTLSFiles: certFile", "WithTLSFiles: keyFile")
	})
}

// loadTLS reads TLS files. The names are those of their settings, for error messages.
func (cfg *config) loadTLS(ca, cert, key, caName, certName, keyName string) {
	cfg.https, cfg.rootCAs = true, nil
	cfg.tls, cfg.tlsErr = secure.ForClient(secure.Files{CA: ca, Cert: cert, Key: key}, secure.Files{CA: caName, Cert: certName, Key: keyName})
	if cfg.tlsErr == nil && secure.Reloadable(ca) {
		cfg.rootCAs = secure.ReloadingCAs(ca, cfg.tls.RootCAs)
	}
}

// WithHTTPClient replaces the SDK's own connections, e.g. by in-memory ones. The
// client is used for calls and streams alike and should have no timeout. WithTLS
// then has no effect, and WithDialTimeout limits only the opening of shared
// streams. With WithReleaseOnDisconnect, list several endpoints: the SDK cannot make such a client open a second
// connection to one. Its pings and timeouts can also close both streams during a partition.
func WithHTTPClient(client *http.Client) Option {
	return optionFunc(func(cfg *config) { cfg.httpClient = client })
}

// WithFixedEndpoints makes the client connect only to the endpoints that Dial was given. By default,
// a client of a cluster with placement calls the leader of its namespace directly, once that has
// responded at its advertised URL with the same cluster ID and no weaker TLS.
func WithFixedEndpoints() Option {
	return optionFunc(func(cfg *config) { cfg.fixed = true })
}

// WithoutPipeline makes every call a separate request. By default a client does so only if it detects
// that streams are blocked, for example by a proxy.
func WithoutPipeline() Option {
	return optionFunc(func(cfg *config) { cfg.unary = true })
}

// FromEnv takes the settings that no argument or other option specifies from the CLI's environment
// variables:
//
//   - CONCLAVE_ENDPOINTS, separated by commas, if Dial gets no endpoints. Default: 127.0.0.1:7400.
//   - CONCLAVE_NAMESPACE.
//   - CONCLAVE_USER and CONCLAVE_PASSWORD. The former may also be NAME:PASSWORD.
//   - CONCLAVE_ID_TOKEN_FILE instead of those, as for WithIDTokenFile.
//   - CONCLAVE_CACERT, CONCLAVE_CERT and CONCLAVE_KEY, as for WithTLSFiles. CONCLAVE_INSECURE_TRANSPORT=false
//     selects TLS with the system's certificate authorities.
func FromEnv() Option { return optionFunc(func(cfg *config) { cfg.fromEnv = true }) }

// readEnv runs after all options.
func (cfg *config) readEnv() error {
	setting := func(name string) string { return os.Getenv("CONCLAVE_" + name) }
	cfg.endpoints = each(strings.Split(cmp.Or(setting("ENDPOINTS"), "127.0.0.1:7400"), ","), strings.TrimSpace)
	cfg.namespace = cmp.Or(cfg.namespace, setting("NAMESPACE"))

	ca, cert, key := setting("CACERT"), setting("CERT"), setting("KEY")
	secure := slices.Contains([]string{"false", "f", "0"}, strings.ToLower(setting("INSECURE_TRANSPORT")))
	if cfg.tls == nil && cfg.tlsErr == nil && (ca != "" || cert != "" || key != "" || secure) {
		cfg.loadTLS(ca, cert, key, "CONCLAVE_CACERT", "CONCLAVE_CERT", "CONCLAVE_KEY")
		cfg.httpsOnly = true
	}

	name, password, _ := strings.Cut(setting("USER"), ":")
	switch file := setting("ID_TOKEN_FILE"); {
	case cfg.user != nil, cfg.idTokenFile != nil, name == "" && file == "":
		return nil
	case name != "" && file != "":
		return invalidf("CONCLAVE_USER and CONCLAVE_ID_TOKEN_FILE cannot both be set")
	case file != "":
		cfg.idTokenFile = &file
		return nil
	}
	if password = cmp.Or(password, setting("PASSWORD")); password == "" {
		return invalidf("user %q in CONCLAVE_USER has no password; set CONCLAVE_PASSWORD", name)
	}
	WithUser(name, password).apply(cfg)
	return nil
}

// WithUser authenticates the client with a user name and password. The client logs in on demand, and
// again when its token expires. A client with a certificate needs no user.
func WithUser(name, password string) Option {
	return optionFunc(func(cfg *config) { cfg.user = call.NewPassword(name, password) })
}

// WithLoginOf starts a client with the login of another one, if that is not nil. It saves the cost of a login
// for each namespace. Both clients must have the same cluster and credentials.
func WithLoginOf(other *Client) Option {
	return optionFunc(func(cfg *config) {
		if cfg.loginOf = nil; other != nil {
			cfg.loginOf = other.calls
		}
	})
}

// WithIDTokenFile makes the client log in with the OIDC ID token in a file, such as a projected
// service-account token. Each login reads the file again. After half of a login's lifetime, the client
// logs in again in the background, and keeps the old login while that fails. It cannot be combined with
// WithUser.
func WithIDTokenFile(path string) Option {
	return optionFunc(func(cfg *config) { cfg.idTokenFile = &path })
}

// resolveIdentity turns an ID token file into credentials. It runs after all options.
func (cfg *config) resolveIdentity() error {
	switch {
	case cfg.idTokenFile == nil:
		return nil
	case cfg.user != nil:
		return invalidf("WithUser and WithIDTokenFile cannot both be set")
	case *cfg.idTokenFile == "":
		return invalidf("WithIDTokenFile requires the path of a file")
	}
	path, err := filepath.Abs(*cfg.idTokenFile) // the application may change its directory
	if err != nil {
		return invalidf("WithIDTokenFile: %v", err)
	}
	cfg.user = call.NewIdentity(path)
	return nil
}

// WithExitOnLoss ends the process if code keeps running under a lost hold, term or set of partitions. Use it
// for code that does not check its context. The process writes the reason to standard error and exits with
// code 4. Deferred functions do not run.
//
// The code has 0.45 s to return at the default TTL, and longer with WithGrace. If the session expires, the
// process exits before the next holder can start. A break, a handover or a pause of the process does not wait for
// that. A hold from Lock or Campaign counts as running code until it is released, even after its loss, or its
// session is closed. Default: the SDK only logs an error.
func WithExitOnLoss() Option { return optionFunc(func(cfg *config) { cfg.exitOnLoss = true }) }

// WaitOption is an option of Mutex, Campaign, Lead, Claim and Jobs.
type WaitOption interface {
	MutexOption
	CampaignOption
	ClaimOption
}

// WithWait sets a timeout of at most 10 min, measured by the server, after which the wait fails with
// ErrWaitTimeout. By default, a wait lasts until the context or session ends.
func WithWait(d time.Duration) WaitOption { return waitOption(d) }

type waitOption time.Duration

func (w waitOption) applyMutex(m *Mutex)            { m.wait = time.Duration(w) }
func (w waitOption) applyCampaign(cfg *campaign)    { cfg.wait = time.Duration(w) }
func (w waitOption) applyClaim(cfg *worker.Options) { cfg.Wait = time.Duration(w) }
func (w waitOption) applyWork(cfg *workConfig)      { w.applyClaim(&cfg.claim) }

// PriorityOption is an option of Enqueue, Campaign and Lead.
type PriorityOption interface {
	EnqueueOption
	CampaignOption
}

// WithPriority sets the priority of a job or a candidate, from -1000 to 1000. Higher priorities go
// first, but never preempt a claim or a term. The default is 0.
func WithPriority(priority int) PriorityOption {
	n := narrow(priority)
	return priorityOption{func(req *conclavev1.EnqueueRequest) { req.Priority = n }, n}
}

type priorityOption struct {
	jobs.OptionFunc
	priority int32
}

func (p priorityOption) applyCampaign(cfg *campaign) { cfg.priority = p.priority }
