package rights

import (
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// mixed is three nodes that run this program or that of the last release.
type mixed struct {
	*testing.T
	old, dir string
	urls     []string // two a node: for clients and for peers
	nodes    [3]*launch.Process
	sites    [3]*site
}

func newMixed(t *testing.T) *mixed {
	t.Helper()
	m := &mixed{T: t, old: launch.Release(t, "8621430"), dir: t.TempDir(), urls: launch.URLs(6)}
	for i := range m.sites {
		m.sites[i] = &site{t: t, url: m.urls[2*i], http: &http.Client{}, pipes: map[string]*pipe{}}
		t.Cleanup(m.sites[i].http.CloseIdleConnections)
		m.sites[i].dialEtcd(m.urls[2*i])
	}
	return m
}

// run starts a program on a node's directory, in place of the one that runs there.
func (m *mixed) run(node int, program string) *launch.Process {
	m.Helper()
	m.stop(node)
	name := func(i int) string { return fmt.Sprint("n", i+1) }
	p, err := launch.Start(exec.Command(program, "server", "--name", name(node), "--data-dir", filepath.Join(m.dir, name(node)),
		"--listen-client-urls", m.urls[2*node], "--listen-peer-urls", m.urls[2*node+1], "--log-format", "json",
		"--initial-cluster", fmt.Sprintf("n1=%s,n2=%s,n3=%s", m.urls[1], m.urls[3], m.urls[5])))
	if err != nil {
		m.Fatal(err)
	}
	m.Cleanup(p.Kill)
	m.nodes[node] = p
	return p
}

func (m *mixed) stop(node int) {
	m.Helper()
	if m.nodes[node] != nil {
		if _, err := m.nodes[node].End(syscall.SIGTERM); err != nil {
			m.Fatal(err)
		}
	}
}

func (m *mixed) ready(node int) {
	m.Helper()
	if err := m.nodes[node].WaitReady(); err != nil {
		m.Fatal(err)
	}
}

// While a node runs the last release, there are no users: every API refuses what would make
// or enable them, and says which node to upgrade. Once users are enabled, the old program does
// not go on with what a node has, and shows nothing that was written since.
//
// Promise A1
func TestMixedWithTheLastRelease(t *testing.T) {
	if testing.Short() {
		t.Skip("building a release takes a minute")
	}
	t.Parallel()
	m := newMixed(t)
	now := launch.Conclave.Path(t)
	for i := range m.nodes {
		m.run(i, m.old)
	}
	for i := range m.nodes {
		m.ready(i)
	}
	for i := range 2 {
		m.run(i, now)
		m.ready(i)
	}
	m.withoutUsers()

	m.run(2, now)
	m.ready(2)
	first, last := m.sites[0], m.sites[2]
	first.must("AuthService/AddUser", `{"name":"root","password":"secret"}`)
	m.stop(2) // so nothing there says yet that users are enabled
	first.must("AuthService/EnableAuth", `{}`)
	first.root = first.login("root")
	first.must("KVService/Put", `{"key":"k","value":{"text":"secret"}}`)
	m.turnedAway("must be upgraded", "start the program that the others run")

	m.run(2, now)
	m.ready(2)
	last.expect(first.root, "KVService/Get", `{"key":"k"}`, "secret")
	last.expect("", "KVService/Get", `{"key":"k","serializable":true}`, "unauthenticated")
	m.turnedAway("the directory has format 2")
}

// withoutUsers makes the calls that change users and roles, while the last node is old.
func (m *mixed) withoutUsers() {
	m.Helper()
	refused := 0
	for _, r := range slices.Concat(native, etcds) {
		if !strings.Contains(r.call, "Auth") || r.needs != "admin cluster" || r.shows != "" {
			continue
		}
		body := strings.NewReplacer("$user", "somebody", "$new", "somebody").Replace(r.body)
		for i, s := range m.sites {
			doors := []func(*site, string, string, string) answer{(*site).connect}
			if strings.HasPrefix(r.call, "etcd") {
				doors = append(doors, (*site).grpc)
			}
			for _, call := range doors {
				got := call(s, "", r.call, body)
				refused++
				switch {
				case i == 2 && got.code == "" && !r.disables:
					m.Errorf("the old node carries %s out: %s", r.call, got.body)
				case i < 2 && (got.code != "failed_precondition" || !strings.Contains(got.body, "n3") || !strings.Contains(got.body, "finish upgrading the nodes")):
					m.Errorf("%s on a new node: %s %s", r.call, got.code, got.body)
				}
			}
		}
	}
	if refused < 100 {
		m.Errorf("only %d calls were made", refused)
	}
	for _, s := range m.sites[:2] {
		s.expect("", "AuthService/Login", `{"name":"root","password":"secret"}`, "failed_precondition")
		s.expect("no token", "KVService/Put", `{"key":"k"}`, "") // as before there were users
	}
}

// turnedAway starts the old program on what the last node has. It must end with one of the
// sentences, and may show nothing from after users were enabled.
func (m *mixed) turnedAway(sentences ...string) {
	m.Helper()
	p := m.run(2, m.old)
	for began := time.Now(); p.Runs() && time.Since(began) < patience; {
		res, err := m.sites[2].http.Post(m.urls[4]+"/conclave.v1.KVService/Get", "application/json", strings.NewReader(`{"key":"k","serializable":true}`))
		if err != nil {
			continue // it does not listen yet, or any more
		}
		if body, _ := io.ReadAll(res.Body); strings.Contains(string(body), "secret") { // also of an answer that was cut off
			m.Fatalf("the old program shows %s", body)
		}
		_ = res.Body.Close()
	}
	code, err := p.Wait()
	said := func(sentence string) bool { return strings.Contains(p.Output(), sentence) }
	if code == 0 || err != nil || !slices.ContainsFunc(sentences, said) {
		m.Errorf("the old program ended with %d, %v, and does not say %q:\n%s", code, err, sentences, p.Tail())
	}
}
