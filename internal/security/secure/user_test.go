package secure_test

import (
	"crypto/tls"
	"crypto/x509"
	"os"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
)

func dualUse(name string, hosts ...string) *x509.Certificate {
	cert := authority.Server(name, hosts, year)
	cert.ExtKeyUsage = append(cert.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	return cert
}

func TestClientCertificate(t *testing.T) {
	s := newSite(t)
	cert := s.issue(authority.Client("root", year)).Cert
	state := &tls.ConnectionState{PeerCertificates: []*x509.Certificate{cert}}
	if secure.ClientCertificate(state) != nil || secure.ClientCertificate(nil) != nil {
		t.Error("a certificate that was not verified counts")
	}
	state.VerifiedChains = [][]*x509.Certificate{{cert, s.ca.Cert}}
	if secure.ClientCertificate(state) != cert {
		t.Error("a verified certificate does not count")
	}
}

func TestIsPeer(t *testing.T) {
	s := newSite(t)
	own, seen := s.issue(dualUse("own", "127.0.0.1")), s.issue(dualUse("seen", "127.0.0.1"))
	s.save("n1", own)
	port := s.port(s.config(secure.Peers))
	if err := handshake(t, seen, port.Client(func(*x509.Certificate) error { return nil })); err != nil {
		t.Fatal(err)
	}
	members := func() []secure.Member { return []secure.Member{{Name: "cp2", Host: "10.0.0.2"}} }
	for name, c := range map[string]struct {
		cert *x509.Certificate
		want bool
	}{
		"this node's":             {own.Cert, true},
		"a connected member's":    {seen.Cert, true},
		"kubeadm's":               {s.issue(dualUse("cp2", "10.0.0.2")).Cert, true},
		"of conclave cert node":   {s.issue(authority.Node("n9", nil, year)).Cert, true},
		"a user on the same host": {s.issue(dualUse("root", "10.0.0.2")).Cert, false},
		"a user without hosts":    {s.issue(dualUse("cp2")).Cert, false},
		"for clients only":        {s.issue(authority.Client("cp2", year)).Cert, false},
	} {
		if got := port.IsPeer(c.cert, members); got != c.want {
			t.Errorf("%s: %t, want %t", name, got, c.want)
		}
	}
}

// A removal of trust applies although other files are invalid, and the port can start again with
// the list of a CA that is gone.
func TestRemovalOfTrustIsNotHeldBack(t *testing.T) {
	s := newSite(t)
	var warnings []string
	cfg := s.config(secure.Clients)
	cfg.Warn = func(text string) { warnings = append(warnings, text) }
	addr := serve(t, secure.Gate{TLS: s.port(cfg)})
	old := s.issue(authority.Client("old", year))
	s.ca = newCA(t, "the CA")
	s.save("ca", s.ca)
	fresh := s.issue(authority.Client("fresh", year))
	s.port(cfg)
	if len(warnings) != 1 || !strings.Contains(warnings[0], "not signed by a CA") {
		t.Errorf("the log has %q", warnings)
	}
	s.put("n1.pem", []byte("half a cert"))
	s.put("revoked.pem", nil)
	if greeted(addr, &old) == nil || greeted(addr, &fresh) != nil {
		t.Error("the new CA does not apply")
	}
	s.write("revoked.pem", []*x509.Certificate{fresh.Cert})
	if err := os.Remove(s.path("ca.pem")); err != nil {
		t.Fatal(err)
	}
	if greeted(addr, &fresh) == nil {
		t.Error("the new list does not apply")
	}
}

func TestExposedKeyIsAWarning(t *testing.T) {
	s := newSite(t)
	if err := os.Chmod(s.path("n1-key.pem"), 0o644); err != nil {
		t.Fatal(err)
	}
	var warnings []string
	cfg := s.config(secure.Clients)
	cfg.Warn = func(text string) { warnings = append(warnings, text) }
	s.port(cfg).Expires()
	if len(warnings) != 1 || !strings.Contains(warnings[0], "chmod 600") || !strings.Contains(warnings[0], "defaultMode") {
		t.Errorf("the log has %q", warnings)
	}
}

// A peer's client certificate without hosts needs etcd mode or a list of allowed names.
func TestUnnamedPeerClients(t *testing.T) {
	s := newSite(t)
	s.save("n1", s.issue(authority.Server("peer", []string{"127.0.0.1"}, year)))
	client := s.issue(authority.Client("peer", year))
	s.save("client", client)
	cfg := s.config(secure.Peers)
	cfg.Files.ClientCert, cfg.Files.ClientKey = s.path("client.pem"), s.path("client-key.pem")
	_, err := secure.New(cfg)
	mustSay(t, "without allowed names", err, "--peer-cert-allowed-cn")

	cfg.AllowedNames = []string{"peer"}
	port := s.port(cfg)
	addr := serve(t, secure.Gate{TLS: port})
	if err := greeted(addr, &client); err != nil || !port.AdmitsUnnamed(client.Cert) {
		t.Errorf("a peer is rejected: %v", err)
	}
	if greeted(addr, new(s.issue(authority.Client("billing", year)))) == nil {
		t.Error("a user's certificate is accepted on the peer port")
	}
	if port.AdmitsUnnamed(s.issue(dualUse("peer", "10.0.0.9")).Cert) {
		t.Error("the certificate of another host passes for any node")
	}
}
