package secure

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

// tlsRecord is the first byte of every TLS connection. No HTTP request and no other
// protocol of Conclave starts with it.
const tlsRecord = 22

// refusal is for those who speak HTTP to a port with TLS alone. Clients of the API
// understand it like the error of a call.
const refusal = "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s"

const refusalBody = `{"code":"failed_precondition","message":"this port requires TLS; use https://, not http://"}` + "\n"

// Gate is how connections come into a port: with TLS, without it, or either way. The zero
// value is without.
type Gate struct {
	// TLS is nil for a port without TLS.
	TLS *Port
	// Plain also lets in connections without TLS.
	Plain bool
	// Protocols are for ALPN.
	Protocols []string
	// Refused is called with the error of each failed handshake, concurrently.
	Refused func(from net.Addr, err error)
}

// Enter does the TLS handshake of an accepted connection, unless it is one without TLS. It
// returns the connection to use from now on, a *tls.Conn if there is TLS, and the protocols
// that the client offered. It ends with ctx. After an error, it has closed the connection.
func (g Gate) Enter(ctx context.Context, conn net.Conn) (_ net.Conn, offered []string, err error) {
	if g.TLS == nil {
		return conn, nil, nil
	}
	raw := conn
	defer func() {
		if err == nil {
			return
		}
		linger(ctx, raw)
		_ = raw.Close()
		// Who only looks whether the port is open has not failed.
		if !errors.Is(err, io.EOF) && !errors.Is(ctx.Err(), context.Canceled) {
			g.Refused(raw.RemoteAddr(), err)
		}
	}()
	if g.Plain {
		first, err := firstByte(ctx, conn)
		if err != nil {
			return nil, nil, err
		}
		conn = &Begun{Conn: conn, First: []byte{first}}
		if first != tlsRecord {
			return conn, nil, nil
		}
	}
	cfg := g.TLS.Server(g.Protocols...)
	newest := cfg.GetConfigForClient
	cfg.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		offered = slices.Clone(hello.SupportedProtos)
		return newest(hello)
	}
	recorded := &recordedConn{Begun: Begun{Conn: conn}}
	if g.TLS.cfg.Kind == Clients {
		conn = recorded
	}
	secured := tls.Server(conn, cfg)
	if err := secured.HandshakeContext(ctx); err != nil {
		answerHTTP(err)
		return nil, nil, withUser(err)
	}
	if cert := ClientCertificate(new(secured.ConnectionState())); cert != nil && g.TLS.cfg.Kind == Clients {
		recorded.disconnect.Store(new(g.TLS.clients.connect(cert)))
	}
	return secured, offered, nil
}

// withUser adds the name in a rejected certificate to the error of a handshake. The name is not verified.
func withUser(err error) error {
	if rejected, ok := errors.AsType[*tls.CertificateVerificationError](err); ok && len(rejected.UnverifiedCertificates) > 0 {
		return fmt.Errorf("the certificate names %q: %w", userOf(rejected.UnverifiedCertificates[0]), err)
	}
	return err
}

// recordedConn is a connection whose certificate counts as in use until it is closed.
type recordedConn struct {
	Begun
	disconnect atomic.Pointer[func()]
}

// Close implements net.Conn.
func (c *recordedConn) Close() error {
	if disconnect := c.disconnect.Swap(nil); disconnect != nil {
		(*disconnect)()
	}
	return c.Conn.Close()
}

// lingerFor is how long a refused client may take to read why.
const lingerFor = 500 * time.Millisecond

// linger lets a client read the alert that refuses it. To close a connection with unread
// data, such as the client's first request, resets it, and the alert may be lost.
func linger(ctx context.Context, conn net.Conn) {
	half, ok := conn.(interface{ CloseWrite() error })
	if !ok || ctx.Err() != nil || half.CloseWrite() != nil {
		return
	}
	if conn.SetReadDeadline(time.Now().Add(lingerFor)) == nil {
		_, _ = io.CopyN(io.Discard, conn, 64<<10)
	}
}

// firstByte reads one byte until ctx is done.
func firstByte(ctx context.Context, conn net.Conn) (byte, error) {
	stop := context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Unix(1, 0)) })
	var first [1]byte
	_, err := io.ReadFull(conn, first[:])
	if !stop() {
		return 0, context.Cause(ctx)
	}
	return first[0], err
}

// answerHTTP answers a handshake that was an HTTP request.
func answerHTTP(err error) {
	var other tls.RecordHeaderError
	if !errors.As(err, &other) || other.Conn == nil {
		return
	}
	switch string(other.RecordHeader[:4]) {
	case "GET ", "POST", "PUT ", "HEAD", "DELE", "OPTI", "PATC":
		_ = other.Conn.SetWriteDeadline(time.Now().Add(time.Second))
		_, _ = fmt.Fprintf(other.Conn, refusal, len(refusalBody), refusalBody)
	}
}

// Begun is a connection of which the first bytes have already been read.
type Begun struct {
	net.Conn
	First []byte
}

// Read returns the first bytes, then the rest.
func (b *Begun) Read(into []byte) (int, error) {
	if len(b.First) == 0 {
		return b.Conn.Read(into)
	}
	n := copy(into, b.First)
	b.First = b.First[n:]
	return n, nil
}

// NetConn returns the wrapped connection.
func (b *Begun) NetConn() net.Conn { return b.Conn }

// CloseWrite ends what is sent, as net/http does before it closes a connection.
func (b *Begun) CloseWrite() error {
	if half, ok := b.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
