package conformance

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/security/oidc/oidctest"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const (
	workerSubject = "system:serviceaccount:default:worker"
	// loginTTL leaves half of its time for a restart of the issuer, or of all nodes.
	loginTTL = 50 * time.Second
)

// federation is a closed cluster that trusts a kube-apiserver.
type federation struct {
	*apiServer
	nodes   *profile.Cluster
	cluster *cluster
	// http has no client certificate.
	http *http.Client
}

func TestKubernetesIdentity(t *testing.T) {
	testtier.Full(t)
	f := newFederation(t)
	f.checkRejections()
	f.checkPermissions()
	f.checkRotation()
	f.checkDiscovery()
	f.checkOutage()
}

func newFederation(t *testing.T) *federation {
	f := &federation{apiServer: newAPIServer(t)}
	f.restart("RS256")
	for _, account := range []string{"node", "worker", "other", "unknown"} {
		testkit.Must(t, run(f.kubectl("create", "serviceaccount", account)))
	}
	f.rotateFiles()
	p := profile.ForTest(t, profile.Config{Flags: []string{
		"--auth-token-ttl", fmt.Sprint(loginTTL.Seconds()), "--log-level", "debug", "--audit-log", f.file("audit.log"), "--auth-issuers",
		fmt.Sprintf("name=k8s,audience=conclave,jwks-url=%[1]s/openid/v1/jwks,ca-file=%[2]s,token-file=%[3]s,name=generic,audience=generic,url=%[1]s,ca-file=%[2]s",
			f.url, f.file("apiserver.crt"), f.file("node")),
	}})
	role, err := p.User(t.Context(), profile.Lock, profile.WriteKeys)
	testkit.Must(t, err)
	for _, user := range []string{"k8s:" + workerSubject, "generic:" + workerSubject, "k8s:system:serviceaccount:default:other"} {
		testkit.Must(t, p.Root.AddUser(t.Context(), user, "", role.Name))
	}
	for _, n := range p.Nodes {
		n.Flags = []string{"--auth-required", "--client-cert-optional"}
		testkit.Must(t, n.Restart())
	}
	anonymous := p.TLS()
	anonymous.GetClientCertificate = nil
	f.nodes, f.http = p, &http.Client{Transport: &http.Transport{TLSClientConfig: anonymous.Clone()}, Timeout: patience}
	t.Cleanup(f.http.CloseIdleConnections)
	f.cluster = &cluster{
		urls: p.Endpoints(profile.ClientPort), options: p.DialOptions(profile.Root()), client: anonymous,
		env: append(p.Env(role), identityEnv(f.file("worker"))...),
	}
	f.cluster.admin = f.cluster.dial(t, "default")
	f.cluster.server, err = p.ProxyTLS()
	testkit.Must(t, err)
	return f
}

// rotateFiles does the work of a kubelet, and returns the worker's new token.
func (f *federation) rotateFiles() string {
	oidctest.Write(f.file("node"), f.token("node", f.url))
	token := f.token("worker", oidctest.Audience)
	oidctest.Write(f.file("worker"), token)
	return token
}

func (f *federation) logIn(token string) error {
	_, err := conclavev1connect.NewAuthServiceClient(f.http, f.cluster.urls[0]).Login(f.t.Context(), &conclavev1.LoginRequest{IdToken: token})
	return err
}

func (f *federation) rejects(token, want string) {
	f.t.Helper()
	if err := f.logIn(token); connect.CodeOf(err) != connect.CodeUnauthenticated || !strings.Contains(err.Error(), want) {
		f.t.Fatalf("got %v, want a rejection with %q", err, want)
	}
}

func (f *federation) checkRejections() {
	t, valid := f.t, f.rotateFiles()
	signer := f.signerOf(valid)
	invalid := signer.Invalid(workerSubject)
	invalid[f.token("worker", f.url)] = "audience"
	invalid[f.token("unknown", oidctest.Audience)] = "subject has no user"
	invalid[signer.Token("root", nil)] = `add "k8s:root"`
	for token, want := range invalid {
		f.rejects(token, want)
	}
	ctx, call := connect.NewClientContext(t.Context())
	call.RequestHeader().Set("Authorization", "Bearer "+valid)
	if _, err := conclavev1connect.NewKVServiceClient(f.http, f.cluster.urls[0]).Put(ctx, &conclavev1.PutRequest{Key: "k"}); connect.CodeOf(err) != connect.CodeUnauthenticated {
		t.Errorf("an ID token as the bearer: %v", err)
	}

	began, before := time.Now(), f.fetches()
	for n := range 1000 {
		signer.KeyID = fmt.Sprint(n)
		f.rejects(signer.Token(workerSubject, nil), "signing key")
	}
	if n := f.fetches() - before; before == 0 || n > 1+int(time.Since(began)/(10*time.Second)) {
		t.Errorf("%d fetches at startup, and %d more in %v", before, n, time.Since(began))
	}
	testkit.Must(t, f.logIn(valid)) // failures do not throttle it

	audit, err := os.ReadFile(f.file("audit.log"))
	testkit.Must(t, err)
	invalid[valid] = "none"
	for token, defect := range invalid {
		if claims := strings.Split(token, ".")[1]; len(claims) > 1 && strings.Contains(string(audit)+f.nodes.Nodes[0].Output(), claims) {
			t.Errorf("a token was logged; its defect: %s", defect)
		}
	}
}

