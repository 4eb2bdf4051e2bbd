package connection

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/net/wire"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

const (
	// The most connections to a node for quick calls.
	quickConns = 128
	// A connection for streams and waits is pinged after pingAfter without data,
	// and closed if no answer comes within pingWait.
	pingAfter = 5 * time.Second
	pingWait  = 5 * time.Second

	maxResponseBytes = 64 << 20
)

// Config configures a Pool.
type Config struct {
	// StrictTokens is set if tokens also expire on open streams.
	StrictTokens bool
	// HTTPClient, if set, replaces all connections of the SDK.
	HTTPClient *http.Client
	TLS        *tls.Config
	// RootCAs, if set, returns the CAs for a new connection instead of those in TLS.
	RootCAs     func() *x509.CertPool
	DialTimeout time.Duration
	// Alone makes each call a separate request and gives each watch its own
	// stream.
	Alone bool
	// Unreachable reports whether an error means that a node cannot be reached,
	// or accepts no calls. Any other error from opening a shared stream means
	// that such streams do not get through.
	Unreachable func(error) bool
}

// Pool has a client's connections to all nodes, and the goroutines that use them.
type Pool struct {
	cfg      Config
	quick    *http.Client // HTTP/1.1
	renewals *http.Client // HTTP/1.1
	bulk     *http.Client // HTTP/2 for the pipeline of calls and waits
	long     *http.Client // HTTP/2 for everything that stays open
	lone     *http.Client // HTTP/1.1 for the same, at an endpoint that lacks HTTP/2

	versions sync.Map // has the *version of each URL

	dialer *net.Dialer // for upgraded connections; nil if there are none

	// token is that of the client's user; nil if it has none.
	token atomic.Pointer[string]

	ctx    context.Context // canceled by Close
	cancel context.CancelCauseFunc
	mu     sync.Mutex // orders tasks.Go before tasks.Wait
	tasks  sync.WaitGroup
}

// NewPool returns a pool without any connections yet.
func NewPool(cfg Config) *Pool {
	p := &Pool{cfg: cfg}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	if cfg.HTTPClient != nil {
		client := p.authorized(cfg.HTTPClient)
		p.quick, p.renewals, p.bulk, p.long, p.lone = client, client, client, client, client
		return p
	}
	p.dialer = &net.Dialer{Timeout: cfg.DialTimeout, KeepAlive: 15 * time.Second}
	limited := func() *http.Transport { return p.newHTTP1(quickConns) }
	p.quick, p.renewals, p.bulk, p.long = p.replaceable(limited), p.replaceable(limited), p.replaceable(p.newHTTP2), p.replaceable(p.newHTTP2)
	p.lone = p.replaceable(func() *http.Transport { return p.newHTTP1(0) })
	return p
}

// newHTTP1 uses no proxy from the environment, like all other connections: a check
// of a node's health must take the way of its calls. maxConns is 0 for no limit.
func (p *Pool) newHTTP1(maxConns int) *http.Transport {
	var protocols http.Protocols
	protocols.SetHTTP1(true)
	return &http.Transport{
		DialContext:         p.dial,
		DialTLSContext:      p.dialTLS("http/1.1"),
		TLSClientConfig:     p.cfg.TLS.Clone(),
		TLSHandshakeTimeout: p.cfg.DialTimeout,
		Protocols:           &protocols,
		MaxConnsPerHost:     maxConns,
		MaxIdleConnsPerHost: quickConns,
		IdleConnTimeout:     90 * time.Second,
		DisableCompression:  true,
	}
}

func (p *Pool) newHTTP2() *http.Transport {
	var protocols http.Protocols
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Transport{
		DialContext:         p.dial,
		DialTLSContext:      p.dialTLS("h2"),
		TLSClientConfig:     p.cfg.TLS.Clone(),
		TLSHandshakeTimeout: p.cfg.DialTimeout,
		Protocols:           &protocols,
		IdleConnTimeout:     90 * time.Second,
		DisableCompression:  true,
		HTTP2: &http.HTTP2Config{
			SendPingTimeout:  pingAfter,
			PingTimeout:      pingWait,
			WriteByteTimeout: pingWait,
		},
	}
}

// Quick returns the calls to a node that are answered at once. led is called with
// the URLs of the leader when the node names another one.
func (p *Pool) Quick(url string, led func(urls []string)) *Services {
	s := newServices(p.quick, url)
	if !p.cfg.Alone {
		calls := p.pipeline(p.bulk, url)
		calls.led = led
		s.pipeline.Store(calls)
	}
	return s
}

// Long returns the calls and streams of a node that stay open. Waits share the pipeline of quick, and
// take none of its other connections.
func (p *Pool) Long(url string, quick *Services) *Services {
	v := p.versionAt(url)
	client := *p.long
	client.Transport = v
	s := newServices(&client, url)
	s.version, s.pipeline = v, quick.pipeline
	return s
}

// Renewals returns the calls that renew sessions and claims. They queue behind no others.
func (p *Pool) Renewals(url string) *Services {
	s := newServices(p.renewals, url)
	if !p.cfg.Alone {
		calls := p.pipeline(p.long, url)
		calls.renews = true
		s.pipeline.Store(calls)
	}
	return s
}

// Do sends an HTTP request over the connections for quick calls.
func (p *Pool) Do(req *http.Request) (*http.Response, error) { return p.quick.Do(req) }

// pipeline returns a pipeline to a node. It upgrades connections unless the
// user's client makes them.
func (p *Pool) pipeline(client *http.Client, url string) *pipeline {
	calls := newPipeline(newPipelineClient(client, url), p)
	if calls.http = client; p.dialer != nil {
		calls.upgrade = func(ctx context.Context) (*wire.Conn, error) { return p.upgrade(ctx, url) }
	}
	return calls
}

// start runs a task that ends when the pool closes. It returns false if the pool
// is closed.
func (p *Pool) start(task func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return false
	}
	p.tasks.Go(task)
	return true
}

// Close ends the shared streams, whose calls fail with cause, and closes idle
// connections.
func (p *Pool) Close(cause error) {
	p.mu.Lock()
	p.cancel(cause)
	p.mu.Unlock()
	p.tasks.Wait()
	p.CloseIdle()
}

// CloseIdle closes idle connections, so that the next requests connect anew.
func (p *Pool) CloseIdle() {
	for _, client := range []*http.Client{p.quick, p.renewals, p.bulk, p.long, p.lone} {
		client.CloseIdleConnections()
	}
}

func clientOptions() []connect.ClientOption {
	return []connect.ClientOption{
		// Messages are small: compressing them costs more than it saves.
		connect.WithAcceptCompression("gzip", nil, nil),
		connect.WithReadMaxBytes(maxResponseBytes),
	}
}

func newPipelineClient(client *http.Client, url string) conclavev1connect.PipelineServiceClient {
	whole := *client
	if whole.Transport == nil {
		whole.Transport = http.DefaultTransport
	}
	whole.Transport = wholeMessages{whole.Transport}
	return conclavev1connect.NewPipelineServiceClient(&whole, url, append(clientOptions(), connect.WithCodec(wire.Codec{}))...)
}
