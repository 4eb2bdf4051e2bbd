package secure

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/security/authority"
)

// IsNode reports whether a certificate names a node, as those of `conclave cert node` do.
func IsNode(cert *x509.Certificate) bool {
	for _, uri := range cert.URIs {
		if uri.Scheme == "conclave" && strings.HasPrefix(uri.Opaque, "node:") {
			return true
		}
	}
	return false
}

// Vouches returns an error unless a certificate belongs to the node of that name. If it names
// a node, that must be the one. Otherwise, as with certificates made for etcd, it must be
// valid for one of the hosts at which the node is known to be.
func Vouches(cert *x509.Certificate, node string, hosts ...string) error {
	if IsNode(cert) {
		want := authority.NodeURI(node).String()
		for _, uri := range cert.URIs {
			if uri.String() == want {
				return nil
			}
		}
		return fmt.Errorf("the certificate of %q does not belong to node %q", cert.Subject.CommonName, node)
	}
	if slices.ContainsFunc(hosts, func(host string) bool { return cert.VerifyHostname(host) == nil }) {
		return nil
	}
	return fmt.Errorf("the certificate of %q names neither node %q nor its host (%s)", cert.Subject.CommonName, node, strings.Join(hosts, ", "))
}

// AdmitsUnnamed reports whether a peer's client certificate is accepted for any node, as in etcd.
// That requires this node to have a separate client certificate that names no node either. p may be nil.
func (p *Port) AdmitsUnnamed(cert *x509.Certificate) bool {
	if p == nil || IsNode(cert) || namesHosts(cert) && !p.cfg.AnyClientHost {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cfg.admitsUnnamed(p.mu.newest.own)
}

func (c *Config) admitsUnnamed(o own) bool {
	if o.client == nil || c.SystemCAs {
		return false
	}
	return c.AnyClientHost || !namesHosts(o.client.Leaf) && !IsNode(o.client.Leaf) && (c.Lenient || len(c.AllowedNames) > 0)
}

func namesHosts(cert *x509.Certificate) bool { return len(cert.DNSNames)+len(cert.IPAddresses) > 0 }
