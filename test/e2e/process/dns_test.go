package process

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// besideDNS is set in the copy of this process that has a network and a resolv.conf of its own.
const besideDNS = "CONCLAVE_TEST_BESIDE_DNS"

// Nodes find each other by the SRV records of a real DNS server, with and without TLS, and each
// is called as its host.
func TestDiscoveryByDNS(t *testing.T) {
	if os.Getenv(besideDNS) == "" {
		inOwnNetwork(t, besideDNS)
		return
	}
	for scheme, service := range map[string]string{"http": "_etcd-server._tcp", "https": "_etcd-server-ssl._tcp"} {
		t.Run(scheme, func(t *testing.T) {
			three := prepareCluster(t, 3)
			var records []string
			for _, n := range three.nodes {
				at, err := url.Parse(n.PeerURL)
				if err != nil {
					t.Fatal(err)
				}
				host := n.Name + ".example.com"
				records = append(records, "--address=/"+host+"/"+at.Hostname(),
					fmt.Sprintf("--srv-host=%s.example.com,%s,%s", service, host, at.Port()))
				n.by = byVariables
				n.set("initial-cluster", "")
				n.set("discovery-srv", "example.com")
				n.set("listen-peer-urls", scheme+"://"+at.Host)
				n.set("initial-advertise-peer-urls", scheme+"://"+host+":"+at.Port())
				if scheme == "https" {
					n.set("peer-auto-tls", "true")
					n.set("initial-cluster-token", "a token that no stranger can guess")
				}
			}
			serveDNS(t, service, records...)
			three.start()
			three.nodes[0].on(t, "put", "k", "v").ok(t)
			if members := three.nodes[2].on(t, "member", "list").ok(t); strings.Count(members, scheme+"://n") != 3 || !strings.Contains(members, "n2.example.com") {
				t.Errorf("the members are\n%s", members)
			}
			if !strings.Contains(three.nodes[1].Output(), `"node":"n2.example.com"`) {
				t.Errorf("the log has another name:\n%s", three.nodes[1].Tail())
			}
		})
	}
}

// serveDNS answers for the records on this machine until the test ends.
func serveDNS(t *testing.T, service string, records ...string) {
	t.Helper()
	server, err := launch.Start(exec.Command("dnsmasq", append([]string{"--conf-file=/dev/null", "--no-daemon", "--no-resolv",
		"--no-hosts", "--user=root", "--group=root", "--listen-address=127.0.0.1", "--bind-interfaces"}, records...)...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(server.Kill)
	testkit.Eventually(t, patience, func(ctx context.Context) error {
		_, _, err := net.DefaultResolver.LookupSRV(ctx, "", "", service+".example.com")
		if err != nil {
			return fmt.Errorf("%w: %s", err, server.Tail())
		}
		return nil
	})
}

// inOwnNetwork runs the test again in a process with a loopback network and a resolv.conf of its
// own, where it may listen on port 53.
func inOwnNetwork(t *testing.T, variable string) {
	t.Helper()
	for _, tool := range []string{"dnsmasq", "unshare", "ip"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skip(tool + " is not here")
		}
	}
	resolver := filepath.Join(t.TempDir(), "resolv.conf")
	if err := os.WriteFile(resolver, []byte("nameserver 127.0.0.1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	enter := []string{"-rnm", "sh", "-c", `ip link set lo up && mount --bind "$0" /etc/resolv.conf && exec "$@"`, resolver}
	if out, err := exec.Command("unshare", append(enter, "true")...).CombinedOutput(); err != nil {
		t.Skipf("a process gets no network of its own here: %v: %s", err, out)
	}
	again := exec.CommandContext(testkit.Within(t, 4*patience), "unshare", append(enter, os.Args[0], "-test.run", "^"+t.Name()+"$", "-test.v")...)
	again.Env = append(launch.Environment(), variable+"=1", "CONCLAVE_TEST_BINARY="+launch.Conclave.Path(t))
	out, err := again.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("%v:\n%s", err, out)
	}
}
