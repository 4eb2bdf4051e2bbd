package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// tenants is a cluster of six nodes in the production profile, with placement.
type tenants struct {
	*profile.Cluster
	t *testing.T
}

func (c tenants) conclave(args ...string) {
	c.t.Helper()
	cmd := exec.CommandContext(testkit.Within(c.t, patience), rig.Conclave.Path(c.t), args...)
	cmd.Env = append(launch.Environment(), c.CLIEnv(profile.ClientPort, profile.Root())...)
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("conclave %v: %v\n%s", args, err, out)
	}
}

// add creates a tenant as docs/tenants.md does, and returns its certificate.
func (c tenants) add(name string, flags ...string) *tls.Config {
	c.t.Helper()
	c.conclave(append([]string{"namespace", "create", name}, flags...)...)
	c.conclave("role", "grant", name, "admin", "all", "-n", name)
	c.conclave("user", "add", name, "--no-password", "--role", name, "--etcd-namespace", name)
	config, err := c.UserTLS(profile.NamedUser(name))
	if err != nil {
		c.t.Fatal(err)
	}
	return config
}

// encodePEM returns the client certificate of a configuration, and its key.
func encodePEM(t *testing.T, config *tls.Config) (cert, key []byte) {
	key, err := x509.MarshalPKCS8PrivateKey(config.Certificates[0].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: config.Certificates[0].Certificate[0]}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
}

func (c tenants) etcd(config *tls.Config) *clientv3.Client {
	c.t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: c.Endpoints(profile.EtcdPort), TLS: config, Logger: zap.NewNop()})
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { _ = client.Close() })
	return client
}

// controlPlane is the API server of a tenant.
type controlPlane struct {
	*launch.Process
	t         *testing.T
	name, dir string
	address   string
}

func (c tenants) startControlPlane(name string) *controlPlane {
	t := c.t
	t.Helper()
	p := &controlPlane{t: t, name: name, dir: t.TempDir(), address: launch.Addresses(1)[0]}
	cert, key := encodePEM(t, c.add(name, "--own-shard"))
	for file, data := range map[string][]byte{"cert.pem": cert, "key.pem": key, "tokens.csv": []byte("secret,admin,1,system:masters\n")} {
		if err := os.WriteFile(filepath.Join(p.dir, file), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	ca, _, _ := c.ClientFiles()
	_, port, _ := strings.Cut(p.address, ":")
	cmd := exec.Command(program(t, "kube-apiserver"), "--etcd-servers="+strings.Join(c.Endpoints(profile.EtcdPort), ","),
		"--etcd-cafile="+ca, "--etcd-certfile=cert.pem", "--etcd-keyfile=key.pem", "--cert-dir=.", "--token-auth-file=tokens.csv",
		"--bind-address=127.0.0.1", "--secure-port="+port, "--advertise-address=10.0.0.1", "--endpoint-reconciler-type=none",
		"--service-account-issuer=https://localhost", "--service-account-key-file=cert.pem", "--service-account-signing-key-file=key.pem")
	cmd.Dir = p.dir
	var err error
	if p.Process, err = launch.Start(cmd); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	await(t, p.Process, func(ctx context.Context) error {
		_, err := p.kubectl(ctx, "get", "namespace", "default")
		return err
	})
	return p
}

func (p *controlPlane) kubectl(ctx context.Context, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, program(p.t, "kubectl"), append([]string{
		"--server=https://" + p.address, "--token=secret", "--certificate-authority=apiserver.crt", "--cache-dir=cache",
	}, args...)...)
	cmd.Dir = p.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: kubectl %v: %w: %s", p.name, args, err, out)
	}
	return string(out), err
}

// use creates objects with the same names as the other control planes until ctx is done, and checks that
// it has exactly its own.
func (p *controlPlane) use(ctx context.Context) {
	count := 0
	for ; count == 0 || ctx.Err() == nil; count++ {
		if _, err := p.kubectl(p.t.Context(), "create", "configmap", fmt.Sprint("map", count), "--from-literal=owner="+p.name); err != nil {
			p.t.Error(err)
			return
		}
	}
	owners, err := p.kubectl(p.t.Context(), "get", "configmaps", "-o=jsonpath={.items[*].data.owner}")
	if want := strings.TrimSpace(strings.Repeat(p.name+" ", count)); err != nil || owners != want {
		p.t.Errorf("%s has the objects of %q, want %d of its own: %v", p.name, owners, count, err)
	}
}

// useQuietly writes the same key as all other tenants, and checks that no call fails and that the tenant
// has its own value and revisions.
func useQuietly(ctx context.Context, t *testing.T, client *clientv3.Client, name string) {
	for last := int64(0); last == 0 || pause.For(ctx, 500*time.Millisecond); {
		put, err := client.Put(t.Context(), "key", name)
		if err != nil || last != 0 && put.Header.Revision != last+1 {
			t.Errorf("%s: a put after revision %d: %v, %v", name, last, put, err)
			return
		}
		last = put.Header.Revision
		if all, err := client.Get(t.Context(), "", clientv3.WithPrefix()); err != nil || len(all.Kvs) != 1 || string(all.Kvs[0].Value) != name {
			t.Errorf("%s reads %v, %v", name, all, err)
			return
		}
	}
}

// move moves one replica of each shard that is not moving yet.
func (c tenants) move() (begun int) {
	c.t.Helper()
	placement, err := c.Root.Placement(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	for _, shard := range placement.Shards {
		free := slices.DeleteFunc(slices.Clone(c.Nodes), func(n *profile.Node) bool {
			return slices.ContainsFunc(shard.Replicas, func(r conclave.PlacedReplica) bool { return r.Node == n.Name })
		})
		if len(shard.Replicas) != 3 {
			continue
		}
		if err := c.Root.MoveShard(c.t.Context(), shard.Shard, shard.Replicas[0].Node, free[begun%len(free)].Name); err == nil {
			begun++
		} else {
			c.t.Logf("shard %d does not move now: %v", shard.Shard, err) // this node's view may be behind
		}
	}
	return begun
}

// Three API servers, 50 quiet tenants and one that floods share six nodes while the shards move.
func TestTenantsOnSixNodes(t *testing.T) {
	program(t, "kube-apiserver")
	c := tenants{profile.ForTest(t, profile.Config{Binary: rig.Conclave.Path(t), Size: 6}), t}
	c.conclave("placement", "set", "--replicas", "3", "--balance=false")
	var users []func(context.Context)
	for _, name := range []string{"red", "green", "blue"} {
		users = append(users, c.startControlPlane(name).use)
	}
	for i := range 50 {
		name := fmt.Sprint("quiet", i)
		client := c.etcd(c.add(name))
		users = append(users, func(ctx context.Context) { useQuietly(ctx, t, client, name) })
	}
	flood := c.etcd(c.add("flood", "--max-writes", "20/s"))
	var rejected atomic.Int64
	for i := range 32 {
		users = append(users, func(ctx context.Context) {
			for pause.For(ctx, 20*time.Millisecond) {
				if _, err := flood.Put(ctx, fmt.Sprint("key", i), "flood"); err != nil && ctx.Err() == nil {
					rejected.Add(1)
				}
			}
		})
	}

	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	for _, use := range users {
		running.Go(func() { use(ctx) })
	}
	for moves, deadline := 0, testkit.Within(t, patience); moves < 30; moves += c.move() {
		if !pause.For(deadline, time.Second) {
			t.Fatalf("only %d moves have begun", moves)
		}
	}
	stop()
	if running.Wait(); rejected.Load() == 0 {
		t.Error("the flood never reached its quota")
	}
}
