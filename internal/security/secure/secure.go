// Package secure makes every TLS configuration of Conclave, for servers and clients alike,
// so that no port and no client can miss a rule. A rule in internal/dev/lint holds that.
//
// A [Port] has the files of one port. It reads them at each handshake, so that new files
// count at once: certificate, CAs and revocation list alike. If one of these is not valid,
// the port keeps the previous one, still applies the others, and logs why.
//
// Sessions are never resumed, because a resumed one skips the exchange of certificates, and
// all rules about them are checked in VerifyConnection.
package secure

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// Kind is who a port is for.
type Kind int

const (
	// Clients may come without a certificate, unless there is a CA for them. A node's
	// certificate does not pass for a client's.
	Clients Kind = iota
	// Peers are the nodes of a cluster. They need certificates on both sides, for servers
	// and clients alike. [Vouches] checks their names.
	Peers
)

// Config configures the TLS of a port.
type Config struct {
	Kind Kind
	// Files are read at each handshake. Names are how errors call them, e.g. "--cert-file".
	Files, Names Files
	// Auto replaces the certificate and key files.
	Auto *Auto
	// AllowedNames and AllowedHosts restrict the other side's certificates, if set: to these
	// common names, and to those valid for one of these hosts.
	AllowedNames, AllowedHosts []string
	// Node and NodeHosts are this node's name and the hosts of its peer URL. Peers only.
	Node      string
	NodeHosts []string
	// MinVersion is TLS 1.3 by default. MaxVersion and CipherSuites are Go's by default.
	MinVersion, MaxVersion uint16
	CipherSuites           []uint16
	// SystemCAs checks the other side's certificate with the system's CAs instead of a file.
	SystemCAs bool
	// Optional admits clients without a certificate. It never applies to peers.
	Optional bool
	// Lenient starts with a certificate that the other side would reject, and warns of it, as
	// etcd starts with it. It also accepts peers' client certificates without a host, if this
	// node has such a one.
	Lenient bool
	// AnyClientHost accepts peers' client certificates for any host, if this node has a separate
	// client certificate.
	AnyClientHost bool
	// Warn receives problems that do not end the node. Nil discards them.
	Warn func(text string)
}

// Files are PEM files; the revocation list may also be DER.
type Files struct {
	Cert, Key string
	// ClientCert and ClientKey are for connections to peers, if Cert is for servers only.
	ClientCert, ClientKey string
	// CA has the certificates of the authorities that the other side's is checked with.
	CA string
	// Revoked lists certificates that are not valid any more.
	Revoked string
}

// Port has the TLS configurations of one port. It is safe for concurrent use.
type Port struct {
	cfg Config

	mu struct {
		sync.Mutex
		files  *contents // as read last
		newest *material
		// said are the warnings about these files that were logged.
		said map[string]bool
		// trouble is the last problem that was logged, warned when the certificate's end was.
		trouble string
		warned  time.Time
	}

	clients clients

	// peerKeys are the public keys that members use on a port for peers.
	peerKeys struct {
		sync.RWMutex
		seen  map[string]bool
		order []string // oldest first
	}
}

// New reads the files. Its error is one sentence that says what to do.
func New(cfg Config) (*Port, error) {
	if cfg.MinVersion == 0 {
		cfg.MinVersion = tls.VersionTLS13
	}
	if cfg.Warn == nil {
		cfg.Warn = func(string) {}
	}
	p := &Port{cfg: cfg}
	p.peerKeys.seen, p.clients.seen = make(map[string]bool), make(map[clientKey]*client)
	p.mu.Lock()
	defer p.mu.Unlock()
	if problems := p.refresh(); len(problems) > 0 {
		return nil, problems[0]
	}
	if cfg.admitsUnnamed(p.mu.newest.own) && len(cfg.AllowedNames) == 0 {
		cfg.Warn(fmt.Sprintf("every client certificate of a CA in %s can act as a node: set --peer-cert-allowed-cn, or add the node's host to %s",
			cfg.Files.CA, cfg.Files.ClientCert))
	}
	return p, nil
}

// current returns the newest valid certificates.
func (p *Port) current() *material {
	p.mu.Lock()
	defer p.mu.Unlock()
	var problems []string
	for _, err := range p.refresh() {
		problems = append(problems, err.Error())
	}
	trouble := strings.Join(problems, "; ")
	if trouble != p.mu.trouble && trouble != "" {
		p.cfg.Warn("the previous version of a file stays in use: " + trouble)
	}
	p.mu.trouble = trouble
	return p.mu.newest
}

// refresh reads the files, and uses what is valid in them. It returns why the rest is not. p.mu must
// be locked.
func (p *Port) refresh() (problems []error) {
	files := p.cfg.read()
	changed := p.mu.files == nil || !files.equal(p.mu.files)
	if changed {
		p.mu.files, p.mu.said, p.mu.warned = files, make(map[string]bool), time.Time{}
	}
	if changed || p.mu.trouble != "" { // a certificate can become valid with time
		fresh, failed := p.cfg.load(files, p.mu.newest, p.warnOnce)
		if problems = failed; p.mu.newest == nil && len(problems) > 0 {
			return problems
		}
		fresh.caEnd = fresh.endOfCAs()
		p.mu.newest = fresh
		p.rememberPeer(fresh.pair.Leaf)
		if fresh.client != nil {
			p.rememberPeer(fresh.client.Leaf)
		}
	}
	p.warnOfEnd()
	return problems
}

