package secure

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"time"

	"github.com/conclavehq/conclave/internal/saved"
)

// material is what the files of a port contain.
type material struct {
	pair tls.Certificate
	// roots are the CAs for the other side's certificates. Nil: none are needed.
	roots *x509.CertPool
	// revoked has the issuer and serial number of each revoked certificate.
	revoked map[string]bool
}

// read returns the contents of the certificate, the key, the CAs and the revocation list.
func (p *Port) read() (files [4][]byte, err error) {
	if p.cfg.Auto != nil {
		if err := p.cfg.Auto.fill(&p.cfg, &files); err != nil {
			return files, err
		}
	}
	for i, file := range []struct{ name, path string }{
		{p.cfg.Names.Cert, p.cfg.Files.Cert}, {p.cfg.Names.Key, p.cfg.Files.Key},
		{p.cfg.Names.CA, p.cfg.Files.CA}, {p.cfg.Names.Revoked, p.cfg.Files.Revoked},
	} {
		if file.path == "" {
			continue
		}
		if files[i], err = saved.ReadFile(file.path); err != nil {
			return files, unreadable(file.name, file.path, err)
		}
	}
	if p.cfg.Files.Key == "" {
		return files, nil
	}
	return files, CheckSecret(p.cfg.Names.Key, p.cfg.Files.Key)
}

// CheckSecret returns an error if every user of this machine may use a key. name is that of its
// setting.
func CheckSecret(name, path string) error {
	info, err := os.Stat(path)
	if err == nil && info.Mode().Perm()&0o007 != 0 && runtime.GOOS != "windows" {
		return fmt.Errorf("%s: every user of this machine may use %s: run `chmod 600 %[2]s`", name, path)
	}
	return err
}

func unreadable(name, path string, err error) error {
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("%s: there is no file %s: `conclave cert` makes certificates, keys and lists of revoked ones", name, path)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s: no permission to read %s: make it belong to the user that runs this", name, path)
	}
	return fmt.Errorf("%s: %w", name, err)
}

// parse checks the contents of files that read returned.
func (c *Config) parse(files [4][]byte) (*material, error) {
	m := &material{}
	if err := c.parsePair(m, files[0], files[1]); err != nil {
		return nil, err
	}
	cas, err := parseCAs(c.Names.CA, c.Files.CA, files[2])
	if err != nil {
		return nil, err
	}
	if len(cas) > 0 {
		m.roots = x509.NewCertPool()
		for _, ca := range cas {
			m.roots.AddCert(ca)
		}
	}
	if c.Files.Revoked != "" {
		if m.revoked, err = c.parseRevoked(files[3], cas); err != nil {
			return nil, err
		}
	}
	if c.Kind == Peers {
		return m, c.checkOwn(m)
	}
	return m, nil
}

func (c *Config) parsePair(m *material, cert, key []byte) (err error) {
	file, name := c.Files.Cert, c.Names.Cert
	if m.pair, err = tls.X509KeyPair(cert, key); err != nil {
		if block, _ := pem.Decode(cert); block == nil || block.Type != "CERTIFICATE" {
			return fmt.Errorf("%s: %s has no certificate in PEM format: name another file", name, file)
		}
		if block, _ := pem.Decode(key); block == nil {
			return fmt.Errorf("%s: %s has no key in PEM format: name another file", c.Names.Key, c.Files.Key)
		}
		return fmt.Errorf("%s: %s is not the key of %s: name the one that was made with it (%w)", c.Names.Key, c.Files.Key, file, err)
	}
	leaf := m.pair.Leaf
	now := time.Now()
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("%s: %s expired on %s: replace it and its key", name, file, day(leaf.NotAfter))
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("%s: %s is not valid before %s: check the clock of this machine", name, file, leaf.NotBefore.UTC().Format(time.DateTime+" MST"))
	case !serves(leaf, x509.ExtKeyUsageServerAuth):
		return fmt.Errorf("%s: %s is not for servers: make one with `conclave cert node`", name, file)
	case c.Kind == Peers && !serves(leaf, x509.ExtKeyUsageClientAuth):
		return fmt.Errorf("%s: %s is for servers only, and nodes are also clients of each other: make one with `conclave cert node`", name, file)
	}
	return nil
}

