package peers

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/net/rawtcp"
	"github.com/conclavehq/conclave/internal/security/secure"
)

const (
	// dialTimeout is how long a peer may take to accept a connection.
	dialTimeout = time.Second
	// tlsTimeout limits the TLS handshake with another node.
	tlsTimeout = 3 * time.Second
)

// Network is how this node reaches peer ports.
type Network struct {
	// Dial opens a connection without TLS.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Secure is the TLS configuration for https URLs, nil if there is none.
	Secure *secure.Port
}

// DialTCP is the default for Network.Dial.
func DialTCP(ctx context.Context, addr string) (net.Conn, error) {
	return rawtcp.Dial(ctx, &net.Dialer{Timeout: dialTimeout}, addr)
}

// Connect connects to an address that api.PeerAddress returned, and verifies the certificate
// against the catalog. protocols are for ALPN.
func (c *Client) Connect(ctx context.Context, address string, protocols ...string) (net.Conn, error) {
	host, https := strings.CutPrefix(address, "https://")
	if https && c.network.Secure == nil {
		return nil, fmt.Errorf("%s requires TLS, but this node has no peer certificate: set --peer-cert-file", address)
	}
	conn, err := c.network.Dial(ctx, host)
	if err != nil || !https {
		return conn, err
	}
	ctx, cancel := context.WithTimeout(ctx, tlsTimeout)
	defer cancel()
	secured := tls.Client(conn, c.network.Secure.Client(func(cert *x509.Certificate) error {
		return c.catalog.VerifyAddress(cert, address)
	}, protocols...))
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("TLS handshake with %s failed: %w", address, err), conn.Close())
	}
	return secured, nil
}
