// Package embed runs a Conclave node inside a Go program. It is the node that
// `conclave server` runs, with the same durability, in a directory and on ports
// of your choice.
package embed

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/memory"
	"github.com/conclavehq/conclave/internal/security/openports"
	"github.com/conclavehq/conclave/node"
)

// Config configures a node. Only Dir is required. A URL on a network address needs TLS with certificates
// for its callers, unless the environment has ALLOW_NONE_AUTHENTICATION=yes.
type Config struct {
	// Dir is the data directory; it is created if missing.
	Dir string
	// Name is the node's name. Default "default".
	Name string
	// ClientURL is the URL for clients. Default http://127.0.0.1:0, a free port;
	// see Node.Endpoints.
	ClientURL string
	// EtcdURL is a separate URL for etcd's API and clients. Default: none;
	// ClientURL serves etcd's API too.
	EtcdURL string
	// PeerURL is the URL for the other nodes. Default http://127.0.0.1:0, for
	// single-node use only.
	PeerURL string
	// InitialCluster lists all nodes as NAME=URL,… like --initial-cluster.
	// Default: only this node.
	InitialCluster string
	// ClusterToken distinguishes this cluster from others. Default
	// "conclave-cluster".
	ClusterToken string
	// ClientTLS is for ClientURL and EtcdURL, PeerTLS for PeerURL, if they are https.
	ClientTLS, PeerTLS TLS
	// MemoryLimit is how many bytes of memory the node may use, at least 128 MiB. It sizes the
	// node's buffers and limits its in-memory state, but does not change the program's garbage
	// collector. Default: GOMEMLIMIT, else the limit of the cgroup, else modest buffers and no limit.
	MemoryLimit int64
	// History is how long past revisions are kept. Default: an hour; negative keeps all.
	History time.Duration
	// Logger receives the node's log. If it is nil, only a message that ends the process is
	// logged, to slog.Default.
	Logger *slog.Logger
	// Clock is for tests that move time. Default: the machine's.
	Clock *Clock
}

// TLS has the certificates for https URLs, in PEM files. They are read at each
// handshake, so new files need no restart.
type TLS struct {
	// CertFile and KeyFile are the node's certificate and its key.
	CertFile, KeyFile string
	// TrustedCAFile has the CAs of clients' or other nodes' certificates. If it is
	// set, clients need one; nodes always do.
	TrustedCAFile string
	// CRLFile lists revoked certificates of clients or other nodes.
	CRLFile string
	// Auto makes the node's certificate instead. That for clients is in
	// Dir/fixtures/client/cert.pem. Between nodes, only a secret ClusterToken then
	// keeps others out.
	Auto bool
}

// Node is a running node. It is safe for concurrent use.
type Node struct {
	node *node.Node

	cancel  context.CancelFunc
	waiting sync.WaitGroup
	// done is closed when the node has ended, after err is set.
	done chan struct{}
	err  error
}

// Start starts a node and returns when it serves requests. ctx bounds only the
// start; the node runs until Stop, or until it fails (see Done). In a cluster of
// several nodes, a majority must start for Start to return.
func Start(ctx context.Context, cfg Config) (*Node, error) {
	opts, err := options(ctx, cfg)
	if err != nil {
		return nil, fmt.Errorf("embed: %w", err)
	}
	inner, err := node.Start(ctx, opts)
	if err != nil {
		return nil, fmt.Errorf("embed: cannot start: %w", err)
	}
	running, cancel := context.WithCancel(context.WithoutCancel(ctx))
	n := &Node{node: inner, cancel: cancel, done: make(chan struct{})}
	n.waiting.Go(func() {
		defer close(n.done)
		n.err = inner.Wait(running)
	})
	select {
	case <-inner.Ready():
		return n, nil
	case <-n.done:
		return nil, fmt.Errorf("embed: the node stopped before it was ready: %w", n.err)
	case <-ctx.Done():
		return nil, errors.Join(fmt.Errorf("embed: timed out waiting for the node to become ready: %w", context.Cause(ctx)), n.Stop())
	}
}

