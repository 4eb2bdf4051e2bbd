package converting

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

func TestMain(m *testing.M) { rig.Main(m) }

// member is a data directory with the flags of etcd, on which either program can run.
type member struct {
	t                       *testing.T
	name, dir, client, peer string
	cluster                 string // --initial-cluster
	flags                   []string
	*launch.Process
}

type members []*member

func newMembers(t *testing.T, size int) members {
	t.Parallel()
	var all members
	var peers []string
	urls := launch.URLs(2 * size)
	for i := range size {
		m := &member{t: t, name: fmt.Sprint("n", i+1), dir: filepath.Join(t.TempDir(), "data"), client: urls[2*i], peer: urls[2*i+1]}
		all, peers = append(all, m), append(peers, m.name+"="+m.peer)
		t.Cleanup(func() {
			if m.Process != nil {
				m.Kill()
			}
			if t.Failed() {
				t.Logf("%s logged:\n%s", m.name, m.Tail())
			}
		})
	}
	for _, m := range all {
		m.cluster = strings.Join(peers, ",")
	}
	return all
}

func (m *member) identity() []string {
	return []string{"--name", m.name, "--data-dir", m.dir, "--initial-advertise-peer-urls", m.peer, "--initial-cluster", m.cluster}
}

// replaceEtcd follows the manual to put Conclave in the place of an etcd, and returns that path.
func (m *member) replaceEtcd() string {
	bin := m.t.TempDir()
	check(os.Symlink(rig.Etcd.Path(m.t), filepath.Join(bin, "etcd")))
	commands := strings.ReplaceAll(manual.Blocks(m.t, "from-etcd-import.md", "Converting in place", 1)[0], "/usr/local/bin", bin)
	manual.Run(m.t, bin, []string{manual.Path(m.t, map[string]string{"conclave": rig.Conclave.Path(m.t)})}, commands)
	return filepath.Join(bin, "etcd")
}

// command returns the same command line for etcd and for Conclave.
func (m *member) command(program rig.Program) []string {
	words := []string{program.Path(m.t)}
	if program == rig.Conclave {
		words[0] = m.replaceEtcd()
	}
	return slices.Concat(words, m.identity(), m.flags,
		[]string{"--listen-peer-urls", m.peer, "--listen-client-urls", m.client, "--advertise-client-urls", m.client})
}

func (m *member) start(words []string) {
	m.t.Helper()
	var err error
	if m.Process, err = launch.Start(exec.Command(words[0], words[1:]...)); err != nil {
		m.t.Fatal(err)
	}
}

// serve starts the members and waits until they are ready.
func (all members) serve(program rig.Program) {
	for _, m := range all {
		m.start(m.command(program))
	}
	for _, m := range all {
		if err := m.WaitReady(); err != nil {
			m.t.Fatal(err)
		}
	}
}

// end sends a signal to all members at once, and waits for their end.
func (all members) end(signal syscall.Signal) {
	for _, m := range all {
		_ = m.Signal(signal)
	}
	for _, m := range all {
		if _, err := m.Wait(); err != nil {
			m.t.Fatal(err)
		}
	}
}

// refuses starts Conclave, which must end with an error that has a text.
func (m *member) refuses(text string) {
	m.t.Helper()
	m.start(m.command(rig.Conclave))
	if code, err := m.Wait(); code == 0 || err != nil || !strings.Contains(m.Output(), text) {
		m.t.Fatalf("exit code %d, %v, and no %q", code, err, text)
	}
}

// logs waits until the member has logged a text.
func (m *member) logs(text string) {
	m.t.Helper()
	rig.Eventually(m.t, func(context.Context) error {
		if !strings.Contains(m.Output(), text) {
			return fmt.Errorf("%s has not logged %q", m.name, text)
		}
		return nil
	})
}

func (m *member) status(path string) int {
	m.t.Helper()
	response := must(http.Get(m.client + path))
	defer func() { _ = response.Body.Close() }()
	return response.StatusCode
}

// etcdFiles returns a hash of each of etcd's files.
func (m *member) etcdFiles() map[string][sha256.Size]byte {
	sums := make(map[string][sha256.Size]byte)
	check(filepath.WalkDir(filepath.Join(m.dir, "member"), func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			sums[path] = sha256.Sum256(must(os.ReadFile(path)))
		}
		return err
	}))
	return sums
}

func (m *member) wantEtcdFiles(before map[string][sha256.Size]byte) {
	m.t.Helper()
	if !maps.Equal(before, m.etcdFiles()) {
		m.t.Errorf("etcd's files of %s have changed", m.name)
	}
}

// dial returns a client of the members. login is empty, or a user and a password.
func (all members) dial(login ...string) *clientv3.Client {
	config := clientv3.Config{DialTimeout: rig.Patience, Logger: zap.NewNop()}
	for _, m := range all {
		config.Endpoints = append(config.Endpoints, m.client)
	}
	if len(login) > 0 {
		config.Username, config.Password = login[0], login[1]
	}
	client := must(clientv3.New(config))
	all[0].t.Cleanup(func() { _ = client.Close() })
	return client
}

// contents returns all keys with their metadata, and the response's header.
func contents(t *testing.T, client *clientv3.Client) (keys string, revision int64, cluster uint64) {
	response := must(client.Get(rig.Within(t, rig.Patience), "", clientv3.WithPrefix()))
	for _, kv := range response.Kvs {
		keys += fmt.Sprintf("%s=%x created %d, changed %d, version %d, lease %d\n",
			kv.Key, sha256.Sum256(kv.Value), kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
	}
	return keys, response.Header.Revision, response.Header.ClusterId
}

func run(t *testing.T, program rig.Program, args ...string) {
	t.Helper()
	cmd := exec.Command(program.Path(t), args...)
	cmd.Env = launch.Environment()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

// loggedOrReady is a condition: the member has logged a text, or got past it in an earlier start.
func (m *member) loggedOrReady(text string) func(context.Context) error {
	return func(context.Context) error {
		if out := m.Output(); !strings.Contains(out, text) && !strings.Contains(out, "ready to serve") {
			return fmt.Errorf("%s has not logged %q", m.name, text)
		}
		return nil
	}
}
