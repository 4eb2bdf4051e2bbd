package catalog

import (
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// VerifyAddress returns an error unless a certificate belongs to a node that is known to be at an
// address.
func (c *Catalog) VerifyAddress(cert *x509.Certificate, address string) error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	err := fmt.Errorf("no known node has the address %s", address)
	for _, name := range c.namesLocked() {
		for _, known := range []string{c.urlLocked(name), c.mu.nodes[name].GetPeerUrl(), c.configured[name]} {
			if at, wrong := api.PeerAddress(known); wrong != nil || at != address {
				continue
			}
			if err = secure.Vouches(cert, name, api.PeerHost(known)); err == nil {
				return nil
			}
		}
	}
	return err
}

// VerifyNode returns an error unless a certificate may act as the node of that name. A certificate
// that does not name it must be valid for its host, as recorded or configured: what the node
// itself says does not count.
func (c *Catalog) VerifyNode(cert *x509.Certificate, name string) error {
	if c.opts.Secure.AdmitsUnnamed(cert) {
		return nil
	}
	c.mu.RLock()
	hosts := []string{api.PeerHost(c.mu.nodes[name].GetPeerUrl()), api.PeerHost(c.mu.started[name]), api.PeerHost(c.configured[name])}
	for place, node := range c.mu.nodes {
		if c.mu.nodes[name] == nil && Unnamed(place) { // the name may become this node's
			hosts = append(hosts, api.PeerHost(node.GetPeerUrl()))
		}
	}
	c.mu.RUnlock()
	return secure.Vouches(cert, name, slices.DeleteFunc(hosts, func(host string) bool { return host == "" })...)
}
