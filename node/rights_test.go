package node_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/node"
)

// guarded is a node with an audit log, called as curl does.
type guarded struct {
	t   *testing.T
	url string
	dir string
}

func startGuarded(t *testing.T, change ...func(*config.Server)) *guarded {
	t.Helper()
	settings := config.Default()
	settings.DataDir = t.TempDir()
	settings.ListenEtcdURLs = ""
	settings.ListenPeerURLs = "http://127.0.0.1:0"
	settings.ListenMetricsURLs = "http://127.0.0.1:0"
	settings.AuditLog = filepath.Join(settings.DataDir, "audit.json")
	for _, f := range change {
		f(&settings)
	}
	if err := settings.Validate(); err != nil {
		t.Fatal(err)
	}
	clients, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	peers, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	settings.InitialAdvertisePeerURLs = "http://" + peers.Addr().String()
	settings.InitialCluster = settings.Name + "=" + settings.InitialAdvertisePeerURLs
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	n, err := node.Start(ctx, node.Options{Settings: settings, ClientListeners: []net.Listener{clients}, PeerListener: peers, Log: zerolog.Nop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Stop(context.Background()) })
	select {
	case <-n.Ready():
	case <-ctx.Done():
		t.Fatal("the node is not ready")
	}
	return &guarded{t: t, url: n.URLs()[0], dir: settings.DataDir}
}

// call makes a call of the API and returns its answer, or the error's code and message.
func (g *guarded) call(token, method, body string) string {
	g.t.Helper()
	req, err := http.NewRequestWithContext(g.t.Context(), http.MethodPost, g.url+"/conclave.v1."+method, strings.NewReader(body))
	if err != nil {
		g.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	if user, basic := strings.CutPrefix(token, "basic:"); basic {
		name, password, _ := strings.Cut(user, ":")
		req.SetBasicAuth(name, password)
	} else if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		g.t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	answer, err := io.ReadAll(res.Body)
	if err != nil {
		g.t.Fatal(err)
	}
	var failure struct{ Code, Message string }
	if res.StatusCode != http.StatusOK {
		if err := json.Unmarshal(answer, &failure); err != nil {
			g.t.Fatal(err)
		}
		return failure.Code + ": " + failure.Message
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, answer); err != nil {
		g.t.Fatal(err)
	}
	return compact.String()
}

func (g *guarded) expect(token, method, body, want string) {
	g.t.Helper()
	if got := g.call(token, method, body); !strings.Contains(got, want) {
		g.t.Errorf("%s %s: got %s, want %s", method, body, got, want)
	}
}

func (g *guarded) login(name, password string) string {
	g.t.Helper()
	var answer struct{ Token string }
	if err := json.Unmarshal([]byte(g.call("", "AuthService/Login", `{"name":"`+name+`","password":"`+password+`"}`)), &answer); err != nil || answer.Token == "" {
		g.t.Fatalf("%s cannot log in: %v", name, err)
	}
	return answer.Token
}

// Promises A1, A2 and A3: what is not granted is refused, what is taken away is gone for the
// next call, and the audit log knows of both.
func TestRights(t *testing.T) {
	testtier.Slow(t)
	g := startGuarded(t)
	g.expect("", "KVService/Put", `{"key":"open","value":{"text":"1"}}`, "revision")
	g.expect("", "AuthService/EnableAuth", `{}`, "but does not exist")
	g.expect("", "AuthService/AddUser", `{"name":"root","password":"secret-of-root"}`, "{}")
	g.expect("", "AuthService/EnableAuth", `{}`, "{}")

	g.expect("", "KVService/Get", `{"key":"open"}`, "unauthenticated: ")
	g.expect("wrong", "KVService/Get", `{"key":"open"}`, "unauthenticated: ")
	g.expect("", "AuthService/Login", `{"name":"root","password":"wrong"}`, "unauthenticated: wrong user name or password")
	g.expect("", "AuthService/Login", `{"name":"nobody","password":"wrong"}`, "unauthenticated: wrong user name or password")
	root := g.login("root", "secret-of-root")
	g.expect(root, "KVService/Get", `{"key":"open"}`, `"text":"1"`)

	g.expect(root, "AuthService/GrantPermission", `{"role":"billing","permission":{"thing":"key","prefix":"billing/","rights":["read","write"]}}`, "{}")
	g.expect(root, "AuthService/AddUser", `{"name":"worker","password":"secret-of-worker","roles":["billing"]}`, "{}")
	worker := g.login("worker", "secret-of-worker")
	g.expect(worker, "KVService/Put", `{"key":"billing/a","value":{"text":"a value"}}`, "revision")
	g.expect(worker, "KVService/Get", `{"key":"billing/a"}`, "a value")
	g.expect(worker, "KVService/Get", `{"key":"open"}`, `permission_denied: user "worker" may not read key "open"`)
	g.expect(worker, "KVService/Txn", `{"success":[{"put":{"key":"billing/b"}}],"failure":[{"range":{"span":{"key":"open"}}}]}`, "permission_denied: ")
	g.expect(worker, "MutexService/ListMutexes", `{}`, "revision")
	g.expect(worker, "AuthService/ListUsers", `{}`, "permission_denied: ")
	g.expect(worker, "NamespaceService/CreateNamespace", `{"name":"mine"}`, "permission_denied: ")
	g.expect(worker, "AuthService/GetAuth", `{}`, `"user":"worker"`)
	g.expect("basic:worker:secret-of-worker", "AuthService/GetAuth", `{}`, `"user":"worker"`)
	g.expect("basic:worker:secret-of-worker", "KVService/Get", `{"key":"billing/a"}`, "a value")
	g.expect("basic:worker:wrong", "KVService/Get", `{"key":"billing/a"}`, "unauthenticated: ")
	g.expect(root, "MutexService/BreakMutex", `{"name":"m","reason":"it hangs"}`, "is not held")

	g.expect(root, "AuthService/RevokeRole", `{"user":"worker","role":"billing"}`, "{}")
	g.expect(worker, "KVService/Put", `{"key":"billing/a","value":{"text":"2"}}`, "permission_denied: ")
	g.expect(root, "AuthService/ChangePassword", `{"name":"worker","password":"another"}`, "{}")
	g.expect(worker, "KVService/Get", `{"key":"billing/a"}`, "unauthenticated: ")
	g.expect(root, "AuthService/DeleteUser", `{"name":"root"}`, "failed_precondition: ")
	g.expect(root, "AuthService/DisableAuth", `{}`, "{}")
	g.expect("", "KVService/Get", `{"key":"billing/a"}`, "a value")

	audit, err := os.ReadFile(filepath.Join(g.dir, "audit.json"))
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{`"user":"root","what":"grant a permission to role billing: read,write key billing/*"`, "revoke role billing from worker", "it hangs", `user \"worker\" may not read key`} {
		if !strings.Contains(string(audit), line) {
			t.Errorf("the audit log does not have %s:\n%s", line, audit)
		}
	}
	for _, secret := range []string{"secret-of", "a value", root, worker} {
		if strings.Contains(string(audit), secret) {
			t.Errorf("the audit log has %q", secret)
		}
	}
}

// Guessing is bounded by address, so the JSON gateway has to say where a login came from, and
// nobody else may.
func TestLoginsThroughGateway(t *testing.T) {
	g := startGuarded(t)
	g.expect("", "AuthService/AddUser", `{"name":"root","password":"r"}`, "{}")
	g.expect("", "AuthService/EnableAuth", `{}`, "{}")
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, g.url+"/v3/auth/authenticate", strings.NewReader(`{"name":"root","password":"wrong"}`))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Grpc-Metadata-Conclave-From", "192.0.2.1:1")
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = res.Body.Close()
	audit, err := os.ReadFile(filepath.Join(g.dir, "audit.json"))
	_, login, _ := strings.Cut(string(audit), "wrong user name")
	if err != nil || !strings.Contains(login, `"from":"127.0.0.1:`) {
		t.Errorf("the audit log has %s (%v)", audit, err)
	}
}

