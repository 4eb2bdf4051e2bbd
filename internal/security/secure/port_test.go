package secure_test

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// handshake is that of a client with a server which has a certificate and asks for none.
func handshake(t *testing.T, server authority.Pair, client *tls.Config) error {
	t.Helper()
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{server.TLS()}})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		if conn, err := l.Accept(); err == nil {
			_ = conn.(*tls.Conn).Handshake()
			_ = conn.Close()
		}
	}()
	conn, err := tls.Dial("tcp", l.Addr().String(), client)
	if err == nil {
		_ = conn.Close()
	}
	return err
}

// New files count from the next handshake on: the certificate, the CAs and the list of
// revoked certificates. Files that are not valid change nothing, and are reported once.
func TestNewFiles(t *testing.T) {
	s := newSite(t)
	var warnings []string
	cfg := s.config(secure.Clients)
	cfg.Warn = func(text string) { warnings = append(warnings, text) }
	addr := serve(t, secure.Gate{TLS: s.port(cfg)})
	served := func() string {
		conn, err := tls.Dial("tcp", addr, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].Subject.CommonName
	}
	billing, shop := s.issue(authority.Client("billing", year)), s.issue(authority.Client("shop", year))
	if err := greeted(addr, &billing); err != nil || served() != "n1" {
		t.Fatal(err)
	}

	s.write("revoked.pem", []*x509.Certificate{billing.Cert})
	if greeted(addr, &billing) == nil {
		t.Error("a revoked certificate was let in")
	}
	der, err := s.ca.Revoked(nil, billing.Cert)
	if err != nil {
		t.Fatal(err)
	}
	s.put("revoked.pem", der)
	if greeted(addr, &billing) == nil || len(warnings) > 0 {
		t.Errorf("a certificate that a list in DER revokes was let in: %q", warnings)
	}
	if err := greeted(addr, &shop); err != nil {
		t.Error(err)
	}

	s.save("n1", s.issue(authority.Node("renewed", []string{"127.0.0.1"}, year)))
	if name := served(); name != "renewed" {
		t.Errorf("the certificate is still that of %s", name)
	}

	s.put("n1.pem", []byte("half a cert"))
	for range 3 {
		if name := served(); name != "renewed" {
			t.Errorf("after a damaged file, the certificate is that of %s", name)
		}
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], "n1.pem has no certificate") {
		t.Errorf("the log has %q", warnings)
	}
	s.save("n1", s.issue(authority.Node("again", []string{"127.0.0.1"}, year)))

	s.ca = newCA(t, "another CA")
	s.save("ca", s.ca)
	s.write("revoked.pem", nil)
	if greeted(addr, &shop) == nil {
		t.Error("a certificate of the old CA was let in")
	}
	if err := greeted(addr, new(s.issue(authority.Client("shop", year)))); err != nil {
		t.Error(err)
	}
	if name := served(); name != "again" {
		t.Errorf("the certificate is that of %s", name)
	}
}

// Whatever is wrong with the files ends the start, with one sentence.
func TestWrongFiles(t *testing.T) {
	for name, c := range map[string]struct {
		kind  secure.Kind
		spoil func(s *site, c *secure.Config)
		want  []string
	}{
		"no file":     {secure.Clients, func(s *site, c *secure.Config) { c.Files.Cert = s.path("no.pem") }, []string{"--cert-file: file ", "does not exist", "conclave cert"}},
		"not PEM":     {secure.Clients, func(s *site, c *secure.Config) { s.put("n1.pem", []byte("x")) }, []string{"--cert-file", "no certificate in PEM"}},
		"no key":      {secure.Clients, func(s *site, c *secure.Config) { s.put("n1-key.pem", []byte("x")) }, []string{"--key-file", "no key in PEM"}},
		"another key": {secure.Clients, func(s *site, c *secure.Config) { c.Files.Key = s.path("ca-key.pem") }, []string{"is not the key of"}},
		"expired": {secure.Clients, func(s *site, c *secure.Config) {
			template := authority.Node("n1", []string{"127.0.0.1"}, -time.Minute)
			s.save("n1", s.issue(template))
		}, []string{"expired on", "replace it"}},
		"not yet valid": {secure.Clients, func(s *site, c *secure.Config) {
			template := authority.Node("n1", []string{"127.0.0.1"}, year)
			template.NotBefore = time.Now().Add(time.Hour)
			s.save("n1", s.issue(template))
		}, []string{"not valid before", "clock"}},
		"a client's":     {secure.Clients, func(s *site, c *secure.Config) { s.save("n1", s.issue(authority.Client("n1", year))) }, []string{"not valid for servers"}},
		"CA without one": {secure.Clients, func(s *site, c *secure.Config) { s.put("ca.pem", nil) }, []string{"--trusted-ca-file", "no certificate"}},
		"not a list":     {secure.Clients, func(s *site, c *secure.Config) { s.put("revoked.pem", nil) }, []string{"--client-crl-file", "not a revocation list"}},
		"peer for servers only": {secure.Peers, func(s *site, c *secure.Config) {
			s.save("n1", s.issue(authority.Server("n1", []string{"127.0.0.1"}, year)))
		}, []string{"server-only certificate"}},
		"peer of other CA": {secure.Peers, func(s *site, c *secure.Config) { s.save("ca", newCA(s.t, "the CA")); c.Files.Revoked = "" }, []string{"not signed by a CA"}},
		"peer's name":      {secure.Peers, func(s *site, c *secure.Config) { c.Node = "n2" }, []string{"would reject", "conclave cert node n2"}},
		"peer revoked": {secure.Peers, func(s *site, c *secure.Config) {
			own, err := authority.Load(c.Files.Cert, c.Files.Key)
			if err != nil {
				s.t.Fatal(err)
			}
			s.write("revoked.pem", []*x509.Certificate{own.Cert})
		}, []string{"is revoked"}},
	} {
		s := newSite(t)
		cfg := s.config(c.kind)
		s.port(cfg)
		c.spoil(s, &cfg)
		_, err := secure.New(cfg)
		mustSay(t, name, err, c.want...)
	}
}

