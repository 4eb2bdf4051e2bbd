package rights

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// mixed is three nodes that run this program or that of the last release.
type mixed struct {
	*testing.T
	old   string
	nodes []*profile.Node
	sites [3]*site
}

func newMixed(t *testing.T) *mixed {
	t.Helper()
	m := &mixed{T: t, old: launch.Release(t, "8621430"), nodes: profile.Prepare(t, profile.Config{Open: true}).Nodes}
	for i := range m.sites {
		m.sites[i] = &site{t: t, url: m.nodes[i].ClientURL, http: &http.Client{}, pipes: map[string]*pipe{}}
		t.Cleanup(m.sites[i].http.CloseIdleConnections)
		m.sites[i].dialEtcd(m.nodes[i].ClientURL)
	}
	return m
}

// run starts a program on a node's directory, in place of the one that runs there.
func (m *mixed) run(node int, program string) *launch.Process {
	m.Helper()
	m.stop(node)
	n := m.nodes[node]
	n.Binary = program
	testkit.Must(m, n.Start())
	return n.Process
}

func (m *mixed) stop(node int) {
	m.Helper()
	if m.nodes[node].Runs() {
		if _, err := m.nodes[node].End(syscall.SIGTERM); err != nil {
			m.Fatal(err)
		}
	}
}

// While a node runs the last release, there are no users: every API refuses what would make
// or enable them, and says which node to upgrade. Once users are enabled, the old program does
// not go on with what a node has, and shows nothing that was written since.
//
// Promise A1
func TestMixedWithTheLastRelease(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	m := newMixed(t)
	now := launch.Conclave.Path(t)
	for i := range m.nodes {
		m.run(i, m.old)
	}
	for i := range m.nodes {
		testkit.Must(m, m.nodes[i].WaitReady())
	}
	for i := range 2 {
		m.run(i, now)
		testkit.Must(m, m.nodes[i].WaitReady())
	}
	m.withoutUsers()

	m.run(2, now)
	testkit.Must(m, m.nodes[2].WaitReady())
	first, last := m.sites[0], m.sites[2]
	first.must("AuthService/AddUser", `{"name":"root","password":"secret"}`)
	m.stop(2) // so nothing there says yet that users are enabled
	first.must("AuthService/EnableAuth", `{}`)
	first.root = first.login("root")
	first.must("KVService/Put", `{"key":"k","value":{"text":"secret"}}`)
	m.turnedAway("must be upgraded", "start the program that the others run")

	m.run(2, now)
	testkit.Must(m, m.nodes[2].WaitReady())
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
		res, err := m.sites[2].http.Post(m.nodes[2].ClientURL+"/conclave.v1.KVService/Get", "application/json", strings.NewReader(`{"key":"k","serializable":true}`))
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
