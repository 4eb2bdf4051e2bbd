// Package node assembles a node: it opens the ports, starts the cluster and its APIs,
// and stops them in reverse order. Programs use package embed.
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/listener"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/internal/version"
	"github.com/conclavehq/conclave/node/internal/connlimit"
	"github.com/conclavehq/conclave/rpc"
	"github.com/conclavehq/conclave/rpc/console"
	"github.com/conclavehq/conclave/rpc/etcd"
	"github.com/conclavehq/conclave/rpc/etcdv2"
	"github.com/conclavehq/conclave/rpc/inspect"
)

const (
	// stopTimeout bounds a graceful stop. After that, everything is closed.
	stopTimeout = 10 * time.Second
	// drainTimeout is how long calls in progress may take to end.
	drainTimeout = 3 * time.Second
)

// Options are a node's settings, and the parts that a program may replace.
type Options struct {
	// Settings are validated by the caller.
	Settings config.Server
	// ClientListeners and PeerListener replace the URLs of the settings. The node
	// owns them, and closes them even if it cannot start.
	ClientListeners []net.Listener
	PeerListener    net.Listener
	// Clock is one that tests can move; nil is the machine's.
	Clock *cluster.Clock
	// Debug is served at the settings' ListenDebugURL.
	Debug http.Handler
	// Convert converts etcd's data in the data directory. Without it, the node does not start there.
	Convert Converter
	// Log is the log for the operator.
	Log zerolog.Logger
}

// Node is a running node. It is safe for concurrent use.
type Node struct {
	log      zerolog.Logger
	urls     []string
	cluster  *cluster.Cluster
	rights   rightsOf
	open     openPorts
	api      *rpc.Server
	http     *http.Server
	etcd     etcdPort
	clients  *budget.Node
	limiter  *connlimit.Limiter
	debug    debugPort
	monitor  monitorPort
	dns      dnsPort
	liveness liveness
	buffers  *buffers
	sampler  *inspect.Sampler
	series   *inspect.Series
	keys     *inspect.KeyCounter
	// secure is the TLS of the ports for clients, nil without.
	secure *secure.Port
	// handshakes logs those that failed. expired has its own limit, so that port scans do not hide those.
	handshakes, expired zerolog.Logger

	// ready is closed when the node is part of its cluster and its state is sound.
	ready chan struct{}
	// asEtcd serves gRPC on the client ports as etcd does.
	asEtcd bool

	// failed receives the first reason why the node cannot go on.
	failed  chan error
	serving sync.WaitGroup

	stopOnce sync.Once
	stopErr  error
}

// Start starts a node and returns once its replicas run and its client port answers.
// After an error, everything is closed.
func Start(ctx context.Context, opts Options) (*Node, error) {
	most, _ := connlimit.Limits()
	shares := budget.New(cmp.Or(opts.Settings.Memory().Clients, budget.DefaultBytes), most)
	n := &Node{
		log:     opts.Log,
		failed:  make(chan error, 1),
		clients: shares,
		limiter: connlimit.New(shares, throttled(opts.Log)),
		buffers: &buffers{budget: opts.Settings.Memory(), log: opts.Log},

		handshakes: throttled(opts.Log),
		expired:    throttled(opts.Log),
		asEtcd:     opts.Settings.AsEtcd,
		ready:      make(chan struct{}),
	}
	for _, warning := range n.buffers.budget.Limit.Warnings {
		n.log.Warn().Msg(warning)
	}
	clients, err := n.start(ctx, opts)
	if err != nil {
		n.buffers.close()
		return nil, err
	}
	n.serve(clients)
	return n, nil
}

