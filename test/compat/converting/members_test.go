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
	"strings"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/profile"
)

func TestMain(m *testing.M) { rig.Main(m) }

// member is a node with the flags of etcd, on which either program can run.
type member struct {
	*profile.Node
	t *testing.T
}

type members []*member

func newMembers(t *testing.T, size int) members {
	t.Parallel()
	var all members
	for _, n := range profile.Prepare(t, profile.Config{Open: true, AsEtcd: true, Size: size}).Nodes {
		all = append(all, &member{n, t})
	}
	return all
}

// replaceEtcd follows the manual to put Conclave in the place of an etcd, and returns that path.
func (m *member) replaceEtcd() string {
	bin := m.t.TempDir()
	testkit.Must(m.t, os.Symlink(rig.Etcd.Path(m.t), filepath.Join(bin, "etcd")))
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
	return append(words, m.Args()...)
}

func (m *member) start(words []string) {
	m.t.Helper()
	testkit.Must(m.t, m.StartCommand(exec.Command(words[0], words[1:]...)))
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
	testkit.Eventually(m.t, rig.Patience, func(context.Context) error {
		if !strings.Contains(m.Output(), text) {
			return fmt.Errorf("%s has not logged %q", m.Name, text)
		}
		return nil
	})
}

func (m *member) status(path string) int {
	m.t.Helper()
	response := testkit.Value(http.Get(m.ClientURL + path))(m.t)
	defer func() { _ = response.Body.Close() }()
	return response.StatusCode
}

// etcdFiles returns a hash of each of etcd's files.
func (m *member) etcdFiles() map[string][sha256.Size]byte {
	sums := make(map[string][sha256.Size]byte)
	testkit.Must(m.t, filepath.WalkDir(filepath.Join(m.Dir, "member"), func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			sums[path] = sha256.Sum256(testkit.Value(os.ReadFile(path))(m.t))
		}
		return err
	}))
	return sums
}

func (m *member) wantEtcdFiles(before map[string][sha256.Size]byte) {
	m.t.Helper()
	if !maps.Equal(before, m.etcdFiles()) {
		m.t.Errorf("etcd's files of %s have changed", m.Name)
	}
}

// dial returns a client of the members. login is empty, or a user and a password.
func (all members) dial(login ...string) *clientv3.Client {
	config := clientv3.Config{DialTimeout: rig.Patience, Logger: zap.NewNop()}
	for _, m := range all {
		config.Endpoints = append(config.Endpoints, m.ClientURL)
	}
	if len(login) > 0 {
		config.Username, config.Password = login[0], login[1]
	}
	client := testkit.Value(clientv3.New(config))(all[0].t)
	all[0].t.Cleanup(func() { _ = client.Close() })
	return client
}

// contents returns all keys with their metadata, and the response's header.
func contents(t *testing.T, client *clientv3.Client) (keys string, revision int64, cluster uint64) {
	response := testkit.Value(client.Get(testkit.Within(t, rig.Patience), "", clientv3.WithPrefix()))(t)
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

// loggedOrReady is a condition: the member has logged a text, or got past it in an earlier start.
func (m *member) loggedOrReady(text string) func(context.Context) error {
	return func(context.Context) error {
		if out := m.Output(); !strings.Contains(out, text) && !strings.Contains(out, "ready to serve") {
			return fmt.Errorf("%s has not logged %q", m.Name, text)
		}
		return nil
	}
}
