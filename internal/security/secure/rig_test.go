package secure_test

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
)

const (
	patience = 20 * time.Second
	year     = 365 * 24 * time.Hour
)

// site has a CA, and the files of a node "n1" at 127.0.0.1.
type site struct {
	t   *testing.T
	dir string
	ca  authority.Pair
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{t: t, dir: t.TempDir(), ca: newCA(t, "the CA")}
	s.save("ca", s.ca)
	s.save("n1", s.issue(authority.Node("n1", []string{"127.0.0.1"}, year)))
	s.write("revoked.pem", nil)
	return s
}

func newCA(t *testing.T, name string) authority.Pair {
	t.Helper()
	ca, err := authority.New(name, year)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

func (s *site) issue(template *x509.Certificate) authority.Pair {
	s.t.Helper()
	pair, err := s.ca.Issue(template)
	if err != nil {
		s.t.Fatal(err)
	}
	return pair
}

func (s *site) path(name string) string { return filepath.Join(s.dir, name) }

// save writes a pair's files, over older ones.
func (s *site) save(name string, pair authority.Pair) {
	s.t.Helper()
	cert, key, err := pair.PEM()
	if err != nil {
		s.t.Fatal(err)
	}
	s.put(name+".pem", cert)
	s.put(name+"-key.pem", key)
}

func (s *site) put(name string, text []byte) {
	s.t.Helper()
	if err := os.WriteFile(s.path(name), text, 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// write writes a list of revoked certificates.
func (s *site) write(name string, certs []*x509.Certificate) {
	s.t.Helper()
	der, err := s.ca.Revoked(nil, certs...)
	if err != nil {
		s.t.Fatal(err)
	}
	s.put(name, pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}))
}

// config is that of a port with all files.
func (s *site) config(kind secure.Kind) secure.Config {
	return secure.Config{
		Kind:  kind,
		Files: secure.Files{Cert: s.path("n1.pem"), Key: s.path("n1-key.pem"), CA: s.path("ca.pem"), Revoked: s.path("revoked.pem")},
		Names: secure.Files{Cert: "--cert-file", Key: "--key-file", CA: "--trusted-ca-file", Revoked: "--client-crl-file"},
		Node:  "n1", NodeHosts: []string{"127.0.0.1"},
		Warn: func(string) {},
	}
}

func (s *site) port(cfg secure.Config) *secure.Port {
	s.t.Helper()
	port, err := secure.New(cfg)
	if err != nil {
		s.t.Fatal(err)
	}
	return port
}

// serve greets everyone who comes through a gate with "hello".
func serve(t *testing.T, gate secure.Gate) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if gate.Refused == nil {
		gate.Refused = func(net.Addr, error) {}
	}
	in := gate.Listener(l)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := in.Accept()
			if err != nil {
				return
			}
			_, _ = conn.Write([]byte("hello"))
			_ = conn.Close()
		}
	}()
	t.Cleanup(func() {
		_ = in.Close()
		<-done
	})
	return l.Addr().String()
}

// greeted connects as a client that trusts everybody and has a certificate, or none, and
// returns the error that it gets instead of the greeting.
func greeted(addr string, cert *authority.Pair) error {
	cfg := &tls.Config{InsecureSkipVerify: true}
	if cert != nil {
		pair := cert.TLS()
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	conn, err := tls.DialWithDialer(&net.Dialer{Timeout: patience}, "tcp", addr, cfg)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	_, err = conn.Read(make([]byte, 5))
	return err
}

func mustSay(t *testing.T, what string, err error, words ...string) {
	t.Helper()
	for _, word := range words {
		if err == nil || !strings.Contains(err.Error(), word) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v, want one sentence with %q", what, err, word)
			return
		}
	}
}
