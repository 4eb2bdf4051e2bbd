package auth

import (
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/security/authority"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// A cluster on which an earlier release enabled authentication keeps that release's rule.
func TestCertificateUsers(t *testing.T) {
	client := authority.Client("root", time.Hour)
	dual := authority.Client("root", time.Hour)
	dual.ExtKeyUsage = append(dual.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	peer := Config{IsPeer: func(*x509.Certificate) bool { return true }}
	for name, c := range map[string]struct {
		cert          *x509.Certificate
		cfg           Config
		earlier, etcd string // why it is rejected
	}{
		"for clients":                {client, Config{}, "", ""},
		"dual use":                   {dual, Config{}, "also valid for servers", ""},
		"a peer's":                   {dual, peer, "also valid for servers", "certificate of a peer"},
		"a node's":                   {authority.Node("root", nil, time.Hour), Config{}, "also valid for servers", "certificate of a peer"},
		"without --client-cert-auth": {client, Config{IgnoreCertificates: true}, "", ""},
		"dual use without it":        {dual, Config{IgnoreCertificates: true}, "also valid for servers", "--client-cert-auth"},
		"unknown":                    {authority.Client("x", time.Hour), Config{}, "is not a user", "is not a user"},
	} {
		for etcdRules, want := range map[bool]string{false: c.earlier, true: c.etcd} {
			table := newTable(&queryv1.Rights{Enabled: true, EtcdCertificates: etcdRules, Users: []*queryv1.User{{Name: "root", Id: 1}}})
			u, refusal := table.who(with(t.Context(), &caller{cert: NewGuard(nil, c.cfg).certificate(c.cert)}))
			if (u != nil) != (want == "") || !strings.Contains(refusal.GetDetail(), want) {
				t.Errorf("%s, etcd's rules %t: %v, want %q", name, etcdRules, refusal, want)
			}
		}
	}
}

// A conversion gives no access to a certificate that etcd ignored.
func TestCertificatesAfterEtcd(t *testing.T) {
	table := newTable(&queryv1.Rights{Enabled: true, EtcdCertificates: true, FromEtcd: true, Users: []*queryv1.User{{Name: "root", Id: 1}}})
	for _, ignored := range []bool{false, true} {
		cert := NewGuard(nil, Config{IgnoreCertificates: ignored}).certificate(authority.Client("root", time.Hour))
		if u, refusal := table.who(with(t.Context(), &caller{cert: cert})); (u == nil) != ignored {
			t.Errorf("ignored %t: %v", ignored, refusal)
		}
	}
}

func certificateOf(name string) *certificate {
	return new(Guard).certificate(authority.Client(name, time.Hour))
}
