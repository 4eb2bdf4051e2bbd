package rights

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/authority"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// basicRoot authenticates a request as root without a token.
const basicRoot = "Basic cm9vdDpzZWNyZXQ="

// newExpiring starts a node whose tokens last two seconds and whose addresses survive a restart.
// It has a user "app" with every permission, and authentication is not enabled yet.
func newExpiring(t *testing.T, change ...func(*config.Server)) *site {
	t.Helper()
	peers := listen(t, launch.Addresses(1)[0])
	s := prepareSite(t, peers, append(change, func(s *config.Server) {
		s.ListenClientURLs, s.Auth.AuthTokenTTL, s.Auth.BcryptCost = launch.URLs(1)[0], 2, 4
	})...)
	s.start(peers)
	s.must("AuthService/AddUser", `{"name":"root","password":"secret"}`)
	s.must("AuthService/AddUser", `{"name":"app","password":"secret","roles":["root"]}`)
	s.root = basicRoot
	return s
}

func (s *site) app(opts ...conclave.Option) *conclave.Client {
	return dialSDK(s.t, s.url, append(opts, conclave.WithUser("app", "secret"))...)
}

// awaitExpiry waits until all tokens issued so far have expired.
func (s *site) awaitExpiry(ctx context.Context) {
	s.t.Helper()
	for token := s.login("root"); s.connect(token, "conclave.v1.KVService/Get", `{"key":"k"}`).code != "unauthenticated"; {
		if !pause.For(ctx, 100*time.Millisecond) {
			s.t.Fatal("the token does not expire")
		}
	}
}

func (s *site) logins() int { return strings.Count(s.audit(), "log in as app") }

// readUntil reads a stream until an item contains a text.
func readUntil[T any](stream iter.Seq2[T, error], text string) error {
	for item, err := range stream {
		if err != nil || strings.Contains(fmt.Sprintf("%[1]s %#[1]v", any(item)), text) {
			return err
		}
	}
	return errors.New("the stream ended")
}

// Each activity has its own client, so that none profits from the login of another.
func TestSessionsWaitsAndStreamsOutliveTokens(t *testing.T) {
	ctx := slow(t)
	s := newExpiring(t)
	newSession := func() *conclave.Session {
		session, err := s.app().NewSession(ctx, conclave.WithTTL(9*time.Second))
		testkit.Must(t, err)
		return session
	}
	early := newSession()
	s.must("AuthService/EnableAuth", `{}`)
	idle, holder, waiter := newSession(), newSession(), newSession()
	hold, err := holder.Mutex("m").Lock(ctx)
	testkit.Must(t, err)
	activities := []func(*conclave.Client) error{
		func(*conclave.Client) error { _, err := waiter.Mutex("m").Lock(ctx); return err },
		func(c *conclave.Client) error {
			return readUntil(c.Watch(ctx, "final", conclave.FromRevision(1)), "final")
		},
		func(c *conclave.Client) error { return readUntil(c.Election("e").Observe(ctx), "final") },
		func(c *conclave.Client) error { return readUntil(c.WatchInstances(ctx, "web"), "final") },
	}
	done := make(chan error, len(activities))
	for _, activity := range activities {
		c := s.app()
		go func() { done <- activity(c) }()
	}
	for range 3 {
		s.awaitExpiry(ctx)
		testkit.Must(t, s.node.Stop(ctx))
		s.start(listen(t, address(s.settings.InitialAdvertisePeerURLs)))
		s.awaitExpiry(ctx)
		s.must("AuthService/RevokeTokens", `{"name":"app"}`)
	}
	testkit.Must(t, errors.Join(context.Cause(early.Context()), context.Cause(idle.Context()), context.Cause(hold.Context())))
	testkit.Must(t, hold.Unlock(ctx))
	s.must("KVService/Put", `{"key":"final"}`)
	_, err = holder.Election("e").Campaign(ctx, "final")
	testkit.Must(t, err)
	_, err = holder.Register(ctx, conclave.Instance{Service: "web", ID: "final", Address: "127.0.0.1:1"})
	testkit.Must(t, err)
	for range activities {
		testkit.Must(t, <-done)
	}
}

