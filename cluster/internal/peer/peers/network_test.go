package peers

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// clientFor returns a client of node "a", which has node "b" configured at a URL.
func clientFor(url string, port *secure.Port) *Client {
	known := catalog.New(catalog.Options{Identity: datadir.Identity{Name: "a"}, Configured: []api.Peer{{Name: "b", URL: url}}})
	return NewClient(Network{Dial: DialTCP, Secure: port}, known, "")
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
		own := clientFor(url, port("a"))
		conn, err := own.Connect(t.Context(), url)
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
	if _, err := clientFor(url, port("a")).Connect(brief, url); err == nil {
		t.Error("it connected to who said nothing")
	}
	if _, err := clientFor(url, nil).Connect(t.Context(), url); err == nil || !strings.Contains(err.Error(), "set --peer-cert-file") {
		t.Errorf("without a certificate: %v", err)
	}
}
