// Package proxy records the calls of a client of the native API, and injects faults into them. It
// understands the Connect protocol, in both encodings, upgraded pipelines, and shared streams of watches.
package proxy

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Handler decides the fate of a call. Calls are handled concurrently.
type Handler func(*Call)

// Proxy has one endpoint for each node. It is safe for concurrent use.
type Proxy struct {
	// URLs are its endpoints, in the order of the nodes.
	URLs []string

	servers  []*httptest.Server
	upstream *http.Transport
	ctx      context.Context
	stop     context.CancelFunc

	rejects   atomic.Bool // set by RejectPipelines
	onlyHTTP1 atomic.Bool
	// silenceNext is set by SilenceNextConnection, and silenced is that connection.
	silenceNext atomic.Bool
	silenced    atomic.Pointer[net.Conn]
	pipelines   sync.Map // the keys are the open ones
	// Pings counts the empty messages on pipelines.
	Pings atomic.Int64

	mu       sync.Mutex // protects the fields below
	handlers map[string]Handler
	frozen   map[int]bool
	calls    []*Call
}

// connectionKey is the key of a request's connection in its context.
type connectionKey struct{}

// Start starts a proxy for the URLs of nodes. Both TLS configurations are nil for plain HTTP.
func Start(nodes []string, server, client *tls.Config) *Proxy {
	p := &Proxy{
		upstream: &http.Transport{TLSClientConfig: client, ForceAttemptHTTP2: true, DisableCompression: true, MaxIdleConnsPerHost: 100},
		handlers: make(map[string]Handler), frozen: make(map[int]bool),
	}
	p.ctx, p.stop = context.WithCancel(context.Background())
	for node, target := range nodes {
		s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { p.serve(node, target, w, r) }))
		s.Config.ErrorLog = log.New(io.Discard, "", 0) // clients end in the middle of handshakes
		s.Config.ConnContext = func(ctx context.Context, c net.Conn) context.Context {
			if p.silenceNext.Swap(false) {
				p.silenced.Store(&c)
			}
			return context.WithValue(ctx, connectionKey{}, c)
		}
		if server == nil {
			s.Config.Protocols = new(http.Protocols)
			s.Config.Protocols.SetHTTP1(true)
			s.Config.Protocols.SetUnencryptedHTTP2(true)
			s.Start()
		} else {
			s.TLS, s.EnableHTTP2 = server.Clone(), true
			s.TLS.NextProtos = []string{"h2", "http/1.1"}
			plain := server.Clone()
			plain.NextProtos = []string{"http/1.1"}
			s.TLS.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
				if p.onlyHTTP1.Load() {
					return plain, nil
				}
				return nil, nil // keeps the listener's configuration
			}
			s.StartTLS()
		}
		p.servers, p.URLs = append(p.servers, s), append(p.URLs, s.URL)
	}
	return p
}

// Close ends all calls.
func (p *Proxy) Close() {
	p.stop()
	for _, s := range p.servers {
		s.CloseClientConnections()
		s.Close()
	}
	p.upstream.CloseIdleConnections()
}

// StopListening makes all endpoints refuse new connections.
func (p *Proxy) StopListening() (err error) {
	for _, s := range p.servers {
		err = errors.Join(err, s.Listener.Close())
	}
	return err
}

// OnlyHTTP1 makes the proxy reject pipelines, and HTTP/2 on new connections, as nginx does with its defaults.
func (p *Proxy) OnlyHTTP1() {
	p.onlyHTTP1.Store(true)
	p.RejectPipelines()
}

// SilenceNextConnection makes the next new connection get no response, not even to an upgrade.
func (p *Proxy) SilenceNextConnection() { p.silenceNext.Store(true) }

func (p *Proxy) serve(node int, target string, w http.ResponseWriter, r *http.Request) {
	if silenced := p.silenced.Load(); silenced != nil && r.Context().Value(connectionKey{}) == *silenced {
		select {
		case <-r.Context().Done():
		case <-p.ctx.Done():
		}
		panic(http.ErrAbortHandler)
	}
	if r.ProtoMajor == 2 && p.onlyHTTP1.Load() { // without TLS, nothing was negotiated
		_ = r.Context().Value(connectionKey{}).(net.Conn).Close() // the client may have closed it
		return
	}
	if strings.HasSuffix(r.URL.Path, ".PipelineService/WatchMany") && !p.rejects.Load() {
		p.serveWatches(node, target, w, r)
		return
	}
	if strings.Contains(r.URL.Path, ".PipelineService/") {
		p.servePipeline(node, target, w, r)
		return
	}
	c, err := newCall(p, node, target, w, r)
	if err != nil {
		panic(http.ErrAbortHandler) // the client has left
	}
	defer c.cancel()
	defer context.AfterFunc(p.ctx, c.cancel)()
	p.mu.Lock()
	p.calls = append(p.calls, c)
	handle := p.handlers[c.Method]
	if handle == nil {
		handle = p.handlers[""]
	}
	p.mu.Unlock()
	if c.hangIfFrozen(); handle == nil {
		handle = (*Call).Pass
	}
	handle(c)
}

// Handle sets the handler for the future calls of a method, such as "Put", or with "" of all others. A
// nil handler passes them on.
func (p *Proxy) Handle(method string, h Handler) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handlers[method] = h
}

// Once sets the handler for the next call of a method.
func (p *Proxy) Once(method string, h Handler) {
	var once sync.Once
	p.Handle(method, func(c *Call) {
		handle := (*Call).Pass
		once.Do(func() { handle = h })
		handle(c)
	})
}

// Freeze makes nodes silent, or without arguments all of them. Their requests and responses are lost,
// and their connections stay open.
func (p *Proxy) Freeze(nodes ...int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for node := range p.URLs {
		p.frozen[node] = len(nodes) == 0 || slices.Contains(nodes, node)
	}
}

func (p *Proxy) isFrozen(node int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.frozen[node]
}

// Reset ends a freeze, and aborts all open calls and pipelines.
func (p *Proxy) Reset() {
	defer p.CutPipelines()
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.frozen)
	for _, c := range p.calls {
		c.cancel()
	}
}

// Restore is Reset, and also removes all handlers.
func (p *Proxy) Restore() {
	p.mu.Lock()
	clear(p.handlers)
	p.mu.Unlock()
	p.Reset()
}

// Count returns the number of a method's calls, without those that the client repeats because its token has expired.
func (p *Proxy) Count(method string) int {
	return len(slices.DeleteFunc(p.Calls(method), func(c *Call) bool { return c.unauthenticated.Load() }))
}

// Calls returns the calls of a method so far, in the order of their arrival.
func (p *Proxy) Calls(method string) (calls []*Call) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.calls {
		if method == "" || c.Method == method {
			calls = append(calls, c)
		}
	}
	return calls
}
