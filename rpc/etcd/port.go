package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/conclavehq/conclave/internal/net/listener"
	"github.com/conclavehq/conclave/internal/security/secure"
	"github.com/conclavehq/conclave/rpc/internal/serving"
)

// preface is how every gRPC connection without TLS begins, and no HTTP/1.1 request.
const preface = "PRI"

const (
	// prefaceTimeout is how long a connection may take to send it.
	prefaceTimeout = 5 * time.Second
	// maxUndecided bounds the connections that have not yet; the oldest is closed.
	maxUndecided = 1024
)

// Serve serves gRPC and, through web, everything else on one port, as etcd does. It returns
// when the server, web or the listener ends, with the error of a failed listener.
func (s *Server) Serve(l net.Listener, gate secure.Gate, web *http.Server) error {
	s.served(l)
	s.web.Store(web)
	p := &port{Listener: l, gate: gate, serving: s.serving, undecided: listener.NewPending(maxUndecided)}
	p.open, p.cancel = context.WithCancel(context.Background())
	native, plain := &branch{port: p, conns: make(chan net.Conn)}, &branch{port: p, conns: make(chan net.Conn)}
	var serving sync.WaitGroup
	serving.Go(func() {
		_ = s.native.Serve(native)
		p.end()
	})
	serving.Go(func() {
		_ = web.Serve(plain)
		p.end()
	})
	err := p.accept(native, plain)
	p.end()
	serving.Wait()
	p.deciding.Wait()
	return err
}

// port distributes the connections of a listener by their first bytes or by what they
// offer in their TLS handshake, and then by their first request; see routedConn.
type port struct {
	net.Listener
	gate      secure.Gate
	serving   *serving.Gate
	undecided *listener.Pending
	deciding  sync.WaitGroup
	once      sync.Once
	open      context.Context // until the port ends
	cancel    context.CancelFunc
}

// accept accepts connections until the port ends.
func (p *port) accept(native, plain *branch) error {
	for {
		conn, err := p.Accept()
		switch {
		case err == nil:
			p.admit(conn, native, plain)
		case p.open.Err() != nil || errors.Is(err, net.ErrClosed):
			return nil
		default:
			return err
		}
	}
}

// admit starts a goroutine that finds out what a connection speaks.
func (p *port) admit(conn net.Conn, native, plain *branch) {
	leave, _ := p.undecided.Add(conn)
	p.deciding.Go(func() {
		defer leave()
		// The port's end does not wait for who says nothing.
		ctx, cancel := context.WithTimeout(p.open, prefaceTimeout)
		defer cancel()
		ready, grpc, err := p.tell(ctx, conn)
		if err != nil {
			_ = conn.Close()
			return
		}
		leave()
		if !grpc {
			plain.deliver(ready)
			return
		}
		routed, period := &routedConn{Conn: ready, move: plain.deliver}, p.serving.Period()
		if serving.Aside(period) != nil {
			routed.refuse()
			return
		}
		routed.leaveAfter(period)
		native.deliver(routed)
	})
}

// tell returns the connection to use, and whether it begins at the gRPC server. Over TLS, that
// serves who offers HTTP/2 alone, as gRPC's own libraries do. The HTTP server knows etcd's
// API as well, so others, who offer HTTP/1.1 too, may use HTTP/2 for anything.
func (p *port) tell(ctx context.Context, conn net.Conn) (_ net.Conn, grpc bool, err error) {
	conn, offered, err := p.gate.Enter(ctx, conn)
	if err != nil {
		return nil, false, err
	}
	if secured, ok := conn.(*tls.Conn); ok {
		return conn, secured.ConnectionState().NegotiatedProtocol == "h2" && !slices.Contains(offered, "http/1.1"), nil
	}
	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	first := make([]byte, len(preface))
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, false, err
	}
	if !stop() {
		return nil, false, ctx.Err()
	}
	return &secure.Begun{Conn: conn, First: first}, string(first) == preface, nil
}

func (p *port) end() {
	p.once.Do(func() {
		p.cancel()
		_ = p.Close()
	})
}

// branch is a listener for the connections of one kind.
type branch struct {
	port  *port
	conns chan net.Conn
}

// deliver passes a connection to Accept, or closes it if the port has ended.
func (b *branch) deliver(conn net.Conn) {
	select {
	case b.conns <- conn:
	case <-b.port.open.Done():
		_ = conn.Close()
	}
}

// Accept returns the next connection of this kind.
func (b *branch) Accept() (net.Conn, error) {
	select {
	case conn := <-b.conns:
		return conn, nil
	case <-b.port.open.Done():
		return nil, net.ErrClosed
	}
}

// Close ends the whole port.
func (b *branch) Close() error {
	b.port.end()
	return nil
}

// Addr is the port's address.
func (b *branch) Addr() net.Addr { return b.port.Addr() }

// accepted are the credentials of connections whose handshake the port has done. Those of
// the JSON gateway have none.
type accepted struct {
	credentials.TransportCredentials
}

// ServerHandshake returns a connection as it is, and its certificates.
func (accepted) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	routed, ok := conn.(*routedConn)
	if !ok {
		return conn, nil, nil
	}
	secured, ok := routed.Conn.(*tls.Conn)
	if !ok {
		return conn, nil, nil
	}
	return conn, credentials.TLSInfo{
		State:          secured.ConnectionState(),
		CommonAuthInfo: credentials.CommonAuthInfo{SecurityLevel: credentials.PrivacyAndIntegrity},
	}, nil
}
