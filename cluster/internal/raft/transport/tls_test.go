package transport

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// securePort returns the TLS of a node whose certificate has a name.
func securePort(t *testing.T, ca authority.Pair, name string) *secure.Port {
	t.Helper()
	pair, err := ca.Issue(authority.Node(name, nil, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	file := func(name string) string { return filepath.Join(dir, name) }
	if err := ca.Save(file("ca"), file("ca-key")); err != nil {
		t.Fatal(err)
	}
	if err := pair.Save(file("cert"), file("key")); err != nil {
		t.Fatal(err)
	}
	port, err := secure.New(secure.Config{Kind: secure.Peers, Node: name, Files: secure.Files{Cert: file("cert"), Key: file("key"), CA: file("ca")}})
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// dialTLS makes a node connect as the owner of a port's certificate, to any node of its CA.
func dialTLS(port *secure.Port) func(context.Context, string) (net.Conn, error) {
	return func(ctx context.Context, addr string) (net.Conn, error) {
		return (&tls.Dialer{Config: port.Client(func(*x509.Certificate) error { return nil })}).DialContext(ctx, "tcp", addr)
	}
}

func newCA(t *testing.T) authority.Pair {
	t.Helper()
	ca, err := authority.New("ca", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	return ca
}

// On a peer port with TLS, connections without a valid certificate or with an
// unfinished handshake are closed, however many there are, and a peer still connects at
// once.
func TestRegressionDragonboatForeignCertificates(t *testing.T) {
	ours, theirs := newCA(t), newCA(t)
	b := startPeer(t, clusterNode("n2"), func(m *MuxConfig, _ *Config) {
		m.HandshakeTimeout = timeout
		m.Gate = secure.Gate{TLS: securePort(t, ours, "n2"), Refused: func(net.Addr, error) {}}
	})
	a := startPeer(t, clusterNode("n1"), func(_ *MuxConfig, c *Config) {
		c.Dial = dialTLS(securePort(t, ours, "n1"))
	}).knows(b)

	foreign, err := theirs.Issue(authority.Node("n1", nil, time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	hello := sealHandshake([]byte(magic), kindHello, clusterNode("n1").appendTo)
	for range 10 {
		b.dialRaw(t)                                            // silent
		write(t, b.dialRaw(t), []byte{22, 3, 1, 2, 0, 1, 0, 1}) // the begin of a TLS handshake
		plain := b.dialRaw(t)
		write(t, plain, hello)
		mustBeClosed(t, plain)
		for _, certs := range [][]tls.Certificate{{foreign.TLS()}, nil} {
			conn := tls.Client(b.dialRaw(t), &tls.Config{InsecureSkipVerify: true, Certificates: certs})
			_, _ = conn.Write(hello) // a client is done before the server has looked at its certificate
			mustBeClosed(t, conn.NetConn())
		}
	}
	a.mustReach(t, b)
}

// On a connection with TLS, a node is who its certificate says, on either side. One that says
// it is another is not told that it should stop: its certificate may be replaced.
func TestNamesInCertificates(t *testing.T) {
	ca := newCA(t)
	start := func(name, certified string) *testPeer {
		port := securePort(t, ca, certified)
		return startPeer(t, clusterNode(name), func(m *MuxConfig, c *Config) {
			m.Gate = secure.Gate{TLS: port, Refused: func(net.Addr, error) {}}
			c.Vouch = func(cert *x509.Certificate, node string) error { return secure.Vouches(cert, node) }
			c.Dial = dialTLS(port)
		})
	}
	a, b, liar := start("n1", "n1"), start("n2", "n2"), start("n3", "n9")
	a.knows(b).knows(liar).mustReach(t, b)
	for _, dial := range []struct{ from, to *testPeer }{{a, liar}, {liar.knows(b), b}} {
		if _, err := dial.from.dial(t, dial.to); err == nil || !strings.Contains(err.Error(), `does not belong to node "n3"`) {
			t.Errorf("%s reaches %s: %v", dial.from.self.Name, dial.to.self.Name, err)
		}
	}
	if len(liar.refused) != 0 {
		t.Errorf("it was told to stop: %s", <-liar.refused)
	}
}
