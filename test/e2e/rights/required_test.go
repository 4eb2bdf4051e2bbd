package rights

import (
	"bytes"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/authority"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/statemachine/feed"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// served returns the APIs that give an anonymous client the data of TestAuthRequiredAfterARestore.
func (s *site) served() (apis []string) {
	v2, err := s.http.Get(s.node.EtcdURLs()[0] + "/v2/keys/k")
	testkit.Must(s.t, err)
	resolver := dns.Client{Timeout: patience}
	records, _, err := resolver.Exchange(new(dns.Msg).SetQuestion("web.service."+dns.Fqdn(s.settings.DNS.Domain), dns.TypeA), address(s.settings.DNS.ListenURLs))
	testkit.Must(s.t, err)
	for api, serves := range map[string]bool{
		"native read":  s.connect("", "conclave.v1.KVService/Get", `{"key":"/k","serializable":true}`).code == "",
		"native write": s.connect("", "conclave.v1.KVService/Put", `{"key":"new"}`).code == "",
		"etcd v3":      s.grpc("", "etcdserverpb.KV/Range", `{"key":"L2s=","serializable":true}`).code == "",
		"etcd v2":      strings.Contains(read(s.t, v2), "secret") || v2.StatusCode == http.StatusNotFound,
		"DNS":          len(records.Answer) > 0,
	} {
		if serves {
			apis = append(apis, api)
		}
	}
	return apis
}

func TestAuthRequiredAfterARestore(t *testing.T) {
	ctx := slow(t)
	withDNS := func(s *config.Server) { s.DNS.ListenURLs = "udp://" + launch.Addresses(1)[0] }
	register := func(s *site) {
		lease := s.must("LeaseService/GrantLease", `{"ttl":"3600s"}`).text("leaseId")
		s.must("RegistryService/RegisterInstance", `{"instance":{"service":"web","id":"`+lease+`","address":"127.0.0.1:1","leaseId":"`+lease+`"}}`)
	}
	open := newSite(t, withDNS)
	open.must("KVService/Put", `{"key":"/k","value":{"text":"secret"}}`)
	open.must("AuthService/AddUser", `{"name":"root","password":"secret"}`)
	if register(open); len(open.served()) != 5 {
		t.Fatalf("the open cluster serves only %v", open.served())
	}
	var file bytes.Buffer
	testkit.Must(t, dialSDK(t, open.url).Backup(ctx, &file, nil))

	s := restoredSite(t, file.Bytes(), withDNS, func(s *config.Server) { s.Auth.AuthRequired = true })
	s.dialEtcd(s.node.EtcdURLs()[0])
	check := func(when string) {
		if apis := s.served(); len(apis) > 0 {
			t.Errorf("%s, the node serves %v", when, apis)
		}
	}
	check("at its start")
	s.awaitReady()
	s.root = s.login("root")
	register(s)
	s.expect(s.root, "AuthService/DisableAuth", `{}`, "invalid_argument")
	if a := s.grpc(s.root, "etcdserverpb.Auth/AuthDisable", `{}`); a.code == "" {
		t.Error("etcd's API disabled authentication")
	}
	check("once it is ready")

	// A node without the setting disables authentication.
	disable := &logv1.Command{Body: &logv1.Command_DisableAuth{DisableAuth: &logv1.DisableAuth{}}}
	testkit.Must(t, auth.NewGuard(s.node.Cluster(), auth.Config{}).Change(auth.Node(ctx), "disable", disable))
	for check("after that"); s.must("AuthService/GetAuth", `{}`).text("enabled") != "true"; testkit.Must(t, ctx.Err()) {
		check("until it has enabled authentication again")
	}
}

// A node passes this state too quickly for a test, so here nothing enables authentication.
func TestClosedUntilEnabled(t *testing.T) {
	ctx, c := slow(t), newSite(t).node.Cluster()
	g := auth.NewGuard(c, auth.Config{Required: true})
	where, err := c.Namespace(ctx, "default")
	testkit.Must(t, err)
	for token, want := range map[string]logv1.Reason{"": logv1.Reason_REASON_NOT_LOGGED_IN, basicRoot: logv1.Reason_REASON_STALE_RIGHTS} {
		ctx := g.Caller(ctx, token, nil, "")
		result, failed := g.Propose(ctx, where.Shard, &logv1.Command{NamespaceId: where.ID, Body: &logv1.Command_Put{Put: &logv1.Put{Key: []byte("k")}}})
		answer, err := g.Query(ctx, where.Shard, api.ReadOptions{Serializable: true},
			&queryv1.Query{NamespaceId: where.ID, Body: &queryv1.Query_Range{Range: &logv1.Range{Key: []byte("k")}}})
		if testkit.Must(t, errors.Join(failed, err)); result.GetRefusal().GetReason() != want || answer.GetRefusal().GetReason() != want {
			t.Errorf("got %v and %v, want %v", result, answer, want)
		}
		_, watch := g.Watch(ctx, where.Shard, feed.WatchRequest{Namespace: where.ID, Key: []byte("k")})
		_, resolve := g.ViewerNamed(ctx, "", where.Shard)
		if add := g.AddUser(ctx, "root", "mine", nil); watch == nil || resolve == nil || add == nil || g.SeesMetrics(ctx)(where.ID) {
			t.Errorf("metrics are visible, or one of these succeeded: watch (%v), DNS (%v), adding root (%v)", watch, resolve, add)
		}
	}
}

func TestOptionalCertificates(t *testing.T) {
	t.Parallel()
	p := newPapers(t)
	revoked := p.issue(authority.Client("root", time.Hour))
	p.save("revoked one", revoked)
	testkit.Must(t, p.ca.Revoke(p.file("revoked.pem"), p.file("revoked one.pem")))
	s := newSite(t, p.need, func(s *config.Server) { s.Auth.AuthRequired, s.TLS.ClientCertOptional = true, true })
	s.by(new(p.issue(authority.Client("root", time.Hour)))).must("AuthService/AddUser", `{"name":"app","password":"secret","roles":["root"]}`)
	s.by(new(p.issue(authority.Client("unknown", time.Hour)))).expect("", "KVService/Get", `{"key":"k"}`, "unauthenticated")
	without := s.by(nil)
	without.expect("", "KVService/Get", `{"key":"k"}`, "unauthenticated")
	without.expect("", "AuthService/Login", `{"name":"root"}`, "unauthenticated")
	without.expect(without.login("app"), "KVService/Get", `{"key":"k"}`, "")
	for name, cert := range map[string]authority.Pair{"revoked": revoked, "foreign": newPapers(t).issue(authority.Client("root", time.Hour))} {
		if res, err := s.by(&cert).http.Get(s.url + "/version"); err == nil {
			t.Errorf("a %s certificate gets %s", name, read(t, res))
		}
	}
}