// A certificate that is made automatically stays the same until it has expired.
func TestAutoForClients(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "fixtures", "client")
	made := func(validFor time.Duration, hosts ...string) []byte {
		port, err := secure.New(secure.Config{Auto: &secure.Auto{ValidFor: validFor, Dir: dir, Hosts: hosts}})
		if err != nil {
			t.Fatal(err)
		}
		addr := serve(t, secure.Gate{TLS: port})
		trusting, err := secure.ForClient(secure.Files{CA: filepath.Join(dir, "cert.pem")}, secure.Files{})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := tls.Dial("tcp", addr, trusting)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		return conn.ConnectionState().PeerCertificates[0].Raw
	}
	first := made(time.Hour, "127.0.0.1")
	if !slices.Equal(first, made(time.Hour, "127.0.0.1")) {
		t.Error("another start made another certificate")
	}
	if slices.Equal(first, made(time.Hour, "127.0.0.1", "n1.example.com")) {
		t.Error("the certificate lacks a new host")
	}
	if info, err := os.Stat(filepath.Join(dir, "key.pem")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key: %v, %v", info, err)
	}
}

// Who knows the secret word is a node.
func TestAutoForPeers(t *testing.T) {
	auto := func(node, word string) *secure.Port {
		port, err := secure.New(secure.Config{Kind: secure.Peers, Node: node, Auto: &secure.Auto{ValidFor: year, Secret: word}})
		if err != nil {
			t.Fatal(err)
		}
		return port
	}
	addr := serve(t, secure.Gate{TLS: auto("n1", "word")})
	for word, want := range map[string]bool{"word": true, "guess": false} {
		cfg := auto("n2", word).Client(func(cert *x509.Certificate) error { return secure.Vouches(cert, "n1") })
		conn, err := tls.Dial("tcp", addr, cfg)
		if err == nil {
			_, err = conn.Read(make([]byte, 5))
			_ = conn.Close()
		}
		if (err == nil) != want {
			t.Errorf("%s: %v", word, err)
		}
	}
}

// A port may take connections with and without TLS. With TLS alone, it tells an HTTP client so.
func TestPlainBesideTLS(t *testing.T) {
	s := newSite(t)
	cfg := s.config(secure.Clients)
	cfg.Files.CA, cfg.Files.Revoked = "", ""
	for _, plain := range []bool{true, false} {
		addr := serve(t, secure.Gate{TLS: s.port(cfg), Plain: plain})
		if err := greeted(addr, nil); err != nil {
			t.Error(err)
		}
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: x\r\n\r\n"); err != nil {
			t.Fatal(err)
		}
		in := bufio.NewReader(conn)
		if plain {
			if word, err := io.ReadAll(io.LimitReader(in, 5)); err != nil || string(word) != "hello" {
				t.Errorf("%q, %v", word, err)
			}
			continue
		}
		res, err := http.ReadResponse(in, nil)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		if _ = res.Body.Close(); res.StatusCode != http.StatusBadRequest || !strings.Contains(string(body), "use https://") {
			t.Errorf("%s: %s", res.Status, body)
		}
	}
}

// Clients that say nothing, however many, do not keep out those after them, and the port's
// end does not wait for them.
func TestSilentClients(t *testing.T) {
	s := newSite(t)
	cfg := s.config(secure.Clients)
	cfg.Files.CA, cfg.Files.Revoked = "", ""
	addr := serve(t, secure.Gate{TLS: s.port(cfg), Plain: true})
	for range 1100 { // there is room for 1024
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	if err := greeted(addr, nil); err != nil {
		t.Error(err)
	}
}

// A port speaks TLS 1.3 alone unless it is told to accept less, and then only with the cipher
// suites that it is given.
func TestVersionsAndSuites(t *testing.T) {
	s := newSite(t)
	for name, c := range map[string]struct {
		least, most uint16 // of the port; its suite is an AES-256
		client      *tls.Config
		want        uint16 // 0: refused
	}{
		"1.3 by default":       {0, 0, &tls.Config{}, tls.VersionTLS13},
		"no 1.2 by default":    {0, 0, &tls.Config{MaxVersion: tls.VersionTLS12}, 0},
		"1.2 if asked for":     {tls.VersionTLS12, 0, &tls.Config{MaxVersion: tls.VersionTLS12}, tls.VersionTLS12},
		"nothing above":        {tls.VersionTLS12, tls.VersionTLS12, &tls.Config{}, tls.VersionTLS12},
		"never 1.1":            {tls.VersionTLS12, 0, &tls.Config{MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}, 0},
		"another cipher suite": {tls.VersionTLS12, 0, &tls.Config{MaxVersion: tls.VersionTLS12, CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}}, 0},
	} {
		cfg := s.config(secure.Clients)
		cfg.Files.CA, cfg.Files.Revoked = "", ""
		cfg.MinVersion, cfg.MaxVersion = c.least, c.most
		cfg.CipherSuites = []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384}
		addr := serve(t, secure.Gate{TLS: s.port(cfg)})
		client := c.client.Clone()
		client.InsecureSkipVerify = true
		conn, err := tls.Dial("tcp", addr, client)
		if err != nil {
			if c.want != 0 {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		if got := conn.ConnectionState().Version; got != c.want {
			t.Errorf("%s: version %x", name, got)
		}
		_ = conn.Close()
	}
}
