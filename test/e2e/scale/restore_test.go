package scale

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// Five nodes with tenants are saved, and restored to four.
//
// Promise R2.
func TestRestoreTenants(t *testing.T) {
	r := newRig(t, profile.Config{Size: 5})
	r.run("placement", "set", "--replicas", "3", "--repair-after", "7m")
	r.run("namespace", "create", "blue", "--own-shard", "--max-size", "1GiB")
	r.run("namespace", "create", "green", "--max-writes", "500/s")
	r.run("namespace", "create", "gone", "--own-shard")
	r.run("namespace", "create", "revoked")
	for _, name := range []string{"blue", "green", "gone", "revoked"} {
		r.asRoot("role", "grant", name, "admin", "all", "-n", name)
		r.asRoot("user", "add", name, "--no-password", "--role", name, "--etcd-namespace", name)
		if _, err := r.etcd(name, r.Nodes[4]).Put(t.Context(), "k", name); err != nil {
			t.Fatal(err)
		}
	}
	r.asRoot("user", "revoke-role", "revoked", "revoked")
	r.run("namespace", "delete", "gone")
	r.lock("blue")
	namespaces, err := r.Root.Namespaces(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "backup")
	r.run("snapshot", "save", "--all", file)
	lost := r.lock("green")

	restored := time.Now()
	r.restore(file, r.Nodes[:4])
	if p := r.await(settled); len(p.GetNodes()) != 4 || !strings.Contains(r.run("placement", "show"), "7m") {
		t.Errorf("the placement: %v", p)
	}
	if now, err := r.Root.Namespaces(t.Context()); err != nil || !slices.Equal(now, namespaces) {
		t.Errorf("the namespaces are %v, want %v: %v", now, namespaces, err)
	}
	r.run("namespace", "create", "gone", "--own-shard") // another one, which its former user must not get
	for _, n := range r.Nodes[:4] {
		for _, name := range []string{"blue", "green"} {
			if got, err := r.etcd(name, n).Get(t.Context(), "", clientv3.WithPrefix()); err != nil || len(got.Kvs) != 1 || string(got.Kvs[0].Value) != name {
				t.Errorf("%s reads %v through %s: %v", name, got, n.Name, err)
			}
		}
		for name, want := range map[string]string{"gone": "the namespace of this user was deleted", "revoked": "permission denied"} {
			if got, err := r.etcd(name, n).Get(t.Context(), "k"); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s reads %v through %s: %v", name, got, n.Name, err)
			}
		}
	}
	// The hold in the backup stays taken for one TTL, because its holder may still be running.
	mutex := r.client("blue", profile.ReadMutexes).Mutex("held")
	testkit.Eventually(t, patience, func(context.Context) error {
		info, err := mutex.Info(t.Context())
		if err == nil && info.Hold != nil {
			return errors.New("the restored hold has not ended")
		}
		return err
	})
	if took := time.Since(restored); took < 10*time.Second {
		t.Errorf("the restored hold ended after %v, before its TTL", took)
	}
	for _, name := range []string{"blue", "green"} {
		if token := r.lock(name); token <= lost {
			t.Errorf("%s: token %d follows %d", name, token, lost)
		}
	}
	r.run("namespace", "set", "blue", "--max-size", "1KiB")
	blue := r.etcd("blue", r.Nodes[0])
	testkit.Eventually(t, patience, func(context.Context) error {
		if _, err := blue.Put(t.Context(), "big", strings.Repeat("x", 4096)); !errors.Is(err, rpctypes.ErrNoSpace) {
			return fmt.Errorf("a put above the quota: %v", err)
		}
		return nil
	})
	r.run("endpoint", "hash")
}

// restore kills all nodes, and starts some as a new cluster from a backup.
func (r *rig) restore(file string, nodes []*profile.Node) {
	r.t.Helper()
	_, members, err := r.Root.Members(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	var peers []string
	for _, m := range members[:len(nodes)] {
		peers = append(peers, m.Name+"="+m.PeerURL)
	}
	for _, n := range r.Nodes {
		n.Kill()
	}
	cluster := "--initial-cluster=" + strings.Join(peers, ",")
	for _, n := range nodes {
		if err := os.RemoveAll(n.Dir); err != nil {
			r.t.Fatal(err)
		}
		r.run("snapshot", "restore", file, "--data-dir", n.Dir, "--name", n.Name, cluster)
		n.Flags = append(n.Flags, cluster)
		if err := n.Start(); err != nil {
			r.t.Fatal(err)
		}
	}
	for _, n := range nodes {
		if err := n.WaitReady(); err != nil {
			r.t.Fatal(err)
		}
	}
}

func (r *rig) asRoot(args ...string) {
	r.t.Helper()
	r.run(append(args, "--user", "root", "--password", profile.Root().Password)...)
}

// etcd returns an etcd client with the certificate of a user.
func (r *rig) etcd(user string, n *profile.Node) *clientv3.Client {
	r.t.Helper()
	config, err := r.UserTLS(profile.NamedUser(user))
	if err != nil {
		r.t.Fatal(err)
	}
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{n.URL(profile.EtcdPort)}, TLS: config, Logger: zap.NewNop()})
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = c.Close() })
	return c
}

// lock takes a lock in a namespace, which must be free, and keeps it. It returns the fencing token.
func (r *rig) lock(namespace string) conclave.Token {
	r.t.Helper()
	session, err := r.client(namespace, profile.Lock).NewSession(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	hold, err := session.Mutex("held").TryLock(r.t.Context())
	if err != nil {
		r.t.Fatal(err)
	}
	return hold.Token()
}
