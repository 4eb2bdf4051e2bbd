package catalog

import (
	"crypto/x509"
	"fmt"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	"github.com/conclavehq/conclave/internal/format/starts"
	"github.com/conclavehq/conclave/internal/security/secure"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// Admit checks a node at the other end of a new Raft connection against the node table
// (promise S2). This node's table may be behind, so a node that a newer table could
// explain is not rejected, but told to retry.
//
//	the table has        the node says             verdict
//	────────────────────────────────────────────────────────────────
//	nothing, not loaded  anything                  not yet
//	no such name         an awaited member         admitted
//	no such name         another name              not yet
//	generation g removed generation <= g           rejected: removed
//	generation g         generation > g            not yet
//	generation g         generation < g            rejected: replaced
//	g, no incarnation    generation g              admitted
//	g, incarnation       g, the same               admitted
//	g, incarnation       g, another                rejected: data lost
//
// A node that passes may still have been started with an old copy of its data; see
// [datadir.History]. One that has not registered yet must know the cluster's format; see admitFormat.
func (c *Catalog) Admit(peer transport.Hello) error {
	if err := c.admitVersion(peer); err != nil {
		return err
	}
	node, former := c.Node(peer.Name), c.Removed(peer.Name)
	switch {
	case node == nil && former != nil && peer.Generation <= former.GetGeneration():
		return &api.RemovedError{Name: peer.Name}
	case node == nil && !c.loaded.Load() && c.opts.Identity.Complete:
		return transport.ErrNotYet
	case node == nil:
		if peer.Generation == 1 && c.Awaited(peer.Name) {
			return c.admitFormat(peer)
		}
		return transport.ErrNotYet
	case peer.Generation > node.GetGeneration():
		return transport.ErrNotYet
	case peer.Generation < node.GetGeneration():
		return datadir.Lost(peer.Name, fmt.Sprintf("node %q was replaced", peer.Name))
	case node.GetIncarnation() != 0 && node.GetIncarnation() != peer.Incarnation:
		return datadir.Lost(peer.Name, fmt.Sprintf("node %q is registered with a different data directory", peer.Name))
	case node.GetIncarnation() == 0:
		return c.admitFormat(peer)
	}
	return checkStart(node, peer)
}

// OldCopy is in the reason with which a node rejects an old copy of a data directory.
const OldCopy = "an old copy of its data"

// checkStart rejects a peer that does not know of its own registered start.
func checkStart(record *logv1.Node, peer transport.Hello) error {
	nonces := record.GetStartNonces()
	if record.GetStarts() == 0 || len(nonces) == 0 || starts.Known(peer.Start, peer.Starts[:], record.GetStarts(), nonces[0]) {
		return nil
	}
	return datadir.Lost(peer.Name, fmt.Sprintf("node %q was started with %s, from before its start number %d",
		peer.Name, OldCopy, record.GetStarts()))
}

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
	for placeholder, node := range c.mu.nodes {
		if c.mu.nodes[name] == nil && Unnamed(placeholder) { // the name may become this node's
			hosts = append(hosts, api.PeerHost(node.GetPeerUrl()))
		}
	}
	c.mu.RUnlock()
	return secure.Vouches(cert, name, slices.DeleteFunc(hosts, func(host string) bool { return host == "" })...)
}
