package cluster

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/secure"
)

// tlsTimeout bounds the TLS handshake with another node.
const tlsTimeout = 3 * time.Second

// dialer connects to other nodes, with TLS if their URLs are https.
type dialer struct {
	cfg       *Config
	directory *directory
}

// parsePeerURL returns the address in a peer URL as the transport and the dialer take it:
// the host and port, after https:// if the node needs TLS.
func parsePeerURL(raw string) (address string, err error) {
	u, err := url.Parse(raw)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.Port() == "" {
		return "", fmt.Errorf("a peer URL must look like http://host:7401 or https://host:7401, not %q", raw)
	}
	if u.Scheme == "https" {
		return "https://" + u.Host, nil
	}
	return u.Host, nil
}

// connect connects to an address that parsePeerURL returned. protocols are for ALPN.
func (d *dialer) connect(ctx context.Context, address string, protocols ...string) (net.Conn, error) {
	host, https := strings.CutPrefix(address, "https://")
	if https && d.cfg.Secure == nil {
		return nil, fmt.Errorf("%s needs TLS, and this node has no certificate for it: set --peer-cert-file", address)
	}
	conn, err := d.cfg.Dial(ctx, host)
	if err != nil || !https {
		return conn, err
	}
	ctx, cancel := context.WithTimeout(ctx, tlsTimeout)
	defer cancel()
	secured := tls.Client(conn, d.cfg.Secure.Client(func(cert *x509.Certificate) error {
		return d.directory.livesAt(cert, address)
	}, protocols...))
	if err := secured.HandshakeContext(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("no TLS connection to %s: %w", address, err), conn.Close())
	}
	return secured, nil
}

// livesAt returns an error unless a certificate belongs to a node that is known to be at an
// address.
func (d *directory) livesAt(cert *x509.Certificate, address string) error {
	d.mu.RLock()
	defer d.mu.RUnlock()
	err := fmt.Errorf("no node is known at %s", address)
	for _, name := range d.namesLocked() {
		for _, known := range []string{d.urlLocked(name), d.mu.nodes[name].GetPeerUrl(), d.configured[name]} {
			if at, wrong := parsePeerURL(known); wrong != nil || at != address {
				continue
			}
			if err = secure.Vouches(cert, name, hostOf(known)); err == nil {
				return nil
			}
		}
	}
	return err
}

// vouch returns an error unless the holder of a certificate may act as the node of that name.
func (c *Cluster) vouch(cert *x509.Certificate, name string) error {
	if c.cfg.Secure.AdmitsUnnamed(cert) {
		return nil
	}
	return c.directory.vouch(cert, name)
}

// vouch returns an error unless a certificate belongs to the node of that name. A certificate
// that does not name it must be valid for its host, as recorded or configured: what the node
// itself says does not count.
func (d *directory) vouch(cert *x509.Certificate, name string) error {
	d.mu.RLock()
	hosts := []string{hostOf(d.mu.nodes[name].GetPeerUrl()), hostOf(d.mu.started[name]), hostOf(d.configured[name])}
	for place, node := range d.mu.nodes {
		if d.mu.nodes[name] == nil && unnamed(place) { // the name may become this node's
			hosts = append(hosts, hostOf(node.GetPeerUrl()))
		}
	}
	d.mu.RUnlock()
	return secure.Vouches(cert, name, slices.DeleteFunc(hosts, func(host string) bool { return host == "" })...)
}

func hostOf(raw string) string {
	u, err := url.Parse(raw)
	if err != nil {
		return ""
	}
	return u.Hostname()
}
