package node

import (
	"crypto/x509"
	"errors"
	"net"
	"slices"

	"github.com/conclavehq/conclave/internal/security/secure"
)

// openSecure reads the certificates of a kind of port, if it has https URLs.
func openSecure(opts Options, kind secure.Kind) (*secure.Port, error) {
	return opts.Settings.Secure(kind, func(text string) { opts.Log.Warn().Msg(text) })
}

// warnOfPlain logs which ports others can reach without TLS.
func (n *Node) warnOfPlain(lists ...[]socket) {
	var open []string
	for _, s := range slices.Concat(lists...) {
		if s.Plain && s.onNetwork() {
			open = append(open, "http://"+s.Addr().String())
		}
	}
	if len(open) > 0 {
		n.log.Warn().Strs("urls", open).Msg("these ports are open to the network without TLS: traffic can be intercepted and modified; use https URLs")
	}
}

// gate returns how clients come into a port.
func (n *Node) gate(s socket) secure.Gate {
	if !s.TLS {
		return secure.Gate{}
	}
	return secure.Gate{TLS: n.secure, Plain: s.Plain, Protocols: []string{"h2", "http/1.1"}, Refused: n.refused}
}

// refused logs a client whose TLS handshake failed.
func (n *Node) refused(from net.Addr, err error) {
	log := &n.handshakes
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.Expired {
		log = &n.expired
	}
	log.Warn().Err(err).Stringer("from", from).Msg("the TLS handshake of a client failed")
}