func TestEveryKindOfRequestLogsIn(t *testing.T) {
	ctx := slow(t)
	s := newExpiring(t)
	var backup bytes.Buffer
	testkit.Must(t, s.app().BackupNamespace(ctx, &backup, 0, nil))
	s.must("AuthService/EnableAuth", `{}`)
	for name, request := range map[string]func(*conclave.Client) error{
		"status": func(c *conclave.Client) error { _, err := c.Status(ctx, s.url); return err },
		"backup": func(c *conclave.Client) error { return c.Backup(ctx, new(bytes.Buffer), nil) },
		"restore": func(c *conclave.Client) error {
			_, err := c.RestoreNamespace(ctx, bytes.NewReader(backup.Bytes()), 1)
			return err
		},
		"auth": func(c *conclave.Client) error {
			if info, err := c.Auth(ctx); info.User != "app" {
				return errors.Join(err, fmt.Errorf("the user is %q", info.User))
			}
			return nil
		},
	} {
		c := s.app()
		for _, state := range []string{"without a token", "with a revoked token"} {
			if err := request(c); err != nil {
				t.Errorf("%s %s: %v", name, state, err)
			}
			s.must("AuthService/RevokeTokens", `{"name":"app"}`)
		}
	}
}

// AddRole is not idempotent, so it would fail if a login closed a stream under it.
func TestConcurrentCallsShareOneLogin(t *testing.T) {
	ctx := slow(t)
	s := newGuarded(t)
	s.must("AuthService/AddUser", `{"name":"app","password":"secret","roles":["root"]}`)
	c := s.app()
	for round := 1; round <= 3; round++ {
		var calls sync.WaitGroup
		for i := range 30 {
			calls.Go(func() {
				if err := c.AddRole(ctx, fmt.Sprintf("r%d-%d", round, i)); err != nil {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		if s.logins() != round {
			t.Fatalf("%d logins after %d rounds", s.logins(), round)
		}
		s.must("AuthService/RevokeTokens", `{"name":"app"}`)
	}
}

// slowLogins delays every login.
type slowLogins struct {
	http.RoundTripper
	delay time.Duration
}

func (s slowLogins) RoundTrip(req *http.Request) (*http.Response, error) {
	if strings.HasSuffix(req.URL.Path, "/Login") {
		pause.For(req.Context(), s.delay)
	}
	return s.RoundTripper.RoundTrip(req)
}

func TestSessionSurvivesSlowLogins(t *testing.T) {
	const ttl = 5 * time.Second
	ctx := slow(t)
	s := newExpiring(t)
	s.must("AuthService/EnableAuth", `{}`)
	c := s.app(conclave.WithoutPipeline(), conclave.WithHTTPClient(&http.Client{Transport: slowLogins{s.http.Transport, ttl / 4}}))
	session, err := c.NewSession(ctx, conclave.WithTTL(ttl))
	testkit.Must(t, err)
	for s.logins() < 3 {
		if !pause.Unless(ctx, session.Context().Done(), 100*time.Millisecond) {
			t.Fatalf("after %d logins: %v", s.logins(), context.Cause(session.Context()))
		}
	}
}

func TestWrongPasswordFailsWithoutSpinning(t *testing.T) {
	ctx := slow(t)
	s := newExpiring(t)
	s.must("AuthService/EnableAuth", `{}`)
	c := s.app()
	s.must("KVService/Put", `{"key":"k"}`)
	next, stop := iter.Pull2(c.Watch(ctx, "k", conclave.FromRevision(1)))
	defer stop()
	_, err, _ := next()
	testkit.Must(t, err)
	s.must("AuthService/ChangePassword", `{"name":"app","password":"another"}`)
	s.must("KVService/Put", `{"key":"k"}`)
	if _, err, _ := next(); !errors.Is(err, conclave.ErrUnauthenticated) || !strings.Contains(err.Error(), "password") {
		t.Errorf("the stream ended with %v", err)
	}
	for began := time.Now(); time.Since(began) < time.Second; {
		if _, err := c.Put(ctx, "k", "v"); !errors.Is(err, conclave.ErrUnauthenticated) {
			t.Fatal(err)
		}
	}
	if s.logins() > 20 {
		t.Errorf("%d logins in one second", s.logins())
	}
}

// Until it logs in, such a client counts as the user in its certificate.
func TestClientWithCertificateLogsInAfterAuthIsEnabled(t *testing.T) {
	ctx, p := slow(t), newPapers(t)
	s := newSite(t, p.need, func(s *config.Server) { s.TLS.ClientCRLFile = "" }).by(new(p.issue(authority.Client("host", time.Hour))))
	c := dialSDK(t, s.url, conclave.WithTLS(s.tls), conclave.WithUser("root", "secret"))
	_, err := c.Put(ctx, "k", "v")
	testkit.Must(t, errors.Join(err, c.AddUser(ctx, "host", ""), c.AddUser(ctx, "root", "secret")))
	testkit.Must(t, firstError(c.Watch(ctx, "k", conclave.FromRevision(1))))
	testkit.Must(t, c.EnableAuth(ctx))
	testkit.Must(t, firstError(c.Watch(ctx, "k", conclave.FromRevision(1))))
	_, err = c.Put(ctx, "k", "v")
	testkit.Must(t, err)
}