// start opens the ports and starts what is behind them. It returns the ports for clients.
func (n *Node) start(ctx context.Context, opts Options) (clients []socket, err error) {
	var peers []socket
	defer func() {
		if err != nil {
			n.dns.close()
			n.rights.close()
			closeAll(clients, peers, n.etcd.sockets, n.debug.sockets, n.monitor.sockets)
		}
	}()
	if err := n.rights.open(opts); err != nil {
		return nil, err
	}
	if clients, err = clientSockets(ctx, opts); err != nil {
		return nil, err
	}
	n.urls = served(clients)
	if peers, err = peerSockets(ctx, opts); err != nil {
		return clients, err
	}
	if n.secure, err = openSecure(opts, secure.Clients); err != nil {
		return clients, err
	}
	if n.etcd.sockets, err = listenEtcd(ctx, opts); err != nil {
		return clients, err
	}
	unguarded := slices.Concat(clients, n.etcd.sockets)
	n.open = findOpenPorts(&opts.Settings, unguarded, peers)
	if err := n.open.checkSettings(&opts.Settings); err != nil {
		return clients, err
	}
	n.warnOfPlain(unguarded, peers)
	n.guard(clients, n.etcd.sockets)
	if n.debug, err = openDebug(ctx, opts); err != nil {
		return clients, err
	}
	if n.monitor, err = openMonitoring(ctx, opts); err != nil {
		return clients, err
	}
	if err := n.dns.open(ctx, opts, n.buffers.budget, n.clients); err != nil {
		return clients, err
	}
	settings, err := n.startCluster(ctx, &opts, peers, append(unguarded, n.monitor.bare...))
	peers = nil // closed by now, or the cluster's
	if err != nil {
		return clients, err
	}
	n.buffers.logBudget()
	n.follow(opts, settings.Dir, settings.Secure)
	if err := n.etcd.open(n, opts); err != nil {
		return clients, errors.Join(err, n.cluster.Stop(ctx))
	}
	registry := newRegistry(n)
	registry.MustRegister(newEtcdMetrics(n, &opts.Settings), peerMetrics{n.cluster})
	registry.MustRegister(n.etcd.api.Collectors()...)
	registry.MustRegister(upkeepMetrics{map[string]*secure.Port{"clients": n.secure, "peers": settings.Secure}, n.cluster.Stats().Backups})
	registry.MustRegister(clockMetric(n.cluster), issuerMetrics{n.rights.cfg.Issuers})
	n.dns.attach(n, registry)
	n.api = rpc.New(rpc.Config{
		Rights:   n.rights.Guard,
		Now:      n.cluster.Now,
		Hosts:    ownHosts(&opts.Settings),
		Version:  version.Version,
		Versions: etcd.Versions(),
		Registry: registry,
		Metrics:  n.metricsHandler(registry),
		Sampler:  n.sampler,
		Series:   n.series,
		Keys:     n.keys,
		Console:  consoleHandler(&opts.Settings),
		Also:     n.etcd.mount,
		Problems: n.problems,
		Budget:   n.clients,
		Probes:   rpc.Probes{Read: n.probeRead, ReadSystem: n.probeSystem, Responsive: n.liveness.err, Corrupt: n.quarantined, UnreadyLearner: n.asEtcd},

		Condition:     n.cluster.Condition,
		AnsweredHosts: opts.Settings.AnsweredHosts(),
		Origins:       config.URLs(opts.Settings.CORS),

		AlsoHolds:    func(path string) bool { return etcd.MayHold(path) || etcdv2.MayHold(path) },
		AlsoServices: n.etcd.api.Services(),
		Log:          n.log,
	})
	n.http = rpc.HTTPServer(n.api.Handler())
	n.http.HTTP2.MaxReceiveBufferPerStream = int(n.buffers.budget.Window)
	n.http.HTTP2.MaxReceiveBufferPerConnection = int(4*n.buffers.budget.Window - 1)
	n.http.ErrorLog = httpLog(n.log)
	n.monitor.answer(n.http.Handler)
	n.monitor.http.ErrorLog = httpLog(n.log)
	n.debug.http.ErrorLog = httpLog(n.log)
	return clients, nil
}

