package bootstrap

import (
	"crypto/x509"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/security/authority"
)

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
		if got := new(Guard).mayClaim(pair.Cert, "b", c.url); got != c.want {
			t.Errorf("%s: mayClaim = %v, want %v", c.name, got, c.want)
		}
	}
}
