package connection

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/conclavehq/conclave/internal/security/secure"
)

// tlsClient wraps a new connection to a host, with the current CAs. protocol is for ALPN.
func (p *Pool) tlsClient(conn net.Conn, host, protocol string) *tls.Conn {
	cfg := secure.Default()
	if p.cfg.TLS != nil {
		cfg = p.cfg.TLS.Clone()
	}
	if p.cfg.RootCAs != nil {
		cfg.RootCAs = p.cfg.RootCAs()
	}
	if cfg.ServerName == "" {
		cfg.ServerName = host
	}
	cfg.NextProtos = []string{protocol}
	return tls.Client(conn, cfg)
}

// dialTLS returns the DialTLSContext of a transport. It is nil if the CAs do not change, so that
// the transport uses its own configuration.
func (p *Pool) dialTLS(protocol string) func(ctx context.Context, network, address string) (net.Conn, error) {
	if p.cfg.RootCAs == nil {
		return nil
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		conn, err := p.dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(ctx, p.cfg.DialTimeout)
		defer cancel()
		secured := p.tlsClient(conn, host, protocol)
		if err := secured.HandshakeContext(ctx); err != nil {
			_ = conn.Close()
			if ctx.Err() != nil {
				return nil, p.cutShort(ctx)
			}
			return nil, err
		}
		return secured, nil
	}
}
