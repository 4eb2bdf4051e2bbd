package secure

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"time"
)

// material is what the files of a port contain. It does not change once it is loaded.
type material struct {
	trust
	own
	// caEnd is the result of endOfCAs.
	caEnd time.Time
}

// own are a node's certificates for a port.
type own struct {
	pair tls.Certificate
	// client is the certificate for connections to peers, if pair is for servers only.
	client *tls.Certificate
}

// load parses the files. The CAs, the revocation list and the node's certificates are replaced
// independently, so that one bad file cannot delay a removal of trust. A part with an error keeps
// its value in previous, which is nil at the start.
func (c *Config) load(files *contents, previous *material, warn func(string)) (*material, []error) {
	m := &material{}
	if previous != nil {
		*m = *previous
	}
	var problems []error
	if err := m.loadCAs(files.ca, c.SystemCAs); err != nil {
		problems = append(problems, err)
	}
	if err := m.loadRevoked(files.revoked, files.ca, warn); err != nil {
		problems = append(problems, err)
	}
	if previous == nil && len(problems) > 0 {
		return nil, problems
	}
	fresh, err := c.parseOwn(files, warn)
	if err == nil {
		err = c.checkOwn(&m.trust, fresh)
		if err != nil && c.Lenient && (previous == nil || c.checkOwn(&m.trust, previous.own) != nil) {
			warn(err.Error())
			err = nil
		}
	}
	if err != nil {
		return m, append(problems, err)
	}
	m.own = fresh
	return m, problems
}

func (c *Config) parseOwn(files *contents, warn func(string)) (o own, err error) {
	if o.pair, err = parsePair(files.cert, files.key, warn); err != nil || files.clientCert.path == "" {
		return o, err
	}
	if serves(o.pair.Leaf, x509.ExtKeyUsageClientAuth) {
		warn(fmt.Sprintf("%s is not used, because %s is valid for both servers and clients", files.clientCert.name, files.cert.path))
		return o, nil
	}
	client, err := parsePair(files.clientCert, files.clientKey, warn)
	o.client = &client
	return o, err
}

func parsePair(cert, key file, warn func(string)) (tls.Certificate, error) {
	for _, f := range []file{cert, key} {
		if f.err != nil {
			return tls.Certificate{}, f.err
		}
	}
	if text := ExposedKey(key.name, key.path); text != "" {
		warn(text)
	}
	pair, err := tls.X509KeyPair(cert.data, key.data)
	if err == nil {
		return pair, nil
	}
	if block, _ := pem.Decode(cert.data); block == nil || block.Type != "CERTIFICATE" {
		return pair, fmt.Errorf("%s: %s has no certificate in PEM format: specify another file", cert.name, cert.path)
	}
	if block, _ := pem.Decode(key.data); block == nil {
		return pair, fmt.Errorf("%s: %s has no key in PEM format: specify another file", key.name, key.path)
	}
	return pair, fmt.Errorf("%s: %s is not the key of %s: specify the matching key (%w)", key.name, key.path, cert.path, err)
}

// checkOwn returns an error if the other side would reject this node's certificates.
func (c *Config) checkOwn(t *trust, o own) error {
	if err := c.checkPair(t, &o.pair, x509.ExtKeyUsageServerAuth); err != nil {
		return fmt.Errorf("%s: %s %w", c.Names.Cert, c.Files.Cert, err)
	}
	if c.Kind != Peers {
		return nil
	}
	if o.client == nil && !c.SystemCAs && !serves(o.pair.Leaf, x509.ExtKeyUsageClientAuth) {
		return fmt.Errorf("%s: %s is a server-only certificate, but nodes also connect to each other as clients: set --peer-client-cert-file, or generate a certificate with `conclave cert node`",
			c.Names.Cert, c.Files.Cert)
	}
	if err := Vouches(o.pair.Leaf, c.Node, c.NodeHosts...); err != nil {
		return fmt.Errorf("%s: the other nodes would reject %s: %w: generate a certificate with `conclave cert node %s`", c.Names.Cert, c.Files.Cert, err, c.Node)
	}
	if o.client == nil {
		return nil
	}
	if err := c.checkPair(t, o.client, x509.ExtKeyUsageClientAuth); err != nil {
		return fmt.Errorf("%s: %s %w", c.Names.ClientCert, c.Files.ClientCert, err)
	}
	if err := Vouches(o.client.Leaf, c.Node, c.NodeHosts...); err != nil && !c.admitsUnnamed(o) {
		return fmt.Errorf("%s: the other nodes would reject %s: %w: add the host to it, or omit all hosts and set --peer-cert-allowed-cn",
			c.Names.ClientCert, c.Files.ClientCert, err)
	}
	return nil
}

// checkPair checks a certificate for a use. Its error follows the name of the file.
func (c *Config) checkPair(t *trust, pair *tls.Certificate, use x509.ExtKeyUsage) error {
	leaf, now := pair.Leaf, time.Now()
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("expired on %s: replace it and its key", day(leaf.NotAfter))
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("is not valid before %s: check the clock of this machine", leaf.NotBefore.UTC().Format(time.DateTime+" MST"))
	case !serves(leaf, use):
		return fmt.Errorf("is not valid for %s: generate a certificate with `conclave cert node`", useNames[use])
	case c.Kind != Peers:
		return nil
	}
	certs := make([]*x509.Certificate, 0, len(pair.Certificate))
	for _, der := range pair.Certificate {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return fmt.Errorf("has a damaged certificate: replace it (%w)", err)
		}
		certs = append(certs, cert)
	}
	chains, err := t.verify(certs, use)
	switch {
	case err != nil && c.SystemCAs:
		return fmt.Errorf("is not signed by one of the system's CAs, so other nodes would reject it: set %s (%w)", c.Names.CA, err)
	case err != nil:
		return fmt.Errorf("is not signed by a CA in %s, so the other nodes would reject it: specify the CA that signed it (%w)", c.Files.CA, err)
	case t.revokes(chains[0]):
		return fmt.Errorf("is revoked (serial number %x): replace it and its key", leaf.SerialNumber)
	}
	return nil
}

var useNames = map[x509.ExtKeyUsage]string{x509.ExtKeyUsageServerAuth: "servers", x509.ExtKeyUsageClientAuth: "clients"}