// checkOwn returns an error if the other nodes would refuse this node's certificate.
func (c *Config) checkOwn(m *material) error {
	certs := make([]*x509.Certificate, 0, len(m.pair.Certificate))
	for _, der := range m.pair.Certificate {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return fmt.Errorf("%s: %s: %w", c.Names.Cert, c.Files.Cert, err)
		}
		certs = append(certs, cert)
	}
	chains, err := m.verify(certs)
	if err != nil {
		return fmt.Errorf("%s: %s is not signed by a CA in %s, so the other nodes would refuse it: name the CA that signed it (%w)",
			c.Names.Cert, c.Files.Cert, c.Files.CA, err)
	}
	if err := Vouches(certs[0], c.Node, c.NodeHosts...); err != nil {
		return fmt.Errorf("%s: the other nodes would refuse %s: %w: make one with `conclave cert node %s`",
			c.Names.Cert, c.Files.Cert, err, c.Node)
	}
	if m.revokes(chains[0]) {
		return fmt.Errorf("%s: %s is revoked: replace it and its key", c.Names.Cert, c.Files.Cert)
	}
	return nil
}

// verify checks a server's certificate as crypto/tls does, but for its host.
func (m *material) verify(certs []*x509.Certificate) ([][]*x509.Certificate, error) {
	between := x509.NewCertPool()
	for _, cert := range certs[1:] {
		between.AddCert(cert)
	}
	return certs[0].Verify(x509.VerifyOptions{
		Roots: m.roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
}

// revokes reports whether a chain has a revoked certificate.
func (m *material) revokes(chain []*x509.Certificate) bool {
	for _, cert := range chain {
		if m.revoked[revokedKey(cert.RawIssuer, cert.SerialNumber.Bytes())] {
			return true
		}
	}
	return false
}

func revokedKey(issuer, serial []byte) string { return string(serial) + "\x00" + string(issuer) }

func parseCAs(name, file string, text []byte) ([]*x509.Certificate, error) {
	var cas []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		ca, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%s: %s has a damaged certificate: replace it (%w)", name, file, err)
		}
		cas = append(cas, ca)
	}
	if len(cas) == 0 && file != "" {
		return nil, fmt.Errorf("%s: %s has no certificate in PEM format: name another file", name, file)
	}
	return cas, nil
}

// parseRevoked reads one or several lists.
func (c *Config) parseRevoked(text []byte, cas []*x509.Certificate) (map[string]bool, error) {
	name, file := c.Names.Revoked, c.Files.Revoked
	var lists [][]byte
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		lists = append(lists, block.Bytes)
	}
	if lists == nil {
		lists = [][]byte{text}
	}
	revoked := make(map[string]bool)
	for _, der := range lists {
		list, err := x509.ParseRevocationList(der)
		if err != nil {
			return nil, fmt.Errorf("%s: %s is not a revocation list in PEM or DER format: name another file", name, file)
		}
		if !signed(list, cas) {
			return nil, fmt.Errorf("%s: %s is not signed by a CA in %s: add the one that made it to that file", name, file, c.Files.CA)
		}
		if end := list.NextUpdate; !end.IsZero() && time.Now().After(end) {
			c.Warn(fmt.Sprintf("%s: %s should have been replaced by %s: it may miss revoked certificates", name, file, day(end)))
		}
		for _, entry := range list.RevokedCertificateEntries {
			revoked[revokedKey(list.RawIssuer, entry.SerialNumber.Bytes())] = true
		}
	}
	return revoked, nil
}

func signed(list *x509.RevocationList, cas []*x509.Certificate) bool {
	for _, ca := range cas {
		if bytes.Equal(ca.RawSubject, list.RawIssuer) && list.CheckSignatureFrom(ca) == nil {
			return true
		}
	}
	return false
}
