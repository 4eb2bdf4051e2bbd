// Package authority makes keys and certificates: a small certificate authority (CA),
// the certificates of its nodes and clients, and its list of revoked ones.
package authority

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"math/big"
	"net"
	"net/url"
	"time"
)

const (
	// startEarly is how long before now a certificate begins to be valid, for machines
	// whose clocks are behind.
	startEarly = time.Hour
	// listFor is how long a list of revoked certificates counts as up to date.
	listFor = 10 * 365 * 24 * time.Hour
)

// Pair is a certificate with its private key. That of a CA can issue others.
type Pair struct {
	Cert *x509.Certificate
	Key  crypto.Signer
}

// New makes a CA.
func New(name string, validFor time.Duration) (Pair, error) {
	return Pair{}.Issue(CA(name, validFor))
}

// CA describes the certificate of a CA, which signs itself.
func CA(name string, validFor time.Duration) *x509.Certificate {
	return &x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotAfter:              time.Now().Add(validFor),
		IsCA:                  true,
		MaxPathLenZero:        true,
		BasicConstraintsValid: true,
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
}

// Node describes the certificate of a node with its name and the hosts at which it is
// reached. Nodes are servers, and clients of each other.
func Node(name string, hosts []string, validFor time.Duration) *x509.Certificate {
	c := Server(name, hosts, validFor)
	c.URIs = []*url.URL{NodeURI(name)}
	c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	return c
}

// Server describes the certificate of a server at some hosts.
func Server(name string, hosts []string, validFor time.Duration) *x509.Certificate {
	c := &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		NotAfter:    time.Now().Add(validFor),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	return c
}

// Client describes the certificate of a client.
func Client(name string, validFor time.Duration) *x509.Certificate {
	return &x509.Certificate{
		Subject:     pkix.Name{CommonName: name},
		NotAfter:    time.Now().Add(validFor),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth},
	}
}

// NodeURI is the name by which a certificate belongs to a node.
func NodeURI(name string) *url.URL {
	return &url.URL{Scheme: "conclave", Opaque: "node:" + url.PathEscape(name)}
}

// Issue makes a certificate with a new key, signed by the CA, or by itself if ca is
// zero. A certificate that does not say when it begins is valid from now on.
func (ca Pair) Issue(template *x509.Certificate) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	return ca.Sign(template, key)
}

// Sign is Issue with a given key. It keeps the serial number of a template that has one.
func (ca Pair) Sign(template *x509.Certificate, key crypto.Signer) (Pair, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return Pair{}, err
	}
	whole := *template
	whole.SerialNumber = cmp.Or(template.SerialNumber, serial)
	if whole.NotBefore.IsZero() {
		whole.NotBefore = time.Now().Add(-startEarly)
	}
	if ca.Cert == nil {
		ca = Pair{&whole, key}
	}
	der, err := x509.CreateCertificate(rand.Reader, &whole, ca.Cert, key.Public(), ca.Key)
	if err != nil {
		return Pair{}, err
	}
	cert, err := x509.ParseCertificate(der)
	return Pair{cert, key}, err
}

// Revoked makes the CA's list of certificates that are not valid any more. It replaces
// the one before, whose entries earlier has.
func (ca Pair) Revoked(earlier []x509.RevocationListEntry, certs ...*x509.Certificate) (der []byte, err error) {
	now := time.Now()
	list := &x509.RevocationList{
		Number:                    big.NewInt(now.UnixNano()),
		ThisUpdate:                now.Add(-startEarly),
		NextUpdate:                now.Add(listFor),
		RevokedCertificateEntries: earlier,
	}
	for _, cert := range certs {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries,
			x509.RevocationListEntry{SerialNumber: cert.SerialNumber, RevocationTime: now})
	}
	return x509.CreateRevocationList(rand.Reader, list, ca.Cert, ca.Key)
}

// TLS returns the pair for a tls.Config.
func (p Pair) TLS() tls.Certificate {
	return tls.Certificate{Certificate: [][]byte{p.Cert.Raw}, PrivateKey: p.Key, Leaf: p.Cert}
}
