package catalog

import (
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/security/authority"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// knowing returns the catalog of node "a", which has "b" configured at an address and on
// record at another one.
func knowing(configured, recorded string) *Catalog {
	d := New(Options{
		Identity: datadir.Identity{Name: "a"}, PeerURL: "https://10.0.0.1:1",
		Configured: []api.Peer{{Name: "a", URL: "https://10.0.0.1:1"}, {Name: "b", URL: configured}},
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
		if err := d.VerifyAddress(pair.Cert, "https://10.0.0.2:1"); (err == nil) != c.lives {
			t.Errorf("%v, %v at 10.0.0.2: %v", c.cert.URIs, c.cert.IPAddresses, err)
		}
		if err := d.VerifyNode(pair.Cert, c.claims); (err == nil) != c.names {
			t.Errorf("%v, %v as %s: %v", c.cert.URIs, c.cert.IPAddresses, c.claims, err)
		}
	}
	if err := knowing("https://10.0.0.2:1", "").VerifyAddress(nil, "https://10.0.0.9:1"); err == nil || !strings.Contains(err.Error(), "no known node") {
		t.Error(err)
	}
}
