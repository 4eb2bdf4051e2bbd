package secure

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
)

// ClientCertificate returns the verified certificate of a client, nil if it has none.
func ClientCertificate(connection *tls.ConnectionState) *x509.Certificate {
	if connection == nil || len(connection.VerifiedChains) == 0 {
		return nil
	}
	return connection.VerifiedChains[0][0]
}

// NamesServerUse reports whether a certificate lists server authentication among its uses.
func NamesServerUse(cert *x509.Certificate) bool {
	return slices.Contains(cert.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
}

// Member is a node of the cluster, with the host of its peer URL.
type Member struct{ Name, Host string }

// maxPeerKeys limits how many keys of peers a port remembers.
const maxPeerKeys = 1024

// IsPeer reports whether a client's certificate is that of a peer, given the port for peers, which
// is nil without TLS. That is so if it names a node or, if it is also valid for servers:
//
//   - this node uses its key for peers, or has seen a member use it, or
//   - it is valid for a member's host and has the member's name or host as its common name, as
//     those of kubeadm do. This also covers members that are down.
func (p *Port) IsPeer(cert *x509.Certificate, members func() []Member) bool {
	switch {
	case IsNode(cert):
		return true
	case p == nil || !serves(cert, x509.ExtKeyUsageServerAuth):
		return false
	}
	p.peerKeys.RLock()
	seen := p.peerKeys.seen[string(cert.RawSubjectPublicKeyInfo)]
	p.peerKeys.RUnlock()
	name := cert.Subject.CommonName
	return seen || slices.ContainsFunc(members(), func(m Member) bool {
		return (name == m.Name || name == m.Host) && cert.VerifyHostname(m.Host) == nil
	})
}

// rememberPeer records that a member uses a certificate.
func (p *Port) rememberPeer(cert *x509.Certificate) {
	p.peerKeys.Lock()
	defer p.peerKeys.Unlock()
	key := string(cert.RawSubjectPublicKeyInfo)
	if p.peerKeys.seen[key] {
		return
	}
	if len(p.peerKeys.order) == maxPeerKeys {
		delete(p.peerKeys.seen, p.peerKeys.order[0])
		p.peerKeys.order = p.peerKeys.order[1:]
	}
	p.peerKeys.seen[key], p.peerKeys.order = true, append(p.peerKeys.order, key)
}
