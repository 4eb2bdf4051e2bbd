package cluster

import (
	"context"
	"crypto/x509"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/authority"
	"github.com/conclavehq/conclave/internal/secure"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// knowing returns the directory of node "a", which has "b" configured at an address and on
// record at another one.
func knowing(configured, recorded string) *directory {
	d := newDirectory(&Cluster{
		id:  identity{Name: "a"},
		cfg: Config{AdvertisePeerURL: "https://10.0.0.1:1", InitialCluster: []Peer{{"a", "https://10.0.0.1:1"}, {"b", configured}}},
	})
	if recorded != "" {
		d.mu.nodes = map[string]*logv1.Node{"b": {Name: "b", PeerUrl: recorded}}
	}
	return d
}

// A certificate is that of a node if it names it or, without a name, its host as configured or
// on record, whatever the node itself says.
func TestVouch(t *testing.T) {
	ca, err := authority.New("ca", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		cert         *x509.Certificate
		claims       string
		lives, names bool
	}{
		{authority.Node("b", nil, time.Hour), "b", true, true},
		{authority.Node("c", []string{"10.0.0.2"}, time.Hour), "b", false, false},
		{authority.Server("x", []string{"10.0.0.2"}, time.Hour), "b", true, true},
		{authority.Server("x", []string{"10.0.0.3"}, time.Hour), "b", false, true}, // there, it would be b
		{authority.Server("x", []string{"10.0.0.4"}, time.Hour), "b", false, false},
	} {
		pair, err := ca.Issue(c.cert)
		if err != nil {
			t.Fatal(err)
		}
		d := knowing("https://10.0.0.2:1", "https://10.0.0.3:1")
		d.mu.moved["b"] = "https://10.0.0.4:1"
		if err := d.livesAt(pair.Cert, "https://10.0.0.2:1"); (err == nil) != c.lives {
			t.Errorf("%v, %v at 10.0.0.2: %v", c.cert.URIs, c.cert.IPAddresses, err)
		}
		if err := d.vouch(pair.Cert, c.claims); (err == nil) != c.names {
			t.Errorf("%v, %v as %s: %v", c.cert.URIs, c.cert.IPAddresses, c.claims, err)
		}
	}
	if err := knowing("https://10.0.0.2:1", "").livesAt(nil, "https://10.0.0.9:1"); err == nil || !strings.Contains(err.Error(), "no known node") {
		t.Error(err)
	}
}

// Only a certificate that can be a peer's stops a sole founder.
func TestMayClaim(t *testing.T) {
	ca, err := authority.New("ca", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, url string
		cert      *x509.Certificate
		want      bool
	}{
		{"the node's", "https://10.0.0.2:1", authority.Node("b", nil, time.Hour), true},
		{"another node's", "https://10.0.0.2:1", authority.Node("c", []string{"10.0.0.2"}, time.Hour), false},
		{"the host's", "https://10.0.0.2:1", authority.Server("x", []string{"10.0.0.2"}, time.Hour), true},
		{"another host's", "https://10.0.0.2:1", authority.Server("x", []string{"10.0.0.3"}, time.Hour), false},
		{"no hosts", "https://10.0.0.2:1", authority.Server("alice", nil, time.Hour), false},
		{"no hosts and no URL", "", authority.Server("alice", nil, time.Hour), false},
	} {
		pair, err := ca.Issue(c.cert)
		if err != nil {
			t.Fatal(err)
		}
		if got := new(Cluster).mayClaim(pair.Cert, "b", c.url); got != c.want {
			t.Errorf("%s: mayClaim = %v, want %v", c.name, got, c.want)
		}
	}
}

// A node does not talk to one that answers at another node's address, even with a certificate
// of the same CA, and it does not wait for one that never finishes its handshake.
func TestDialerChecksTheName(t *testing.T) {
	ca, err := authority.New("ca", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	port := func(name string) *secure.Port {
		dir := t.TempDir()
		files := secure.Files{Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), CA: filepath.Join(dir, "ca")}
		pair, err := ca.Issue(authority.Node(name, nil, time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		if err := pair.Save(files.Cert, files.Key); err != nil {
			t.Fatal(err)
		}
		if err := ca.Save(files.CA, filepath.Join(dir, "ca-key")); err != nil {
			t.Fatal(err)
		}
		p, err := secure.New(secure.Config{Kind: secure.Peers, Node: name, Files: files})
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	for answers, want := range map[string]string{"b": "", "c": `does not belong to node "b"`} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		in := secure.Gate{TLS: port(answers), Refused: func(net.Addr, error) {}}.Listener(l)
		url := "https://" + l.Addr().String()
		own := &dialer{cfg: &Config{Dial: dialPeer, Secure: port("a")}, directory: knowing(url, "")}
		conn, err := own.connect(t.Context(), url)
		if err == nil {
			_ = conn.Close()
		}
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s answers: %v, want %q", answers, err, want)
		}
		_ = in.Close()
	}

	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	brief, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	url := "https://" + silent.Addr().String()
	if _, err := (&dialer{cfg: &Config{Dial: dialPeer, Secure: port("a")}, directory: knowing(url, "")}).connect(brief, url); err == nil {
		t.Error("it connected to who said nothing")
	}
	if _, err := (&dialer{cfg: &Config{Dial: dialPeer}}).connect(t.Context(), url); err == nil || !strings.Contains(err.Error(), "set --peer-cert-file") {
		t.Errorf("without a certificate: %v", err)
	}
}