// options converts cfg and opens the ports, so that port 0 becomes a real one
// before the node announces it.
func options(ctx context.Context, cfg Config) (node.Options, error) {
	if cfg.Dir == "" {
		return node.Options{}, errors.New("Config.Dir is empty: specify a data directory")
	}
	if cfg.MemoryLimit != 0 && cfg.MemoryLimit < memory.MinLimit {
		return node.Options{}, fmt.Errorf("Config.MemoryLimit is %d bytes: must be at least %d MiB, or 0", cfg.MemoryLimit, memory.MinLimit>>20)
	}
	clients, clientURL, err := listen(ctx, "Config.ClientURL", cfg.ClientURL)
	if err != nil {
		return node.Options{}, err
	}
	peers, peerURL, err := listen(ctx, "Config.PeerURL", cfg.PeerURL)
	if err != nil {
		return node.Options{}, errors.Join(err, clients.Close())
	}
	settings := config.Default()
	settings.DataDir = cfg.Dir
	if settings.OpenPorts, err = openports.ParsePolicy(os.Getenv(openports.Variable), settings.OpenPorts); err != nil {
		return node.Options{}, errors.Join(err, clients.Close(), peers.Close())
	}
	if cfg.History != 0 {
		settings.AutoCompactionRetention, settings.RetentionIsSet = max(cfg.History, 0).String(), true
	}
	settings.ListenClientURLs = clientURL
	settings.ListenEtcdURLs = cfg.EtcdURL
	settings.ListenPeerURLs = peerURL
	settings.InitialCluster = cfg.InitialCluster
	setTLS(&settings.TLS, cfg.ClientTLS, cfg.PeerTLS)
	if cfg.MemoryLimit != 0 {
		settings.MemoryLimit = strconv.FormatInt(cfg.MemoryLimit, 10)
	}
	if cfg.Name != "" {
		settings.Name = cfg.Name
	}
	if cfg.ClusterToken != "" {
		settings.InitialClusterToken = cfg.ClusterToken
	}
	if err := settings.Validate(); err != nil {
		return node.Options{}, errors.Join(err, clients.Close(), peers.Close())
	}
	return node.Options{
		Settings:        settings,
		ClientListeners: []net.Listener{clients},
		PeerListener:    peers,
		Clock:           cfg.Clock.inner(),
		Log:             logger(cfg.Logger),
	}, nil
}

func setTLS(settings *config.TLS, clients, peers TLS) {
	settings.CertFile, settings.KeyFile, settings.TrustedCAFile = clients.CertFile, clients.KeyFile, clients.TrustedCAFile
	settings.ClientCRLFile, settings.AutoTLS = clients.CRLFile, clients.Auto
	settings.PeerCertFile, settings.PeerKeyFile, settings.PeerTrustedCAFile = peers.CertFile, peers.KeyFile, peers.TrustedCAFile
	settings.PeerCRLFile, settings.PeerAutoTLS = peers.CRLFile, peers.Auto
}

// listen opens the port of a URL, and returns the URL with the port's number.
func listen(ctx context.Context, field, url string) (net.Listener, string, error) {
	if url == "" {
		url = "http://127.0.0.1:0"
	}
	endpoints, err := config.Endpoints(url)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", field, err)
	}
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", endpoints[0].Address)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", field, err)
	}
	endpoints[0].Address = l.Addr().String()
	return l, endpoints[0].URL(), nil
}

// logger passes the node's log to the program's logger.
func logger(to *slog.Logger) zerolog.Logger {
	if to == nil {
		return zerolog.New(slogWriter{slog.Default()}).Level(zerolog.FatalLevel)
	}
	return zerolog.New(slogWriter{to}).Level(zerolog.InfoLevel)
}

// Endpoints returns the URLs for conclave.Dial.
func (n *Node) Endpoints() []string { return n.node.URLs() }

// EtcdEndpoints returns the URLs for etcd's clients if Config.EtcdURL is set.
func (n *Node) EtcdEndpoints() []string { return n.node.EtcdURLs() }

// Done returns a channel that is closed when the node has ended, after Stop or a
// failure. Err then returns the reason.
func (n *Node) Done() <-chan struct{} { return n.done }

// Err returns the reason why the node ended, nil while it runs and after Stop.
func (n *Node) Err() error {
	select {
	case <-n.done:
		return n.err
	default:
		return nil
	}
}

// Stop shuts the node down gracefully and returns once it has ended.
func (n *Node) Stop() error {
	n.cancel()
	n.waiting.Wait()
	return n.err
}

// Kill ends the node like a process that is killed: clients and other nodes hear
// nothing, calls in progress get no answer, and no leadership is handed over. The node
// can start again from what it has written.
func (n *Node) Kill() {
	n.node.Kill()
	_ = n.Stop()
}

// AdvanceClock moves the node's log clock forward by d, so that leases expire and
// delays end. It is for tests, and affects only the shards that this node leads.
func (n *Node) AdvanceClock(d time.Duration) { n.node.Cluster().AdvanceClock(d) }
