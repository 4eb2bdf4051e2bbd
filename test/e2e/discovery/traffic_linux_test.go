package discovery

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// serve starts a server that responds with its IP address. Only Linux has more than one loopback
// address by default.
func (s setup) serve(ip string) *http.Server {
	l, err := net.Listen("tcp", ip+":"+s.webPort)
	testkit.Must(s.t, err)
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/metrics" {
			_, _ = io.WriteString(w, ip)
		}
	})}
	go func() { _ = server.Serve(l) }() // ends with Close
	s.t.Cleanup(func() { _ = server.Close() })
	return server
}

// instance starts a server and registers it with the CLI.
func (s setup) instance(ip string, flags ...string) (*http.Server, *launch.Process) {
	server, address := s.serve(ip), ip+":"+s.webPort
	user, err := s.User(s.t.Context(), profile.Register)
	testkit.Must(s.t, err)
	process, err := launch.Start(s.command(user, slices.Concat(
		[]string{"service", "register", "web", address, "--id", ip, "--zone", "eu-1", "--meta", "not-a.label=x", "--reregister"}, flags)...))
	testkit.Must(s.t, err)
	s.t.Cleanup(process.Kill)
	return server, process
}

func (s setup) consumers() map[string]consumer {
	return map[string]consumer{"dig": s.dig(), "unbound": s.unbound(), "nginx": s.nginx(), "haproxy": s.haproxy(), "prometheus": s.prometheus()}
}

// awaitTraffic waits until every consumer uses exactly these instances.
func awaitTraffic(t *testing.T, consumers map[string]consumer, want string) {
	t.Helper()
	for name, used := range consumers {
		awaitText(t, name, want, func() string { return sorted(used()) })
	}
}

// With the manual's configurations, traffic follows instances that come, drain and die, and continues
// without a quorum.
func TestTrafficFollowsInstances(t *testing.T) {
	for _, program := range []string{"dig", "unbound", "nginx", "haproxy", "prometheus"} {
		installed(t, program)
	}
	t.Parallel()
	s, ctx := setup{startCluster(t), portOf(launch.Addresses(1)[0])}, t.Context()
	s.addDNSUser()
	testkit.Must(t, prometheusUser.Create(ctx, s.Root))

	s.instance("127.0.0.2", "--check", "tcp")
	server, cli := s.instance("127.0.0.3", "--check", "tcp", "--ttl", "5s")
	s.instance("127.0.0.4", "--check", "http://127.0.0.4:"+s.webPort+"/healthz", "--weight", "3")
	s.instance("127.0.0.6", "--check", "tcp", "--check-command", "false")
	s.await("web.service", "127.0.0.2 127.0.0.3 127.0.0.4")
	consumers := s.consumers()
	awaitTraffic(t, consumers, "127.0.0.2 127.0.0.3 127.0.0.4")
	wantSRV := "1 21845 P 7f000002.addr.conclave. 1 21845 P 7f000003.addr.conclave. 1 65535 P 7f000004.addr.conclave."
	awaitText(t, "SRV", strings.ReplaceAll(wantSRV, "P", s.webPort), func() string { return sorted(dig(t, s.dns[1], "_web._tcp")) })

	// One instance comes, one drains while its server still runs, and one dies.
	s.instance("127.0.0.5", "--check-command", "true")
	_, err := s.Root.UpdateInstance(ctx, "web", "127.0.0.2", conclave.SetStatus(conclave.InstanceDraining))
	testkit.Must(t, err)
	cli.Kill()
	testkit.Must(t, server.Close())
	const remaining = "127.0.0.4 127.0.0.5"
	awaitTraffic(t, consumers, remaining)
	if heavy := strings.Count(strings.Join(consumers["haproxy"](), " "), "127.0.0.4"); heavy < 40 || heavy > 50 {
		t.Errorf("HAProxy sent %d of 60 requests to the instance with weight 3, want about 45", heavy)
	}

	// Without a quorum, no request fails for several TTLs, and programs that start now find the instances.
	s.loseQuorum()
	s.await("leader.election", "SERVFAIL", 0)
	late := s.consumers()
	for began := time.Now(); time.Since(began) < 4*time.Second; pause.For(ctx, 200*time.Millisecond) {
		for name, used := range consumers {
			if got := sorted(used()); got != remaining {
				t.Fatalf("without a quorum, %s uses %q, want %q", name, got, remaining)
			}
		}
	}
	awaitTraffic(t, late, remaining)
}

func TestHAProxyUsesAllInstancesOfAHost(t *testing.T) {
	installed(t, "haproxy")
	t.Parallel()
	s := setup{cluster: startCluster(t)}
	s.addDNSUser()
	session, names := s.session("default"), []string{"0.0.0.1", "0.0.0.2", "0.0.0.3", "0.0.0.4", "0.0.0.5", "0.0.0.6"}
	for _, name := range names { // the consumer expects an IP address in each response
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, name) }))
		defer server.Close()
		_, err := session.Register(t.Context(), conclave.Instance{Service: "web", ID: name, Address: server.Listener.Addr().String()})
		testkit.Must(t, err)
	}
	awaitTraffic(t, map[string]consumer{"haproxy": s.haproxy()}, strings.Join(names, " "))
}

// With 1,000 instances, dig, Unbound and nginx retry over TCP, and HAProxy uses the truncated response.
func TestLargeService(t *testing.T) {
	for _, program := range []string{"dig", "unbound", "nginx", "haproxy"} {
		installed(t, program)
	}
	t.Parallel()
	const instances = 1000
	s := setup{startCluster(t), portOf(launch.Addresses(1)[0])}
	s.addDNSUser()
	session := s.session("default")
	var group errgroup.Group
	group.SetLimit(100)
	for i := range instances {
		ip := fmt.Sprintf("127.1.%d.%d", i/250, i%250+1)
		s.serve(ip)
		group.Go(func() error {
			_, err := session.Register(t.Context(), conclave.Instance{Service: "web", ID: ip, Address: ip + ":" + s.webPort})
			return err
		})
	}
	testkit.Must(t, group.Wait())
	distinct := func(items []string) int { return len(slices.Compact(slices.Sorted(slices.Values(items)))) }
	for name, used := range map[string]consumer{
		"dig":     s.dig(),
		"dig SRV": func() []string { return dig(t, s.dns[0], "_web._tcp") },
		"unbound": s.unbound(),
		"targets": func() []string { return strings.Fields(s.targets(profile.ClientPort, profile.Root(), ""))[1:] },
	} {
		awaitText(t, name, fmt.Sprint(instances), func() string { return fmt.Sprint(distinct(used())) })
	}
	for name, used := range map[string]consumer{"nginx": s.nginx(), "haproxy": s.haproxy()} {
		awaitText(t, name+" spreads requests without an error", "true", func() string {
			ips := used()
			return fmt.Sprint(distinct(ips) >= 15 && net.ParseIP(ips[len(ips)-1]) != nil)
		})
	}
}
