package released

import (
	"encoding/json"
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

	"github.com/conclavehq/conclave/test/launch"
)

// upgrade is a cluster of three that goes from the last release to this program.
type upgrade struct {
	*testing.T
	old, dir string
	urls     []string // two a node: for clients and for peers
	nodes    [3]*launch.Process
}

// run starts a program on a node's directory, in place of the one that runs there.
func (u *upgrade) run(node int, program string) {
	u.Helper()
	if u.nodes[node] != nil {
		if code, err := u.nodes[node].End(syscall.SIGTERM); err != nil || code != 0 {
			u.Fatalf("node %d ended with %d, %v", node, code, err)
		}
	}
	p, err := launch.Start(exec.Command(program, "server", "--name", fmt.Sprint("n", node+1), "--data-dir", filepath.Join(u.dir, fmt.Sprint(node)),
		"--listen-client-urls", u.urls[2*node], "--listen-peer-urls", u.urls[2*node+1], "--log-format", "json",
		"--initial-cluster", fmt.Sprintf("n1=%s,n2=%s,n3=%s", u.urls[1], u.urls[3], u.urls[5])))
	if err != nil {
		u.Fatal(err)
	}
	u.Cleanup(p.Kill)
	u.nodes[node] = p
}

func (u *upgrade) ready(node int) {
	u.Helper()
	if err := u.nodes[node].WaitReady(); err != nil {
		u.Fatal(err)
	}
}

// client returns a command of a program for all nodes.
func (u *upgrade) client(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, append([]string{"--timeout", "30s", "--endpoints", strings.Join([]string{u.urls[0], u.urls[2], u.urls[4]}, ",")}, args...)...)
	cmd.Env = launch.Environment()
	return cmd
}

func (u *upgrade) must(program string, args ...string) string {
	u.Helper()
	out, err := u.client(program, args...).CombinedOutput()
	if err != nil {
		u.Fatalf("%v: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// write puts keys until stop is closed, each until a node has taken it, and returns how many.
func (u *upgrade) write(stop <-chan struct{}) (keys int, err error) {
	client := &http.Client{Timeout: 5 * time.Second}
	defer client.CloseIdleConnections()
	for ; ; keys++ {
		select {
		case <-stop:
			return keys, nil
		default:
		}
		for began, attempt := time.Now(), 0; ; attempt++ {
			body := fmt.Sprintf(`{"key":"load/%06d","value":{"text":"%d"}}`, keys, keys)
			res, err := client.Post(u.urls[2*(attempt%3)]+"/conclave.v1.KVService/Put", "application/json", strings.NewReader(body))
			if err == nil {
				_, _ = io.Copy(io.Discard, res.Body)
				_ = res.Body.Close()
				if res.StatusCode == http.StatusOK {
					break
				}
			}
			if time.Since(began) > 30*time.Second {
				return keys, fmt.Errorf("key %d was not written in 30 s: %w", keys, err)
			}
		}
	}
}

// looks are what must be the same after an upgrade.
var looks = [][]string{
	{"get", "--prefix", "fixed/", "-w", "json"},
	{"get", "--rev", "3", "fixed/a", "-w", "json"},
	{"get", "-n", "billing", "invoice", "-w", "json"},
	{"mutex", "show", "held", "-w", "json"},
	{"queue", "peek", "jobs", "-w", "json"},
	{"queue", "peek", "jobs", "--state", "dead", "-w", "json"},
	{"queue", "peek", "jobs", "--state", "delayed", "-w", "json"},
	{"service", "list", "web", "-w", "json"},
}

// A cluster of the last release with records of every kind is upgraded node by node while it
// is written to. No write is lost, and who holds something goes on holding it.
//
// Promise U1
func TestUpgradeNodeByNode(t *testing.T) {
	if testing.Short() {
		t.Skip("building a release takes a minute")
	}
	t.Parallel()
	u := &upgrade{T: t, old: launch.Release(t, "8621430"), dir: t.TempDir(), urls: launch.URLs(6)}
	now := launch.Conclave.Path(t)
	for i := range u.nodes {
		u.run(i, u.old)
	}
	for i := range u.nodes {
		u.ready(i)
	}

	u.must(u.old, "put", "fixed/a", "first")
	u.must(u.old, "put", "fixed/a", "second")
	lease := u.must(u.old, "lease", "grant", "1h")
	u.must(u.old, "put", "--lease", lease, "fixed/leased", "x")
	u.must(u.old, "namespace", "create", "billing")
	u.must(u.old, "put", "-n", "billing", "invoice", "42")
	u.must(u.old, "queue", "put", "jobs", "ready")
	u.must(u.old, "queue", "put", "jobs", "later", "--delay", "5h")
	dead := u.must(u.old, "queue", "put", "jobs", "dead")
	u.must(u.old, "queue", "bury", "jobs", dead, "--reason", "a bad address")
	for _, args := range [][]string{
		{"lock", "held", "--ttl", "20s", "--", "sleep", "600"},
		{"service", "register", "web", "10.0.0.7:80", "--ttl", "20s", "--", "sleep", "600"},
	} {
		holder, err := launch.Start(u.client(u.old, args...))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _, _ = holder.End(syscall.SIGTERM) })
	}
	before := make([]map[string]any, len(looks))
	for i, look := range looks {
		for began := time.Now(); len(before[i]) == 0 || strings.Contains(fmt.Sprint(before[i]), "instances:[]"); {
			before[i] = fields(u.must(u.old, look...))
			if time.Since(began) > 20*time.Second {
				t.Fatalf("%v shows nothing", look)
			}
		}
	}

	stop, written := make(chan struct{}), make(chan int)
	go func() {
		keys, err := u.write(stop)
		if err != nil {
			t.Error(err)
		}
		written <- keys
	}()
	for i := range u.nodes {
		u.run(i, now)
		u.ready(i)
	}
	close(stop)
	keys := <-written
	if count := u.must(now, "get", "--prefix", "load/", "--count-only"); keys < 20 || count != fmt.Sprint(keys) {
		t.Errorf("%s keys are there of %d that were written", count, keys)
	}
	for i, look := range looks {
		after := fields(u.must(now, look...))
		for path, want := range before[i] {
			if got := after[path]; fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("%v: %s is %v, and was %v", look, path, got, want)
			}
		}
	}
}

// passing are the fields that change while nobody does anything.
var passing = []string{"revision", "ttl", "remaining", "expires", "deadline", "age", "clock", "due_in"}

// fields returns the fields of JSON by their paths.
func fields(text string) map[string]any {
	out := map[string]any{}
	var walk func(path string, value any)
	walk = func(path string, value any) {
		switch value := value.(type) {
		case map[string]any:
			for key, below := range value {
				if !slices.ContainsFunc(passing, func(p string) bool { return key == p || strings.Contains(key, p) && p != "revision" }) {
					walk(path+"."+key, below)
				}
			}
		case []any:
			for i, below := range value {
				walk(fmt.Sprintf("%s[%d]", path, i), below)
			}
		default:
			out[path] = value
		}
	}
	decoder := json.NewDecoder(strings.NewReader(text))
	for n := 0; ; n++ { // one value a line
		var value any
		if decoder.Decode(&value) != nil {
			return out
		}
		walk(fmt.Sprint(n), value)
	}
}
