package rights

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/security/authority"
)

// papers makes certificates for the callers of a node.
type papers struct {
	t   *testing.T
	ca  authority.Pair
	dir string
}

func newPapers(t *testing.T) *papers {
	t.Helper()
	p := &papers{t: t, dir: t.TempDir()}
	var err error
	if p.ca, err = authority.New("ca", time.Hour); err != nil {
		t.Fatal(err)
	}
	p.save("ca", p.ca)
	return p
}

func (p *papers) file(name string) string { return filepath.Join(p.dir, name) }

func (p *papers) save(name string, pair authority.Pair) {
	p.t.Helper()
	if err := pair.Save(p.file(name+".pem"), p.file(name+"-key.pem")); err != nil {
		p.t.Fatal(err)
	}
}

func (p *papers) issue(template *x509.Certificate) authority.Pair {
	p.t.Helper()
	pair, err := p.ca.Issue(template)
	if err != nil {
		p.t.Fatal(err)
	}
	return pair
}

// need has a node ask all clients for certificates.
func (p *papers) need(s *config.Server) {
	p.save("node", p.issue(authority.Server("conclave", []string{"127.0.0.1"}, time.Hour)))
	s.ListenClientURLs, s.ListenEtcdURLs = "https://127.0.0.1:0", "https://127.0.0.1:0"
	s.TLS.CertFile, s.TLS.KeyFile = p.file("node.pem"), p.file("node-key.pem")
	s.TLS.TrustedCAFile, s.TLS.ClientCRLFile = p.file("ca.pem"), p.file("revoked.pem")
}

// by returns the site as who has a certificate reaches it; nil is none.
func (s *site) by(cert *authority.Pair) *site {
	s.t.Helper()
	as := *s
	as.tls = &tls.Config{InsecureSkipVerify: true}
	if cert != nil {
		pair := cert.TLS() // presented whatever the node asks for
		as.tls.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	as.http = &http.Client{Transport: &http.Transport{TLSClientConfig: as.tls}}
	s.t.Cleanup(as.http.CloseIdleConnections)
	as.pipes = map[string]*pipe{}
	as.dialEtcd(s.node.EtcdURLs()[0])
	return &as
}

// Promise A1, for callers that are known by their certificates: these are the users that they
// name, or nobody.
func TestCertificates(t *testing.T) {
	t.Parallel()
	p := newPapers(t)
	revoked := p.issue(authority.Client("root", time.Hour))
	p.save("revoked one", revoked)
	if err := p.ca.Revoke(p.file("revoked.pem"), p.file("revoked one.pem")); err != nil {
		t.Fatal(err)
	}
	s := newSite(t, p.need)
	// Who has both a certificate and a token is whom the token names.
	*s = *s.by(new(p.issue(authority.Client("nobody of that name", time.Hour))))
	s.populate("without a role", "has one name", "has a prefix")
	p.turnedAway(s, revoked)

	known := map[string]*identity{}
	for _, who := range s.identities {
		known[who.name] = who
	}
	s.identities = nil
	add := func(like, name string, template *x509.Certificate) {
		who := *known[like]
		who.name, who.token, who.by = name, "", s.by(new(p.issue(template)))
		s.add(&who)
	}
	for _, name := range []string{"without a role", "has one name", "has a prefix", "root", "deleted"} {
		add(name, name, authority.Client(name, time.Hour))
	}
	add("nobody", "stranger to all", authority.Client("stranger to all", time.Hour))
	add("nobody", "without a name", authority.Client("", time.Hour))
	both := authority.Server("root", []string{"127.0.0.1"}, time.Hour)
	both.ExtKeyUsage = append(both.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	add("root", "for servers too", both)

	m := &matrix{site: s}
	at := []target{{"default", "b/a"}}
	// etcd's snapshot is rejected once there are jobs.
	m.each(firstRows(etcds), []door{{"gRPC", at, (*site).grpc, all}, {"Connect", at, (*site).connect, unary}})
	m.each(firstRows(native), []door{{"Connect", at, (*site).connect, all}, {"the pipeline", at, (*site).pipeline, unary}})
	// The gateway does not pass certificates on.
	for _, who := range s.identities {
		who.user = false
	}
	m.each(firstRows(etcds), []door{{"JSON", at, (*site).gateway, inGateway}})
	m.report(1500)
	s.v2ByCertificate(p)
}

// turnedAway makes calls with certificates that are not valid. None is answered, not even those
// that are open to everybody.
func (p *papers) turnedAway(s *site, revoked authority.Pair) {
	p.t.Helper()
	expired := authority.Client("root", time.Hour)
	expired.NotBefore, expired.NotAfter = time.Now().Add(-2*time.Hour), time.Now().Add(-time.Hour)
	forServers := authority.Server("root", []string{"127.0.0.1"}, time.Hour)
	for name, cert := range map[string]*authority.Pair{
		"none": nil, "other CA": new(newPapers(p.t).issue(authority.Client("root", time.Hour))),
		"expired": new(p.issue(expired)), "revoked": &revoked, "wrong use": new(p.issue(forServers)),
		"a node's": new(p.issue(authority.Node("root", []string{"127.0.0.1"}, time.Hour))),
	} {
		as := s.by(cert)
		paths := []string{"/v2/keys/b", "/v3/kv/range", "/conclave.v1.PipelineService/Pipeline", "/health", "/version"}
		for _, r := range append(firstRows(native), firstRows(etcds)...) {
			paths = append(paths, "/"+r.call)
		}
		for _, path := range paths {
			res, err := as.http.Post(as.url+path, "application/json", strings.NewReader("{}"))
			if err == nil {
				p.t.Errorf("%s with a certificate that is not valid (%s): %s %s", path, name, res.Status, read(p.t, res))
			}
		}
		for _, call := range []string{"etcdserverpb.KV/Range", "etcdserverpb.Auth/AuthStatus", "etcdserverpb.Maintenance/Status"} {
			if a := as.grpc(s.root, call, `{}`); a.code != "unavailable" {
				p.t.Errorf("%s over gRPC with a certificate that is not valid (%s): %s %s", call, name, a.code, a.body)
			}
		}
	}
}

func (s *site) v2ByCertificate(p *papers) {
	s.t.Helper()
	const directory = `{"thing":"key","range":{"from":"L2I=","to":"L2Iw"},"rights":`
	s.user("v2 reads", directory+`["read"]}`)
	s.user("v2 writes", directory+`["read","write"]}`)
	s.must("KVService/Put", `{"key":"/b/a","value":{"text":"secret"}}`)
	for name, may := range map[string]struct{ read, write bool }{
		"v2 reads": {true, false}, "v2 writes": {true, true}, "root": {true, true}, "has a prefix": {}, "deleted": {}, "stranger to all": {},
	} {
		as := s.by(new(p.issue(authority.Client(name, time.Hour))))
		for method, want := range map[string]bool{http.MethodGet: may.read, http.MethodPut: may.write} {
			status, body := as.v2("", method, "/v2/keys/b/a", "value=secret")
			if (status/100 == 2) != want || !want && (status != http.StatusUnauthorized || strings.Contains(body, "secret")) {
				s.t.Errorf("%s of a v2 key with the certificate of %q: %d %s", method, name, status, body)
			}
		}
	}
}

// firstRows returns the first row of each call.
func firstRows(table []row) (rows []row) {
	seen := map[string]bool{}
	for _, r := range table {
		if !seen[r.call] && r.needs != elsewhere {
			rows = append(rows, r)
		}
		seen[r.call] = true
	}
	return rows
}
