package clientv3

import (
	"crypto/x509"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/security/authority"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// With certificates as kubeadm makes them, one CA for all, etcd's client and etcdctl work
// unchanged, and those without a certificate are kept out.
func TestTLS(t *testing.T) {
	etcdctlPath := rig.Etcdctl.Path(t) // may build it, so before any timeout starts
	rig.Each(t, func(t *testing.T, kind rig.Program) {
		t.Parallel()
		files := certificates(t)
		c := rig.Prepare(t, kind, 1)
		node := c.Nodes[0]
		url := &node.EtcdURL
		if kind == rig.Etcd {
			url = &node.ClientURL
		}
		*url = "https://" + node.Address(profile.EtcdPort)
		node.Flags = []string{"--cert-file", files.CertFile, "--key-file", files.KeyFile, "--trusted-ca-file", files.TrustedCAFile, "--client-cert-auth=true"}
		testkit.Must(t, node.Start())
		testkit.Must(t, node.WaitReady())

		own, err := transport.TLSInfo{CertFile: files.ClientCertFile, KeyFile: files.ClientKeyFile, TrustedCAFile: files.TrustedCAFile}.ClientConfig()
		if err != nil {
			t.Fatal(err)
		}
		client, err := clientv3.New(clientv3.Config{Endpoints: []string{"https://" + node.Address(profile.EtcdPort)}, TLS: own, DialTimeout: rig.Patience})
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		ctx := testkit.Within(t, rig.Patience)
		put, err := client.Put(ctx, "k", "v")
		if err != nil {
			t.Fatal(err)
		}
		for answer := range client.Watch(ctx, "k", clientv3.WithRev(put.Header.Revision)) {
			if answer.Err() != nil || string(answer.Events[0].Kv.Value) != "v" {
				t.Errorf("%v, %v", answer.Events, answer.Err())
			}
			break
		}

		etcdctl := func(args ...string) (string, error) {
			cmd := exec.CommandContext(ctx, etcdctlPath, append([]string{"--endpoints", "https://" + node.Address(profile.EtcdPort), "--cacert", files.TrustedCAFile}, args...)...)
			cmd.Env = launch.Environment()
			out, err := cmd.CombinedOutput()
			return string(out), err
		}
		if out, err := etcdctl("--cert", files.ClientCertFile, "--key", files.ClientKeyFile, "get", "k"); err != nil || out != "k\nv\n" {
			t.Errorf("etcdctl: %q, %v", out, err)
		}
		if out, err := etcdctl("--command-timeout", "1s", "get", "k"); err == nil || strings.Contains(out, "v\n") {
			t.Errorf("etcdctl without a certificate: %q, %v", out, err)
		}
	})
}

// certificates are those of a server at 127.0.0.1 and of a client.
func certificates(t *testing.T) transport.TLSInfo {
	t.Helper()
	dir := t.TempDir()
	ca, err := authority.New("etcd-ca", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	save := func(name string, pair authority.Pair, err error) (cert, key string) {
		t.Helper()
		cert, key = filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
		if err == nil {
			err = pair.Save(cert, key)
		}
		if err != nil {
			t.Fatal(err)
		}
		return cert, key
	}
	var files transport.TLSInfo
	files.TrustedCAFile, _ = save("ca", ca, nil)
	server := authority.Server("n1", []string{"127.0.0.1", "localhost"}, time.Hour)
	server.ExtKeyUsage = append(server.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	pair, err := ca.Issue(server)
	files.CertFile, files.KeyFile = save("server", pair, err)
	pair, err = ca.Issue(authority.Client("root", time.Hour))
	files.ClientCertFile, files.ClientKeyFile = save("client", pair, err)
	return files
}
