package secure

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/security/authority"
)

func TestEndOfCAs(t *testing.T) {
	issue := func(by authority.Pair, template *x509.Certificate) authority.Pair {
		pair, err := by.Issue(template)
		if err != nil {
			t.Fatal(err)
		}
		return pair
	}
	ca := func(by authority.Pair, name string, hours time.Duration) authority.Pair {
		return issue(by, authority.CA(name, hours*time.Hour))
	}
	old, current, next := ca(authority.Pair{}, "old", 1), ca(authority.Pair{}, "current", 5), ca(authority.Pair{}, "next", 9)
	between := ca(current, "between", 3)
	for name, test := range map[string]struct {
		issuer  authority.Pair
		chain   [][]byte
		trusted []*x509.Certificate
		want    time.Time
	}{
		"during a rotation":   {current, nil, []*x509.Certificate{old.Cert, current.Cert, next.Cert}, current.Cert.NotAfter},
		"an intermediate":     {between, [][]byte{between.Cert.Raw}, []*x509.Certificate{current.Cert}, between.Cert.NotAfter},
		"only for the others": {current, nil, []*x509.Certificate{next.Cert, old.Cert}, next.Cert.NotAfter},
		"no CA":               {current, nil, nil, time.Time{}},
	} {
		leaf := issue(test.issuer, authority.Node("n1", nil, 24*time.Hour)).Cert
		m := material{trust: trust{cas: test.trusted}, own: own{pair: tls.Certificate{Leaf: leaf, Certificate: append([][]byte{leaf.Raw}, test.chain...)}}}
		if got := m.endOfCAs(); !got.Equal(test.want) {
			t.Errorf("%s: %v, want %v", name, got, test.want)
		}
	}
}