// warnOnce logs a warning, unless it was logged for the same files. p.mu must be locked.
func (p *Port) warnOnce(text string) {
	if !p.mu.said[text] {
		p.mu.said[text] = true
		p.cfg.Warn(text)
	}
}

// Server returns the configuration for accepting connections. protocols are for ALPN.
func (p *Port) Server(protocols ...string) *tls.Config {
	return &tls.Config{
		MinVersion: p.cfg.MinVersion,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return p.server(protocols), nil
		},
	}
}

func (p *Port) server(protocols []string) *tls.Config {
	m := p.current()
	cfg := p.base(protocols)
	cfg.Certificates = []tls.Certificate{m.pair}
	switch {
	case p.cfg.Kind == Peers && p.cfg.SystemCAs:
		// Public CAs issue certificates for servers only.
		cfg.ClientAuth = tls.RequireAnyClientCert
		cfg.VerifyConnection = func(state tls.ConnectionState) error {
			chains, err := m.verify(state.PeerCertificates, x509.ExtKeyUsageAny)
			if err != nil {
				return err
			}
			return p.check(m, state.PeerCertificates, chains)
		}
	case m.roots != nil:
		cfg.ClientCAs, cfg.ClientAuth = m.roots, tls.RequireAndVerifyClientCert
		optional := p.cfg.Optional && p.cfg.Kind == Clients
		if optional {
			cfg.ClientAuth = tls.VerifyClientCertIfGiven
		}
		cfg.VerifyConnection = func(state tls.ConnectionState) error {
			if optional && len(state.PeerCertificates) == 0 {
				return nil
			}
			return p.check(m, state.PeerCertificates, state.VerifiedChains)
		}
	}
	return cfg
}

// Client returns the configuration for connecting to a peer. accept is asked in addition
// whether the peer's certificate names the right node.
func (p *Port) Client(accept func(*x509.Certificate) error, protocols ...string) *tls.Config {
	m := p.current()
	cfg := p.base(protocols)
	cfg.Certificates = []tls.Certificate{m.pair}
	if m.client != nil {
		cfg.Certificates = []tls.Certificate{*m.client}
	}
	// crypto/tls would insist on the dialed host, which is not the name of a node.
	// VerifyConnection checks everything else as it does.
	cfg.InsecureSkipVerify = true
	cfg.VerifyConnection = func(state tls.ConnectionState) error {
		chains, err := m.verify(state.PeerCertificates, x509.ExtKeyUsageServerAuth)
		if err == nil {
			err = p.check(m, state.PeerCertificates, chains)
		}
		if err == nil {
			err = accept(state.PeerCertificates[0])
		}
		if err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		p.rememberPeer(state.PeerCertificates[0])
		return nil
	}
	return cfg
}

func (p *Port) base(protocols []string) *tls.Config {
	return &tls.Config{
		MinVersion:             p.cfg.MinVersion,
		MaxVersion:             p.cfg.MaxVersion,
		CipherSuites:           p.cfg.CipherSuites,
		NextProtos:             protocols,
		SessionTicketsDisabled: true,
	}
}

// check applies the rules for the other side's certificate that crypto/tls does not know.
func (p *Port) check(m *material, certs []*x509.Certificate, chains [][]*x509.Certificate) error {
	leaf := certs[0]
	if !slices.ContainsFunc(chains, func(chain []*x509.Certificate) bool { return !m.revokes(chain) }) {
		return errors.New("the certificate is revoked")
	}
	switch node := IsNode(leaf); {
	case p.cfg.Kind == Clients && node:
		return errors.New("a node certificate cannot be used as a client certificate; generate one with `conclave cert client`")
	case p.cfg.Kind == Peers && m.client == nil && !p.cfg.SystemCAs && !serves(leaf, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth):
		return errors.New("a node certificate must be valid for both server and client authentication; generate one with `conclave cert node`")
	case p.cfg.Kind == Peers && m.client != nil && !node && !namesHosts(leaf) && !p.cfg.admitsUnnamed(m.own):
		return errors.New("a node's client certificate must be valid for the node's host")
	}
	if names := p.cfg.AllowedNames; len(names) > 0 && !slices.Contains(names, leaf.Subject.CommonName) {
		return fmt.Errorf("the common name %q is not allowed", leaf.Subject.CommonName)
	}
	if hosts := p.cfg.AllowedHosts; len(hosts) > 0 &&
		!slices.ContainsFunc(hosts, func(host string) bool { return leaf.VerifyHostname(host) == nil }) {
		return errors.New("the certificate has none of the allowed host names")
	}
	return nil
}

// serves reports whether a certificate is for all of these uses. One that names no use is
// for all.
func serves(cert *x509.Certificate, uses ...x509.ExtKeyUsage) bool {
	has := func(use x509.ExtKeyUsage) bool { return slices.Contains(cert.ExtKeyUsage, use) }
	if len(cert.ExtKeyUsage) == 0 && len(cert.UnknownExtKeyUsage) == 0 || has(x509.ExtKeyUsageAny) {
		return true
	}
	return !slices.ContainsFunc(uses, func(use x509.ExtKeyUsage) bool { return !has(use) })
}

func day(t time.Time) string { return t.UTC().Format(time.DateOnly) }
