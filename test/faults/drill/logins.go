package drill

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"

	"github.com/conclavehq/conclave/internal/security/oidc/oidctest"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/rig/link"
)

// Logins has the drills of authentication.
var Logins = []Drill{
	{Name: "tokens", Proves: []string{"A2", "A3"}, nodes: 3, production: true, run: revokeTokens},
	{Name: "id-tokens", Proves: []string{"A1", "A2", "A3"}, nodes: 3, production: true, run: idTokens},
	{Name: "tenants", Proves: []string{"A1", "A2", "A3"}, nodes: 3, production: true, run: tenants},
}

const (
	password    = "a-secret-password"
	secretValue = "a-secret-value"
)

// launchAudited is launch with audit logs and debug logs, and with tokens that outlast the drill.
func (s *site) launchAudited(flags ...string) {
	for _, n := range s.Nodes() {
		n.SetFlag("--audit-log", n.LogPath()+".audit")
	}
	s.launch(append([]string{"--auth-token-ttl", "3600", "--log-level", "debug"}, flags...)...)
}

// logs returns all nodes' logs with a suffix.
func (s *site) logs(suffix string) (text string) {
	for _, n := range s.Nodes() {
		text += string(must(os.ReadFile(n.LogPath() + suffix)))
	}
	return text
}

func (s *site) requireNotLogged(tokens ...string) {
	text := s.logs("") + s.logs(".audit")
	for _, secret := range append(tokens, password, secretValue) {
		// The last characters of base64 depend on what follows the secret.
		encoded := base64.StdEncoding.EncodeToString([]byte(secret[:len(secret)/3*3]))
		for _, form := range []string{secret, hex.EncodeToString([]byte(secret)), encoded} {
			s.Require("A3", !strings.Contains(text, form), "a log contains %q as %q", secret, form)
		}
	}
}

// addUser adds a user who may read and write the resources that begin with /app.
func (s *site) addUser(name, password string) {
	for _, kind := range []string{"key", "mutex", "election", "barrier", "queue"} {
		s.OK(s.root.GrantPermission(s.ctx, "app", conclave.Permission{Namespace: "default", Thing: kind, Prefix: "/app", Rights: []string{"read", "write"}}))
	}
	s.OK(s.root.AddUser(s.ctx, name, password, "app"))
}

// as returns a client whose certificate names no user.
func (s *site) as(login ...conclave.Option) *conclave.Client {
	return s.dial(append(login, conclave.WithTLS(s.profile.TLS()))...)
}

// bearer sends a token that the SDK cannot replace.
type bearer struct {
	*http.Transport
	token string
}

// RoundTrip implements http.RoundTripper.
func (b bearer) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	req.Header.Set("Authorization", "Bearer "+b.token)
	return b.Transport.RoundTrip(req)
}

// putWith writes with a token at a node.
func (s *site) putWith(token string, n *rig.Node) error {
	transport := &http.Transport{TLSClientConfig: s.profile.TLS(), ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	c := s.at(n, conclave.WithHTTPClient(&http.Client{Transport: bearer{transport, token}}), conclave.WithoutPipeline())
	return errOf(c.Put(s.ctx, "/app/k", secretValue))
}

func (s *site) writePEM(name, kind string, der []byte) string {
	path := filepath.Join(s.dir, name)
	s.OK(os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600))
	return path
}

// revokeTokens ends simple tokens or JWTs in each documented way.
func revokeTokens(s *site) {
	key := oidctest.NewKey()
	setting := "jwt,sign-method=ES256,ttl=1h,pub-key=" + s.writePEM("jwt.pub", "PUBLIC KEY", must(x509.MarshalPKIXPublicKey(key.Public())))
	if s.rand.IntN(2) == 0 { // otherwise logins return simple tokens
		setting += ",priv-key=" + s.writePEM("jwt.key", "PRIVATE KEY", must(x509.MarshalPKCS8PrivateKey(key)))
	}
	s.launchAudited("--auth-token", setting)
	ctx, etcd := s.ctx, s.etcd("root", s.Nodes()[0])
	s.addUser("ada", password)
	sign := func(key any, lifetime time.Duration) string {
		claims := jwt.MapClaims{"username": "ada", "revision": must(etcd.AuthStatus(ctx)).AuthRevision, "exp": time.Now().Add(lifetime).Unix()}
		return must(jwt.NewWithClaims(jwt.SigningMethodES256, claims).SignedString(key))
	}
	s.Rejected(manual, "an expired JWT", s.putWith(sign(key, -time.Hour), s.Nodes()[1]), conclave.ErrUnauthenticated)
	s.Rejected(manual, "a JWT of another key", s.putWith(sign(oidctest.NewKey(), time.Hour), s.Nodes()[1]), conclave.ErrUnauthenticated)
	s.Rejected(manual, "a wrong password", errOf(s.as(conclave.WithUser("ada", password+"!")).Put(ctx, "/app/k", "")), conclave.ErrUnauthenticated)
	s.Rejected(manual, "an unknown user", errOf(s.as(conclave.WithUser("bob", password)).Put(ctx, "/app/k", "")), conclave.ErrUnauthenticated)
	var all []string
	for _, revoke := range []func() error{
		func() error { return s.root.RevokeTokens(ctx, "ada") },
		func() error { return s.root.ChangePassword(ctx, "ada", password) },
		func() error {
			return errors.Join(s.root.DeleteUser(ctx, "ada"), s.root.AddUser(ctx, "ada", password, "app"))
		},
	} {
		tokens := []string{must(etcd.Authenticate(ctx, "ada", password)).Token, sign(key, time.Hour)}
		late := oneOf(s, s.Nodes()[1:]...)
		for _, token := range tokens {
			s.Accepted(manual, "a write with a new token", s.putWith(token, late))
		}
		s.OK(s.Network().Set(link.All, late.Name(), link.Rule{Delay: 100 * time.Millisecond}))
		s.OK(s.Network().Set(link.Clients, late.Name(), link.Rule{}))
		s.OK(revoke())
		for _, token := range tokens {
			s.Rejected("A2", "a revoked token at a node that lags", s.putWith(token, late), conclave.ErrUnauthenticated)
		}
		s.OK(s.Network().Clear())
		s.OK(s.Healthy(ctx))
		all = append(all, tokens...)
	}
	valid := must(etcd.Authenticate(ctx, "ada", password)).Token
	s.crash(s.Nodes()...)
	s.start(s.Nodes()...)
	s.Accepted(manual, "a token after a restart", s.putWith(valid, oneOf(s, s.Nodes()...)))
	s.Rejected("A2", "a revoked token after a restart", s.putWith(oneOf(s, all...), oneOf(s, s.Nodes()...)), conclave.ErrUnauthenticated)
	s.requireNotLogged(all...)
}

