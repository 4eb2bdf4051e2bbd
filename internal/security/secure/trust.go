package secure

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"
)

// trust is what the other side's certificates are checked against.
type trust struct {
	// roots are the CAs. Nil: the other side needs no certificate.
	roots *x509.CertPool
	// cas are those of the CA file.
	cas []*x509.Certificate
	// revoked has the issuer and serial number of each revoked certificate.
	revoked map[string]bool
}

// verify checks a certificate chain for a use as crypto/tls does, but not its host.
func (t *trust) verify(certs []*x509.Certificate, use x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	between := x509.NewCertPool()
	for _, cert := range certs[1:] {
		between.AddCert(cert)
	}
	return certs[0].Verify(x509.VerifyOptions{Roots: t.roots, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{use}})
}

// revokes reports whether a chain has a revoked certificate.
func (t *trust) revokes(chain []*x509.Certificate) bool {
	return slices.ContainsFunc(chain, func(cert *x509.Certificate) bool {
		return t.revoked[revokedKey(cert.RawIssuer, cert.SerialNumber.Bytes())]
	})
}

func revokedKey(issuer, serial []byte) string { return string(serial) + "\x00" + string(issuer) }

// loadCAs replaces the CAs by those of a file, or by the system's. After an error, t is unchanged.
func (t *trust) loadCAs(f file, system bool) error {
	if f.err != nil {
		return f.err
	}
	if system {
		roots, err := x509.SystemCertPool()
		if err != nil {
			return fmt.Errorf("cannot read the system's CAs: set %s (%w)", f.name, err)
		}
		t.roots = roots
		return nil
	}
	cas, err := parseCAs(f.name, f.path, f.data)
	if err != nil || len(cas) == 0 {
		return err
	}
	t.roots, t.cas = x509.NewCertPool(), cas
	for _, ca := range cas {
		t.roots.AddCert(ca)
	}
	return nil
}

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
		return nil, fmt.Errorf("%s: %s has no certificate in PEM format: specify another file", name, file)
	}
	return cas, nil
}

// loadRevoked replaces the revoked certificates by those of one or several lists. After an error,
// t is unchanged.
func (t *trust) loadRevoked(f, ca file, warn func(string)) error {
	if f.path == "" || f.err != nil {
		return f.err
	}
	var lists [][]byte
	for block, rest := pem.Decode(f.data); block != nil; block, rest = pem.Decode(rest) {
		lists = append(lists, block.Bytes)
	}
	if lists == nil {
		lists = [][]byte{f.data}
	}
	revoked := make(map[string]bool)
	for _, der := range lists {
		list, err := x509.ParseRevocationList(der)
		if err != nil {
			return fmt.Errorf("%s: %s is not a revocation list in PEM or DER format: specify another file", f.name, f.path)
		}
		named, signed := t.issued(list)
		switch end := list.NextUpdate; {
		case !signed:
			warn(fmt.Sprintf("%s: %s has a revocation list that is not signed by a CA in %s, so it has no effect: replace it with the list of the current CA, which `conclave cert revoke` generates",
				f.name, f.path, ca.path))
		case !end.IsZero() && time.Now().After(end):
			warn(fmt.Sprintf("%s: %s was due for an update on %s: it may be missing revoked certificates", f.name, f.path, day(end)))
		}
		// A former CA may have had the name and serial numbers of a current one. The list of an
		// unknown name applies, because an intermediate CA may have made it.
		if named && !signed {
			continue
		}
		for _, entry := range list.RevokedCertificateEntries {
			revoked[revokedKey(list.RawIssuer, entry.SerialNumber.Bytes())] = true
		}
	}
	t.revoked = revoked
	return nil
}

// issued reports whether one of the CAs has the name of a list's issuer, and whether it signed the list.
func (t *trust) issued(list *x509.RevocationList) (named, signed bool) {
	for _, ca := range t.cas {
		if bytes.Equal(ca.RawSubject, list.RawIssuer) {
			named, signed = true, signed || list.CheckSignatureFrom(ca) == nil
		}
	}
	return named, signed
}
