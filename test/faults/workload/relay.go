package workload

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"

	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

// relayMode is what a relay does with the traffic.
type relayMode int

const (
	passing relayMode = iota
	droppingResponses
	disconnected
)

// relay forwards the TCP connections of one client, so that this client alone can be
// disconnected while it uses the SDK's own transports.
type relay struct {
	// urls replace the endpoints of the nodes.
	urls []string

	dial   func(ctx context.Context, network, addr string) (net.Conn, error)
	life   context.Context
	cancel context.CancelFunc
	tasks  sync.WaitGroup

	mu     sync.Mutex // protects what follows
	mode   relayMode
	conns  context.Context // of the current connections
	hangUp context.CancelFunc
}

// newRelay listens on loopback for each endpoint. dial may be nil.
func newRelay(ctx context.Context, endpoints []string, dial func(context.Context, string, string) (net.Conn, error)) (*relay, error) {
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	r := &relay{dial: dial}
	r.life, r.cancel = context.WithCancel(ctx)
	r.conns, r.hangUp = context.WithCancel(r.life)
	for _, endpoint := range endpoints {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			r.close()
			return nil, err
		}
		context.AfterFunc(r.life, func() { _ = listener.Close() })
		scheme, address, _ := strings.Cut(endpoint, "://")
		r.urls = append(r.urls, scheme+"://"+listener.Addr().String())
		r.tasks.Go(func() {
			for {
				conn, err := listener.Accept()
				if err != nil {
					return
				}
				r.tasks.Go(func() { r.forward(conn, address) })
			}
		})
	}
	return r, nil
}

// set changes the mode. Connections that have lost data are closed.
func (r *relay) set(mode relayMode) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if mode == disconnected || r.mode == droppingResponses {
		r.hangUp()
		r.conns, r.hangUp = context.WithCancel(r.life)
	}
	r.mode = mode
}

func (r *relay) state() (context.Context, relayMode) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.conns, r.mode
}

func (r *relay) forward(client net.Conn, address string) {
	conns, mode := r.state()
	ctx, hangUp := context.WithCancel(conns)
	defer hangUp()
	context.AfterFunc(ctx, func() { _ = client.Close() })
	if mode == disconnected {
		return
	}
	node, err := r.dial(ctx, "tcp", address)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = node.Close() })
	r.tasks.Go(func() {
		defer hangUp()
		_, _ = io.Copy(node, client)
	})
	buffer := make([]byte, 4<<10)
	for err == nil {
		var n int
		n, err = node.Read(buffer)
		if _, mode := r.state(); err == nil && mode == passing && ctx.Err() == nil {
			_, err = client.Write(buffer[:n])
		}
	}
}

func (r *relay) close() {
	r.cancel()
	r.tasks.Wait()
}

// noLossStream is a transport that passes everything except a session's loss stream.
type noLossStream struct{ *http.Transport }

// RoundTrip implements http.RoundTripper.
func (t noLossStream) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Path != conclavev1connect.LeaseServiceWatchLeaseProcedure {
		return t.Transport.RoundTrip(req)
	}
	<-req.Context().Done()
	return nil, errors.Join(req.Context().Err(), req.Body.Close())
}
