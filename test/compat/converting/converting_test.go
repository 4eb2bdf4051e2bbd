package converting

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/compat/rig"
)

// fill writes keys of more than one page, leases, users and roles, and enables authentication.
func fill(t *testing.T, all members) (root *clientv3.Client) {
	ctx, client := testkit.Within(t, rig.Patience), all.dial()
	lease := testkit.Value(client.Grant(ctx, 600))(t)
	testkit.Value(client.Grant(ctx, 700))(t)
	testkit.Value(client.Put(ctx, "app/leased", "v", clientv3.WithLease(lease.ID)))(t)
	for i := range 8 {
		var value strings.Builder
		for value.Len() < 400_000 {
			value.WriteString(rand.Text()) // compression must leave enough to fill a disk
		}
		testkit.Value(client.Put(ctx, fmt.Sprint("large/", i%5), value.String()))(t)
	}
	testkit.Value(client.Delete(ctx, "large/4"))(t)
	testkit.Value(client.RoleAdd(ctx, "root"))(t)
	testkit.Value(client.RoleAdd(ctx, "app"))(t)
	testkit.Value(client.RoleGrantPermission(ctx, "app", "app/", "app0", clientv3.PermissionType(clientv3.PermReadWrite)))(t)
	for _, user := range []string{"root", "app"} {
		testkit.Value(client.UserAdd(ctx, user, "secret"))(t)
		testkit.Value(client.UserGrantRole(ctx, user, user))(t)
	}
	testkit.Value(client.AuthEnable(ctx))(t)
	return all.dial("root", "secret")
}

// wantClosed checks on each member that the users of fill have their permissions and no others.
func wantClosed(t *testing.T, all members) {
	t.Helper()
	ctx := testkit.Within(t, rig.Patience)
	for _, m := range all {
		if _, err := (members{m}).dial().Get(ctx, "app/leased"); !errors.Is(err, rpctypes.ErrUserEmpty) {
			t.Errorf("a read without a user: %v", err)
		}
		app := (members{m}).dial("app", "secret")
		testkit.Value(app.Get(ctx, "app/leased"))(t)
		if _, err := app.Put(ctx, "large/0", "v"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
			t.Errorf("a write outside the role: %v", err)
		}
	}
}

// settle waits until each member has applied everything, and returns the keys.
func settle(t *testing.T, all members, login ...string) (keys string, revision int64) {
	for _, m := range all {
		keys, revision, _ = contents(t, (members{m}).dial(login...))
	}
	return keys, revision
}

func TestKilledClusterInPlace(t *testing.T) {
	all := newMembers(t, 3)
	for _, m := range all {
		m.Flags = []string{"--backend-batch-interval", "1h"} // the last writes are only in the WAL
	}
	all.serve(rig.Etcd)
	testkit.Value(fill(t, all).Put(testkit.Within(t, rig.Patience), "last", "acknowledged"))(t)
	keys, revision := settle(t, all, "root", "secret")
	all.end(syscall.SIGKILL)
	files := all[0].etcdFiles()

	all[0].InitialCluster = "n1=" + all[0].PeerURL // as in the manifest of kubeadm's first node
	all.serve(rig.Conclave)
	all[0].logs("converted etcd's data")
	if got, at := settle(t, all, "root", "secret"); got != keys || at != revision {
		t.Fatalf("revision %d:\n%s\nwant revision %d:\n%s", at, got, revision, keys)
	}
	wantClosed(t, all)
	ctx, root := testkit.Within(t, rig.Patience), all.dial("root", "secret")
	if leases := testkit.Value(root.Leases(ctx))(t).Leases; len(leases) != 2 {
		t.Errorf("leases: %v", leases)
	}
	if put := testkit.Value(root.Put(ctx, "after", "v"))(t); put.Header.Revision != revision+1 {
		t.Errorf("revision %d follows %d", put.Header.Revision, revision)
	}
	run(t, rig.Conclave, "endpoint", "hash", "--endpoints", all[0].ClientURL, "--user", "root:secret")
	keys, _ = settle(t, all, "root", "secret")

	// A restart does not convert again, nor does a start on a copy of the directory.
	all.end(syscall.SIGTERM)
	all[0].wantEtcdFiles(files)
	copied := filepath.Join(t.TempDir(), "copy")
	testkit.Must(t, os.CopyFS(copied, os.DirFS(all[1].Dir)))
	all[1].Dir = copied
	all.serve(rig.Conclave)
	if got, _ := settle(t, all, "root", "secret"); got != keys || strings.Contains(all[1].Output(), "converting") {
		t.Errorf("after a restart:\n%s", got)
	}

	// etcd still starts on its files. Then they are new data beside Conclave's.
	all.end(syscall.SIGTERM)
	all.serve(rig.Etcd)
	all.end(syscall.SIGKILL)
	for _, m := range all {
		m.refuses("contains both Conclave data and new or changed etcd data")
	}
}

