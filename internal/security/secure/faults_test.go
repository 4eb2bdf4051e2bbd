package secure_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// Each fault of the other side's certificate ends the handshake, on either kind of port, with
// a reason in the log.
func TestWrongCertificates(t *testing.T) {
	s := newSite(t)
	other := newCA(t, "the CA") // of the same name
	client := func(change func(*x509.Certificate)) authority.Pair {
		template := authority.Client("billing", year)
		change(template)
		return s.issue(template)
	}
	node := func(change func(*x509.Certificate)) authority.Pair {
		template := authority.Node("n2", []string{"127.0.0.1"}, year)
		change(template)
		return s.issue(template)
	}
	as := func(*x509.Certificate) {}
	expired := func(c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Now().Add(-2*year), time.Now().Add(-time.Minute)
	}
	early := func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }
	forServers := func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }
	forClients := func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth} }
	foreign := func(template *x509.Certificate) authority.Pair {
		pair, err := other.Issue(template)
		if err != nil {
			t.Fatal(err)
		}
		return pair
	}
	goodClient, goodNode, revokedClient, revokedNode := client(as), node(as), client(as), node(as)
	s.write("revoked.pem", []*x509.Certificate{revokedClient.Cert, revokedNode.Cert})

	type fault struct {
		cert *authority.Pair
		want string
	}
	for _, port := range []struct {
		name  string
		kind  secure.Kind
		cases map[string]fault
	}{
		{"clients", secure.Clients, map[string]fault{
			"good":          {&goodClient, ""},
			"none":          {nil, "didn't provide a certificate"},
			"other CA":      {new(foreign(authority.Client("billing", year))), "unknown authority"},
			"expired":       {new(client(expired)), "expired"},
			"not yet valid": {new(client(early)), "not yet valid"},
			"revoked":       {&revokedClient, "revoked"},
			"wrong use":     {new(client(forServers)), "incompatible key usage"},
			"wrong name":    {new(s.issue(authority.Client("mallory", year))), `"mallory" is not allowed`},
			"a node's":      {&goodNode, "cannot be used as a client certificate"},
		}},
		{"peers", secure.Peers, map[string]fault{
			"good":          {&goodNode, ""},
			"none":          {nil, "didn't provide a certificate"},
			"other CA":      {new(foreign(authority.Node("n2", nil, year))), "unknown authority"},
			"expired":       {new(node(expired)), "expired"},
			"not yet valid": {new(node(early)), "not yet valid"},
			"revoked":       {&revokedNode, "revoked"},
			"wrong use":     {new(node(forClients)), "for both server and client authentication"},
			"wrong name":    {new(s.issue(authority.Node("mallory", nil, year))), `"mallory" is not allowed`},
			"a client's":    {&goodClient, "for both server and client authentication"},
		}},
	} {
		cfg := s.config(port.kind)
		cfg.AllowedNames = []string{"billing", "n2"}
		refusals := make(chan error, 1)
		addr := serve(t, secure.Gate{TLS: s.port(cfg), Refused: func(_ net.Addr, err error) { refusals <- err }})
		for name, c := range port.cases {
			t.Run(port.name+"/"+name, func(t *testing.T) {
				err := greeted(addr, c.cert)
				if c.want == "" {
					if err != nil {
						t.Fatal(err)
					}
					return
				}
				if err == nil {
					t.Fatal("it was let in")
				}
				mustSay(t, "the log", <-refusals, c.want)
			})
		}
	}
}

// A certificate may be restricted to host names instead.
func TestAllowedHosts(t *testing.T) {
	s := newSite(t)
	cfg := s.config(secure.Clients)
	cfg.AllowedHosts = []string{"app.example.com"}
	addr := serve(t, secure.Gate{TLS: s.port(cfg)})
	template := authority.Client("billing", year)
	template.DNSNames = []string{"*.example.com"}
	if err := greeted(addr, new(s.issue(template))); err != nil {
		t.Error(err)
	}
	template.DNSNames = []string{"example.org"}
	if err := greeted(addr, new(s.issue(template))); err == nil {
		t.Error("another host was let in")
	}
}

// A node is known by the name in its certificate or, if that has none, by its host.
func TestVouches(t *testing.T) {
	s := newSite(t)
	plain := authority.Server("etcd", []string{"10.0.0.1", "n1.example.com"}, year)
	for _, c := range []struct {
		cert  *x509.Certificate
		node  string
		hosts []string
		want  bool
	}{
		{authority.Node("n1", []string{"10.0.0.1"}, year), "n1", nil, true},
		{authority.Node("n1", []string{"10.0.0.1"}, year), "n2", []string{"10.0.0.1"}, false},
		{authority.Node("a/b c", nil, year), "a/b c", nil, true},
		{plain, "n1", []string{"10.0.0.1"}, true},
		{plain, "n1", []string{"10.9.9.9", "n1.example.com"}, true},
		{plain, "n1", []string{"10.0.0.2"}, false},
		{plain, "n1", nil, false},
		{&x509.Certificate{Subject: pkix.Name{CommonName: "10.0.0.1"}, NotAfter: time.Now().Add(year)}, "n1", []string{"10.0.0.1"}, false},
	} {
		if err := secure.Vouches(s.issue(c.cert).Cert, c.node, c.hosts...); (err == nil) != c.want {
			t.Errorf("%v as %s at %v: %v", c.cert.URIs, c.node, c.hosts, err)
		}
	}
}

// The dialing side checks a peer as the accepting side does, and its name.
func TestPeerIsChecked(t *testing.T) {
	s := newSite(t)
	wrong := errors.New("another node")
	for name, c := range map[string]struct {
		cert   *x509.Certificate
		ca     authority.Pair
		accept error
		want   string
	}{
		"good":       {authority.Node("n2", nil, year), s.ca, nil, ""},
		"other CA":   {authority.Node("n2", nil, year), newCA(t, "the CA"), nil, "unknown authority"},
		"a client's": {authority.Client("n2", year), s.ca, nil, "incompatible key usage"},
		"a server's": {authority.Server("n2", []string{"127.0.0.1"}, year), s.ca, nil, "for both server and client authentication"},
		"wrong name": {authority.Node("n2", nil, year), s.ca, wrong, "another node"},
	} {
		pair, err := c.ca.Issue(c.cert)
		if err != nil {
			t.Fatal(err)
		}
		cfg := s.port(s.config(secure.Peers)).Client(func(*x509.Certificate) error { return c.accept })
		err = handshake(t, pair, cfg)
		if c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
}