// idTokens closes an open cluster with --auth-required, and logs in with ID tokens.
func idTokens(s *site) {
	const loginTTL = 60 * time.Second
	key := oidctest.NewKey()
	keys := must(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: key.Public(), KeyID: "k"}}}))
	var down atomic.Bool
	issuer := httptest.NewUnstartedServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			out.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		_, _ = out.Write(keys) // the node repeats a failed fetch
	}))
	issuer.TLS = must(s.profile.ProxyTLS())
	issuer.TLS.ClientAuth = tls.NoClientCert
	issuer.StartTLS()
	defer issuer.Close()
	ca, _, _ := s.profile.ClientFiles()
	s.launchAudited("--auth-token-ttl", fmt.Sprint(loginTTL.Seconds()),
		"--auth-issuers", fmt.Sprintf("name=ci,audience=%s,url=%s,jwks-url=%[2]s/keys,ca-file=%s", oidctest.Audience, issuer.URL, ca))
	ctx, anonymous := s.ctx, s.as()
	s.addUser("ci:job", "")
	s.OK(s.root.DisableAuth(ctx))
	s.OK(s.Healthy(ctx))
	must(anonymous.Put(ctx, "/app/k", secretValue))
	s.crash(s.Nodes()...)
	for _, n := range s.Nodes() {
		n.SetFlag("--auth-required", "--client-cert-optional")
		s.OK(n.Start(ctx))
	}
	s.Rejected("A1", "an anonymous read during the start", errOf(anonymous.Get(ctx, "/app/k", conclave.Serializable(0))), conclave.ErrUnauthenticated)
	s.ready(s.Nodes()...)
	s.Rejected(manual, "disabling required authentication", s.root.DisableAuth(ctx), conclave.ErrInvalid)

	signer, file := oidctest.Signer{URL: issuer.URL, KeyID: "k", Method: jwt.SigningMethodES256, Key: key}, filepath.Join(s.dir, "token")
	with := func(token string) *conclave.Client {
		s.OK(os.WriteFile(file, []byte(token), 0o600))
		return s.as(conclave.WithIDTokenFile(file))
	}
	invalid := signer.Invalid("job")
	invalid[signer.Token("other", nil)] = "unknown subject"
	for token, defect := range invalid {
		err := errOf(with(token).Get(ctx, "/app/k"))
		s.Require("A1", errors.Is(err, conclave.ErrUnauthenticated) || errors.Is(err, conclave.ErrInvalid), "an invalid ID token (%s) gave: %v", defect, err)
	}
	token := signer.Token("job", nil)
	s.Rejected("A1", "an ID token as a bearer token", s.putWith(token, s.Nodes()[0]), conclave.ErrUnauthenticated)
	job := with(token)
	s.Equal(manual, "the user of an ID token", must(job.Auth(ctx)).User, "ci:job")
	hold := must(must(job.NewSession(ctx, conclave.WithTTL(loginTTL/2))).Mutex("/app/m").Lock(ctx))
	s.sleep(loginTTL/2 - 5*time.Second)
	down.Store(true)
	for _, n := range s.Nodes() { // they forget the issuer's keys
		n.Kill()
	}
	s.start(s.Nodes()...)
	s.sleep(10 * time.Second)
	down.Store(false)
	s.sleep(loginTTL / 2)
	s.Accepted(manual, "a guard after an outage of the issuer and the end of the first login", errOf(job.Txn().If(hold.Guard()).Then(conclave.OpPut("/app/k", "")).Commit(ctx)))
	s.OK(s.root.DeleteUser(ctx, "ci:job"))
	s.Rejected("A2", "a write of a deleted user", errOf(job.Put(ctx, "/app/k", "")), conclave.ErrUnauthenticated)
	s.requireNotLogged(token)
}