func TestFoundersWithDifferentData(t *testing.T) {
	all := newMembers(t, 3)
	all.serve(rig.Etcd)
	ctx := testkit.Within(t, rig.Patience)
	testkit.Value(all.dial().Put(ctx, "k", "old"))(t)
	settle(t, all)
	all[:1].end(syscall.SIGTERM)
	testkit.Value(all[1:].dial().Put(ctx, "k", "new"))(t)
	keys, _ := settle(t, all[1:])

	all[0].start(all[0].command(rig.Conclave))
	all[0].logs("it is still running etcd")
	all[1:].end(syscall.SIGKILL)
	for _, m := range all[1:] {
		m.start(m.command(rig.Conclave))
	}
	for _, m := range all {
		m.logs("the newest data is on node \\\"n2\\\"")
		if live, ready := m.status("/livez"), m.status("/readyz"); live != http.StatusOK || ready != http.StatusServiceUnavailable {
			t.Errorf("%s: /livez is %d and /readyz %d", m.Name, live, ready)
		}
	}

	// The remedy of that message.
	all.end(syscall.SIGTERM)
	testkit.Must(t, os.RemoveAll(filepath.Join(all[0].Dir, "member")))
	testkit.Must(t, os.CopyFS(filepath.Join(all[0].Dir, "member"), os.DirFS(filepath.Join(all[1].Dir, "member"))))
	all.serve(rig.Conclave)
	if got, _ := settle(t, all); got != keys {
		t.Errorf("keys:\n%s", got)
	}
}

// Promise R2, with each way to restore a snapshot of etcd or of Conclave.
func TestRestoredSnapshots(t *testing.T) {
	all := newMembers(t, 3)
	all.serve(rig.Etcd)
	keys, revision, cluster := contents(t, fill(t, all))
	settle(t, all, "root", "secret")
	snapshot := filepath.Join(t.TempDir(), "snapshot.db")
	save := func() {
		run(t, rig.Etcdctl, "--endpoints", all[0].ClientURL, "--user", "root:secret", "snapshot", "save", snapshot)
	}
	save()
	for i, way := range []struct {
		program rig.Program
		flags   []string
	}{{rig.Etcdutl, []string{"--bump-revision", "1000000000", "--mark-compacted"}}, {rig.Conclave, nil}, {rig.Etcdutl, nil}, {rig.Etcdutl, nil}} {
		if i == 2 {
			save()
		}
		if i > 0 {
			revision = testkit.Value(all.dial("root", "secret").Put(testkit.Within(t, rig.Patience), "later", "v"))(t).Header.Revision
		}
		all.end(syscall.SIGKILL)
		for _, m := range all {
			m.Dir = filepath.Join(t.TempDir(), "restored")
			run(t, way.program, slices.Concat([]string{"snapshot", "restore", snapshot}, m.Identity(), way.flags)...)
		}
		all.serve(rig.Conclave)
		root := all.dial("root", "secret")
		got, at, id := contents(t, root)
		if got != keys || at <= revision || at >= 1<<53 || id == cluster {
			t.Fatalf("restore %d: cluster %x after %x, revision %d after %d:\n%s", i, id, cluster, at, revision, got)
		}
		if _, err := root.Get(testkit.Within(t, rig.Patience), "later", clientv3.WithRev(revision)); !errors.Is(err, rpctypes.ErrCompacted) {
			t.Errorf("restore %d: a read at a revision of the former cluster: %v", i, err)
		}
		cluster = id
		wantClosed(t, all)
	}

	// The same snapshot again, moved into a directory that has served.
	all.end(syscall.SIGKILL)
	m, served := all[0], all[0].Dir
	m.Dir = filepath.Join(t.TempDir(), "restored")
	run(t, rig.Etcdutl, append([]string{"snapshot", "restore", snapshot}, m.Identity()...)...)
	testkit.Must(t, os.RemoveAll(filepath.Join(served, "member")))
	testkit.Must(t, os.Rename(filepath.Join(m.Dir, "member"), filepath.Join(served, "member")))
	m.Dir = served
	m.refuses("contains both Conclave data and new or changed etcd data")
}