// checkPermissions checks session ownership and promise A2.
func (f *federation) checkPermissions() {
	t, ctx := f.t, f.t.Context()
	dial := func(account string) *conclave.Client {
		file := oidctest.Write(f.file(account), f.token(account, oidctest.Audience))
		c := cluster{urls: f.cluster.urls, options: []conclave.Option{conclave.WithTLS(f.cluster.client), conclave.WithIDTokenFile(file)}}
		return c.dial(t, "default")
	}
	worker, other := dial("worker"), dial("other")
	session, err := worker.NewSession(ctx)
	testkit.Must(t, err)
	_, err = session.Mutex("m").Lock(ctx)
	testkit.Must(t, err)
	fails := func(want conclave.Reason) {
		t.Helper()
		_, err := other.RevokeLease(ctx, session.ID(), "")
		if e, ok := errors.AsType[*conclave.Error](err); !ok || e.Reason != want {
			t.Errorf("revoking the session of another identity: got %v, want %s", err, want)
		}
	}
	fails("NOT_OWNER")
	who, err := other.Auth(ctx)
	testkit.Must(t, err)
	testkit.Must(t, f.nodes.Root.RevokeRole(ctx, who.User, who.Roles[0]))
	fails("PERMISSION_DENIED")
	testkit.Must(t, f.nodes.Root.DeleteUser(ctx, who.User))
	fails("UNAUTHENTICATED")
	testkit.Must(t, errors.Join(session.Close(ctx), worker.Close(), other.Close()))
}

// holder is a driver with a lock.
type holder struct {
	*operation
	mu sync.Mutex
	// logins has the ID tokens of the successful logins. firstEnds is when the first one expires.
	logins             []string
	firstEnds, renewed time.Time
}

func (h *holder) record(c *proxy.Call) {
	res := c.Fetch()
	h.mu.Lock()
	switch m := res.Message.(type) {
	case *conclavev1.LoginResponse:
		if h.logins = append(h.logins, idTokenOf(c)); len(h.logins) == 1 {
			h.firstEnds = m.GetExpires().AsTime()
		}
	case *conclavev1.RenewLeaseResponse:
		h.renewed = c.Arrived
	}
	h.mu.Unlock()
	c.Reply(res)
}

func (f *federation) play(r *rig, steps func(*rig)) {
	f.t.Helper()
	if failure := r.play(steps); failure != "" {
		f.t.Fatalf("%s: %s\n%s", r.client.name, failure, r.report())
	}
}

// holders returns one for each client.
func (f *federation) holders() (all []*holder) {
	var rigs []*rig
	for _, c := range append(clients, wrapper) { // first, so that the logins are close together
		rigs = append(rigs, newRig(f.t, f.cluster, newNamespace(f.t, f.cluster), c, c.driver(f.t)))
	}
	for _, r := range rigs {
		h := &holder{}
		r.Handle("Login", h.record)
		r.Handle("RenewLease", h.record)
		f.play(r, func(r *rig) { h.operation = r.lock(20 * time.Second) })
		all = append(all, h)
	}
	return all
}

// holdUntil requires that all holders keep their locks until each has met a condition.
func (f *federation) holdUntil(all []*holder, what string, done func(*holder) bool) {
	f.t.Helper()
	for _, h := range all {
		testkit.Until(f.t, 2*time.Minute, h.client.name+": "+what, func() bool {
			f.play(h.rig, func(r *rig) { r.require(h.held(), "the lock was lost before %s", what) })
			h.mu.Lock()
			defer h.mu.Unlock()
			return done(h)
		})
	}
}

func (f *federation) checkRotation() {
	all := f.holders()
	old := f.rotateFiles()
	f.holdUntil(all, "a login with the rotated file", func(h *holder) bool { return slices.Contains(h.logins, old) })
	f.restart("ES256", "RS256")
	current := f.rotateFiles()
	f.holdUntil(all, "a login with the new key", func(h *holder) bool { return slices.Contains(h.logins, current) })
	testkit.Must(f.t, f.logIn(old))

	f.restart("ES256")
	unknown := f.signerOf(current)
	unknown.KeyID = "causes a refresh"
	testkit.Until(f.t, 2*time.Minute, "the removed key to fail", func() bool {
		return f.logIn(unknown.Token(workerSubject, nil)) != nil && f.logIn(old) != nil
	})
	f.rejects(old, "signing key")
	removed := time.Now()
	f.holdUntil(all, "a renewal without the old key", func(h *holder) bool { return h.renewed.After(removed) })
	for _, h := range all {
		f.play(h.rig, func(r *rig) { r.do("release", fields{"of": h.operation}) })
	}
}

// checkDiscovery uses Kubernetes as a generic issuer, which works once its documents are public.
func (f *federation) checkDiscovery() {
	token := f.token("worker", "generic")
	if err := f.logIn(token); connect.CodeOf(err) != connect.CodeUnavailable {
		f.t.Errorf("while discovery is forbidden: %v", err)
	}
	testkit.Must(f.t, run(f.kubectl("create", "clusterrolebinding", "public", "--clusterrole=system:service-account-issuer-discovery", "--group=system:unauthenticated")))
	testkit.Until(f.t, 2*time.Minute, "a login through discovery", func() bool { return f.logIn(token) == nil })
}

func (f *federation) checkOutage() {
	valid, all := f.rotateFiles(), f.holders()
	f.holdUntil(all, "the first background login", func(h *holder) bool { return len(h.logins) > 1 && time.Until(h.firstEnds) < loginTTL/2 })
	f.Kill()
	oidctest.Write(f.file("worker"), f.signerOf(valid).Expired(workerSubject))
	for _, n := range f.nodes.Nodes {
		testkit.Must(f.t, n.Restart())
	}
	restarted := time.Now()
	if err := f.logIn(valid); connect.CodeOf(err) != connect.CodeUnavailable {
		f.t.Errorf("a login at a node without keys: %v", err)
	}
	f.holdUntil(all, "a renewal after the first login has expired", func(h *holder) bool {
		return h.renewed.After(h.firstEnds) && h.renewed.After(restarted)
	})
}
