package workload

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// everyNode stands for all endpoints instead of one.
const everyNode = -1

// route is what clients have in common that share connections.
type route struct {
	workload  history.Workload
	node      int // or everyNode
	namespace string
	etcdPort  bool
	user      string
}

// clientGroup is the clients of one kind in one workload.
type clientGroup struct {
	workload history.Workload
	via      history.Via
}

// pool dials each route once.
type pool struct {
	cfg   Config
	life  context.Context // of etcd's clients, some of whose calls end with it alone
	users map[string]profile.User
	// transport is that of the SDK when Config.Dial is set.
	transport *http.Transport
	// raw has the transports of single attempts.
	raw map[history.Workload]*http.Transport

	mu     sync.Mutex // protects what follows, and orders dialing
	sdk    map[route]*conclave.Client
	etcd   map[route]*clientv3.Client
	dialed map[clientGroup]int
}

func newPool(life context.Context, cfg Config) *pool {
	p := &pool{
		cfg:    cfg,
		life:   life,
		users:  usersByName(),
		raw:    make(map[history.Workload]*http.Transport),
		sdk:    make(map[route]*conclave.Client),
		etcd:   make(map[route]*clientv3.Client),
		dialed: make(map[clientGroup]int),
	}
	p.transport = p.newTransport()
	return p
}

func (p *pool) newTransport() *http.Transport {
	var protocols http.Protocols
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	t := &http.Transport{DialContext: p.cfg.Dial, Protocols: &protocols, DisableCompression: true,
		TLSHandshakeTimeout: handshakeTimeout, MaxConnsPerHost: 2,
		HTTP2: &http.HTTP2Config{SendPingTimeout: 5 * time.Second, PingTimeout: 5 * time.Second, WriteByteTimeout: 5 * time.Second}}
	if t.DialContext == nil {
		t.DialContext = (&net.Dialer{Timeout: time.Second}).DialContext
	}
	if p.cfg.Profile != nil {
		t.TLSClientConfig = cheap(p.cfg.Profile.TLS())
	}
	return t
}

// handshakeTimeout bounds connecting with TLS. After a fault, hundreds of clients connect at
// once on the machine of the nodes. If they abandon their handshakes, they never finish.
const handshakeTimeout = 3 * time.Second

// cheap selects the key exchange that needs the least CPU time, for the same reason.
func cheap(cfg *tls.Config) *tls.Config {
	cfg.CurvePreferences = []tls.CurveID{tls.CurveP256}
	return cfg
}

// open prepares the transports and dials all nodes once, so that Start reports bad settings.
func (p *pool) open() (err error) {
	for _, w := range history.Workloads {
		p.raw[w] = p.newTransport()
		if p.cfg.Profile == nil || w.Scripted() {
			continue
		}
		// A single attempt cannot log in and retry, so it uses a certificate.
		if p.raw[w].TLSClientConfig, err = p.cfg.Profile.UserTLS(userOf(w, history.SDK)); err != nil {
			return err
		}
	}
	where := route{node: everyNode, namespace: "default", user: keyUser.Name}
	if _, err := p.sdkClient(where); err != nil || len(p.cfg.EtcdEndpoints) == 0 {
		return err
	}
	where.etcdPort = true
	_, err = p.etcdClient(where)
	return err
}

// nextPort reports whether the next client of a group uses the etcd port. They alternate.
func (p *pool) nextPort(g clientGroup) (etcdPort bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dialed[g]++
	return len(p.cfg.EtcdEndpoints) > 0 && p.dialed[g]%2 == 0
}

// endpoints returns the URLs that the clients of a route use.
func (p *pool) endpoints(where route) []string {
	all := p.cfg.Endpoints
	if where.etcdPort {
		all = p.cfg.EtcdEndpoints
	}
	if where.node == everyNode {
		return all
	}
	return all[where.node : where.node+1]
}

// sdkClient is the SDK client of a route. Nothing is connected before it is used.
func (p *pool) sdkClient(where route) (*conclave.Client, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.sdk[where]; c != nil {
		return c, nil
	}
	c, err := p.ownSDK(where, p.endpoints(where))
	if err == nil {
		p.sdk[where] = c
	}
	return c, err
}

// ownSDK dials a client that is shared with nobody: for one that vanishes together
// with its connections. Who asks for it closes it.
func (p *pool) ownSDK(where route, endpoints []string, more ...conclave.Option) (*conclave.Client, error) {
	opts := []conclave.Option{conclave.WithNamespace(where.namespace), conclave.WithLogger(slog.New(slog.DiscardHandler)),
		conclave.WithDialTimeout(500 * time.Millisecond), conclave.WithRequestTimeout(time.Second)}
	if p.cfg.Profile != nil {
		opts = append(opts, p.cfg.Profile.DialOptions(p.users[where.user])...)
		opts = append(opts, conclave.WithTLS(cheap(p.cfg.Profile.TLS())), conclave.WithDialTimeout(handshakeTimeout))
	}
	if where.node != everyNode || where.etcdPort { // a hint would lead to another node or port
		opts = append(opts, conclave.WithFixedEndpoints())
	}
	if p.cfg.Dial != nil {
		opts = append(opts, conclave.WithHTTPClient(&http.Client{Transport: p.transport}))
	}
	return conclave.Dial(context.Background(), endpoints, append(opts, more...)...)
}

// etcdClient is etcd's client of a route, which knows no namespaces.
func (p *pool) etcdClient(where route) (*clientv3.Client, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if c := p.etcd[where]; c != nil {
		return c, nil
	}
	cfg := clientv3.Config{Endpoints: p.endpoints(where), Context: p.life, DialTimeout: time.Second, Logger: zap.NewNop(),
		DialKeepAliveTime: 10 * time.Second, DialKeepAliveTimeout: 2 * time.Second}
	if p.cfg.Profile != nil {
		cfg.TLS, cfg.Username, cfg.Password = cheap(p.cfg.Profile.TLS()), where.user, p.users[where.user].Password
		cfg.DialTimeout = patience // it includes the first login
	}
	if p.cfg.Dial != nil {
		cfg.DialOptions = append(cfg.DialOptions, grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			return p.cfg.Dial(ctx, "tcp", addr)
		}))
	}
	c, err := clientv3.New(cfg)
	if err == nil {
		p.etcd[where] = c
	}
	return c, err
}

// forget closes the clients of a namespace that nobody uses any more.
func (p *pool) forget(namespace string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for where, c := range p.sdk {
		if where.namespace == namespace {
			_ = c.Close()
			delete(p.sdk, where)
		}
	}
}

func (p *pool) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.sdk {
		_ = c.Close()
	}
	for _, c := range p.etcd {
		_ = c.Close()
	}
	for _, t := range p.raw {
		t.CloseIdleConnections()
	}
	p.transport.CloseIdleConnections()
}