func TestInterruptedConversion(t *testing.T) {
	all := newMembers(t, 1)
	m := all[0]
	m.Flags = []string{"--wal-dir", filepath.Join(t.TempDir(), "wal")}
	all.serve(rig.Etcd)
	keys, _, _ := contents(t, fill(t, all))
	second := member{m.Clone(), t}
	second.ClientURL, second.PeerURL, second.InitialCluster = "http://127.0.0.1:0", "http://127.0.0.1:0", "n1=http://127.0.0.1:0"
	second.refuses("an etcd is running on")
	all.end(syscall.SIGKILL)
	files := m.etcdFiles()

	second.Flags = nil
	second.refuses("start this node with the --wal-dir of the etcd")
	// No file can grow beyond 50 KiB, as on a full disk.
	m.start(append([]string{"sh", "-c", `ulimit -f 100; exec "$@"`, "sh"}, m.command(rig.Conclave)...))
	if code, err := m.Wait(); code == 0 || err != nil || strings.Contains(m.Output(), "goroutine ") {
		t.Fatalf("without disk space: exit code %d, %v", code, err)
	}
	for _, step := range []string{"converting etcd's data; its files", "converting etcd's data: writing", "converted etcd's data", "is part of a new cluster"} {
		m.start(m.command(rig.Conclave))
		testkit.Eventually(t, rig.Patience, m.loggedOrReady(step))
		m.Kill()
	}
	all.serve(rig.Conclave)
	if got, _ := settle(t, all, "root", "secret"); got != keys {
		t.Errorf("keys:\n%s", got)
	}
	m.wantEtcdFiles(files)
	if link := testkit.Value(os.Readlink(filepath.Join(m.Dir, "raft")))(t); filepath.Dir(link) != m.Flags[1] {
		t.Errorf("the Raft log is in %s", link)
	}
}

// The last member of an etcd cluster continues alone, as it does in etcd.
func TestForceNewCluster(t *testing.T) {
	all := newMembers(t, 3)
	all.serve(rig.Etcd)
	testkit.Value(all.dial().Put(testkit.Within(t, rig.Patience), "k", "v"))(t)
	keys, revision := settle(t, all)
	all.end(syscall.SIGKILL)
	m := all[2]
	m.start(m.command(rig.Conclave))
	m.logs("waiting for the other founding members")
	m.Kill()
	m.Flags = []string{"--force-new-cluster"}
	all[2:].serve(rig.Conclave)
	if got, at := settle(t, all[2:]); got != keys || at < revision+1_000_000_000 {
		t.Errorf("revision %d:\n%s", at, got)
	}
}

func TestStopWhileWaitingForFounders(t *testing.T) {
	all := newMembers(t, 2)
	all.serve(rig.Etcd)
	testkit.Value(all.dial().Put(testkit.Within(t, rig.Patience), "k", "v"))(t)
	settle(t, all)
	all.end(syscall.SIGKILL)
	all[0].start(all[0].command(rig.Conclave))
	all[0].logs("waiting for the other founding members")
	testkit.Must(t, all[0].Signal(syscall.SIGTERM))
	if code, err := all[0].Wait(); code != 0 || err != nil {
		t.Fatalf("exit code %d, %v", code, err)
	}
	all.serve(rig.Conclave)
}
