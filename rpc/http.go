package rpc

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/listener"
)

// HTTPServer returns an http.Server for a Server's handler: HTTP/1.1 for curl and
// browsers, and HTTP/2, with or without TLS, on one port. It has no read or write
// timeouts, which would end streams; pings find dead connections instead.
func HTTPServer(handler http.Handler) *http.Server {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return &http.Server{
		Handler:           restoreTLS(patient(handler)),
		ConnContext:       rememberConnection,
		Protocols:         protocols,
		ReadHeaderTimeout: 5 * time.Second,
		IdleTimeout:       2 * time.Minute,
		MaxHeaderBytes:    64 << 10,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams:          4096,
			SendPingTimeout:               15 * time.Second,
			PingTimeout:                   10 * time.Second,
			WriteByteTimeout:              30 * time.Second,
			MaxReceiveBufferPerConnection: 4<<20 - 1, // net/http requires less than 4 MiB
			MaxReceiveBufferPerStream:     1 << 20,
		},
	}
}

type (
	connectionKey struct{}
	tlsStateKey   struct{}
)

// rememberConnection gives the requests of a connection what connectionOf, restoreTLS and the budget need.
func rememberConnection(ctx context.Context, conn net.Conn) context.Context {
	ctx = budget.WithConn(ctx, budget.Under(conn))
	return rememberTLS(context.WithValue(ctx, connectionKey{}, listener.TrackedUnder(conn)), conn)
}

// connectionOf returns a request's connection, or nil if its listener is not a node's.
func connectionOf(ctx context.Context) *listener.Tracked {
	conn, _ := ctx.Value(connectionKey{}).(*listener.Tracked)
	return conn
}

// rememberTLS records the TLS state of a connection that the etcd port has wrapped. net/http
// takes such a connection for an unencrypted one.
func rememberTLS(ctx context.Context, conn net.Conn) context.Context {
	if wrapped, ok := conn.(interface{ TLSState() *tls.ConnectionState }); ok {
		return context.WithValue(ctx, tlsStateKey{}, wrapped.TLSState())
	}
	return ctx
}

// restoreTLS gives requests the state that rememberTLS recorded.
func restoreTLS(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if state, _ := r.Context().Value(tlsStateKey{}).(*tls.ConnectionState); state != nil {
			r.TLS = state
		}
		next.ServeHTTP(w, r)
	})
}
