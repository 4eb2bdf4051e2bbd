package rights

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/oidc/oidctest"
	conclave "github.com/conclavehq/conclave/sdk"
)

func trusting(issuer *oidctest.Issuer) func(*config.Server) {
	return func(s *config.Server) { s.Auth.AuthIssuers, s.Auth.BcryptCost = issuer.Setting(), 4 }
}

// federated adds the user test:SUBJECT with a role, and logs it in.
func (s *site) federated(issuer *oidctest.Issuer, subject, role string) (token string) {
	s.must("AuthService/AddUser", s.json(map[string]any{"name": "test:" + subject, "roles": []string{role}}))
	return s.must("AuthService/Login", s.json(map[string]any{"idToken": issuer.Token(subject, nil)})).text("token")
}

// Promises A1 and A2, and session ownership, for the user of an ID token.
func TestIDTokenUser(t *testing.T) {
	t.Parallel()
	const role = "has a prefix"
	issuer := oidctest.Start(t)
	s := newSite(t, trusting(issuer))
	s.populate(role)
	who := &identity{name: "test:app", user: true, grants: users[role], token: s.federated(issuer, "app", role), sessions: map[string]string{}}
	for _, ns := range namespaces {
		who.sessions[ns] = s.session(who, ns)
	}
	s.identities = []*identity{who}
	m := &matrix{site: s}
	m.each(native, []door{{"Connect", []target{{"default", "b/a"}}, (*site).connect, all}})
	m.report(100)

	s.must("AuthService/GrantPermission", `{"role":"test:job","permission":{"thing":"key","rights":["write"]}}`)
	s.checkRevocations("test:job", s.federated(issuer, "job", "test:job"))
	s.expect(s.root, "AuthService/AddUser", `{"name":"test","password":"app"}`, "invalid_argument")
	s.expect("", "AuthService/Login", `{"name":"root","idToken":"`+issuer.Token("app", nil)+`"}`, "invalid_argument")
	s.expect(issuer.Token("app", nil), "KVService/Get", `{"key":"b/a"}`, "unauthenticated")
}

// The SDK shares pipelines and watch streams, which the conformance suite turns off.
func TestIDTokenLoginExpiresOnOpenStreams(t *testing.T) {
	ctx, issuer := slow(t), oidctest.Start(t)
	s := newExpiring(t, trusting(issuer))
	s.must("AuthService/EnableAuth", `{}`)
	s.federated(issuer, "app", "root")
	holder, err := s.app().NewSession(ctx)
	testkit.Must(t, err)

	for _, name := range []string{"renewed", "expired"} {
		hold, err := holder.Mutex(name).Lock(ctx)
		testkit.Must(t, err)
		file := oidctest.Write(filepath.Join(t.TempDir(), "token"), issuer.Token("app", nil))
		c := dialSDK(t, s.url, conclave.WithIDTokenFile(file))
		session, err := c.NewSession(ctx, conclave.WithTTL(patience))
		testkit.Must(t, err)
		ended := make(chan error, 4)
		go func() { _, err := session.Mutex(name).Lock(ctx); ended <- err }()
		go func() { ended <- readUntil(c.Watch(ctx, name, conclave.FromRevision(1)), name) }()
		go func() { ended <- readUntil(c.Election(name).Observe(ctx), "final") }()
		s.awaitExpiry(ctx)
		if name == "expired" {
			oidctest.Write(file, issuer.Expired("app"))
			s.awaitExpiry(ctx) // a login may have been in progress
		}
		s.awaitExpiry(ctx)
		s.must("KVService/Put", `{"key":"`+name+`"}`)
		_, err = holder.Election(name).Campaign(ctx, "final")
		testkit.Must(t, errors.Join(err, hold.Unlock(ctx)))
		_, err = c.GetMutex(ctx, name)
		ended <- err
		for range cap(ended) {
			if err := <-ended; name == "renewed" && err != nil || name == "expired" && !strings.Contains(fmt.Sprint(err), "the ID token expired") {
				t.Errorf("with a login that is %s: %v", name, err)
			}
		}
	}
}