// A JWT is a user's on every API for clients, and ends when the user's password changes.
func TestJWT(t *testing.T) {
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("a long secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	g := startGuarded(t, func(s *config.Server) { s.Auth.AuthToken = "jwt,sign-method=HS256,priv-key=" + secret })
	g.expect("", "AuthService/AddUser", `{"name":"root","password":"r"}`, "{}")
	g.expect("", "AuthService/EnableAuth", `{}`, "{}")
	token := g.login("root", "r")
	if strings.Count(token, ".") != 2 {
		t.Errorf("a login returned %q", token)
	}
	g.expect(token, "KVService/Put", `{"key":"k","value":{"text":"v"}}`, "revision")
	for _, test := range []struct{ method, path, body string }{
		{http.MethodPost, "/v3/kv/range", `{"key":"aw=="}`},
		{http.MethodGet, "/v2/keys/", ""},
	} {
		for header, want := range map[string]bool{"": false, token: true, "Bearer " + token: true} {
			req, err := http.NewRequestWithContext(t.Context(), test.method, g.url+test.path, strings.NewReader(test.body))
			if err != nil {
				t.Fatal(err)
			}
			req.Header.Set("Authorization", header)
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				t.Fatal(err)
			}
			_ = res.Body.Close()
			if ok := res.StatusCode == http.StatusOK; ok != want {
				t.Errorf("%s with %q: %s", test.path, header, res.Status)
			}
		}
	}
	g.expect(token, "AuthService/ChangePassword", `{"name":"root","password":"s"}`, "{}")
	g.expect(token, "KVService/Get", `{"key":"k"}`, "unauthenticated: ")
}