// consoleHandler returns the web console, or nil if it is turned off.
func consoleHandler(s *config.Server) http.Handler {
	if !s.Console {
		return nil
	}
	return console.Handler()
}

// clientSockets opens the ports for clients, unless the options have listeners.
func clientSockets(ctx context.Context, opts Options) ([]socket, error) {
	if opts.ClientListeners != nil {
		return given(opts.ClientListeners, opts.Settings.ListenClientURLs)
	}
	return listen(ctx, opts, "--listen-client-urls", opts.Settings.ListenClientURLs)
}

// peerSockets opens the peer port, unless the options have a listener.
func peerSockets(ctx context.Context, opts Options) ([]socket, error) {
	if opts.PeerListener != nil {
		return given([]net.Listener{opts.PeerListener}, opts.Settings.ListenPeerURLs)
	}
	return listen(ctx, opts, "--listen-peer-urls", opts.Settings.ListenPeerURLs)
}

// guard applies the connection limit to the sockets.
func (n *Node) guard(lists ...[]socket) {
	for _, sockets := range lists {
		for i := range sockets {
			sockets[i].Listener = n.limiter.Guard(sockets[i].Listener, sockets[i].TLS)
		}
	}
}

// serve serves the ports for clients, etcd's clients and debugging in the background.
func (n *Node) serve(clients []socket) {
	answer := func(port string, with *http.Server, l net.Listener) {
		n.serving.Go(func() {
			if err := with.Serve(l); !errors.Is(err, http.ErrServerClosed) {
				n.fail(fmt.Errorf("the %s port %s failed: %w", port, l.Addr(), err))
			}
		})
	}
	for _, s := range clients {
		if n.asEtcd {
			n.etcd.serve(n, s)
			continue
		}
		answer("client", n.http, n.gate(s).Listener(s))
	}
	for _, s := range n.monitor.sockets {
		answer("metrics", n.monitor.http, n.gate(s).Listener(s))
	}
	n.etcd.serve(n, n.etcd.sockets...)
	for _, l := range n.debug.sockets {
		answer("debug", n.debug.http, l)
		n.log.Info().Str("debug_url", "http://"+l.Addr().String()+"/debug/pprof/").Msg("serving profiles")
	}
}

// Ready is closed when the node is part of its cluster and serves.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// problems returns what the API reports until the node is part of its cluster. A joining
// node knows the leaders before it has the data.
func (n *Node) problems() []string {
	select {
	case <-n.Ready():
		return nil
	default:
		return []string{"this node is not part of its cluster yet"}
	}
}

// URLs returns the URLs for clients.
func (n *Node) URLs() []string { return n.urls }

// EtcdURLs returns further URLs for etcd's clients.
func (n *Node) EtcdURLs() []string { return served(n.etcd.sockets) }

// Cluster returns the node as a member of its cluster.
func (n *Node) Cluster() *cluster.Cluster { return n.cluster }

// fail records why the node cannot go on; the first reason counts.
func (n *Node) fail(err error) {
	select {
	case n.failed <- err:
	default:
	}
}

// Wait waits until ctx is done or the node fails, stops the node gracefully, and returns
// the error.
func (n *Node) Wait(ctx context.Context) error {
	ready := n.Ready()
	for {
		select {
		case <-ready:
			ready = nil
			n.log.Info().Strs("client_urls", n.urls).Strs("etcd_urls", n.EtcdURLs()).Str("version", version.Version).
				Msg("ready to serve client requests")
		case err := <-n.failed:
			return errors.Join(err, n.Stop(context.WithoutCancel(ctx)))
		case <-ctx.Done():
			n.log.Info().Msg("stopping")
			err := n.Stop(context.WithoutCancel(ctx))
			n.log.Info().Msg("stopped")
			return err
		}
	}
}

// acceptFailed logs the errors of a retrying listener.
func acceptFailed(log zerolog.Logger) func(error) {
	return func(err error) { log.Error().Err(err).Msg(listener.AcceptFailed) }
}
