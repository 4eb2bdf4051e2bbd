package presence

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// httpProxies have the settings that docs/takeover.md names. SERVERS is one server line for each node.
var httpProxies = map[string]struct{ flags, server, config string }{
	"haproxy": {
		"-db -n 200 -f", "server NODE NODE ssl verify none crt DIR/client.pem\n",
		"listen conclave\nbind LISTEN\nmode http\noption abortonclose\ntimeout connect 5s\ntimeout client 30s\ntimeout server 30s\nSERVERS",
	},
	"nginx": {
		"-e stderr -c", "server NODE max_fails=0;",
		`daemon off; master_process off; pid DIR/pid; events {}
		http { access_log off; upstream conclave { SERVERS }
			proxy_ssl_protocols TLSv1.3; proxy_ssl_certificate DIR/client.pem; proxy_ssl_certificate_key DIR/client.pem;
			server { listen LISTEN; location / { proxy_pass https://conclave; proxy_http_version 1.1; } } }`,
	},
}

// startProxy runs one of httpProxies in front of all nodes.
func (r *rig) startProxy(name, address string) *launch.Process {
	if _, err := exec.LookPath(name); err != nil && os.Getenv("CI") == "" {
		r.t.Skip(err)
	}
	proxy, dir, servers := httpProxies[name], r.t.TempDir(), ""
	for _, url := range r.Endpoints(r.port) {
		servers += strings.ReplaceAll(proxy.server, "NODE", strings.TrimPrefix(url, "https://"))
	}
	config := strings.NewReplacer("DIR", dir, "LISTEN", address).Replace(strings.ReplaceAll(proxy.config, "SERVERS", servers))
	_, certFile, keyFile := r.ClientFiles()
	cert, certErr := os.ReadFile(certFile)
	key, keyErr := os.ReadFile(keyFile)
	file := filepath.Join(dir, "config")
	testkit.Must(r.t, errors.Join(certErr, keyErr, os.WriteFile(filepath.Join(dir, "client.pem"), append(cert, key...), 0o600), os.WriteFile(file, []byte(config), 0o600)))
	process, err := launch.Start(exec.Command(name, append(strings.Fields(proxy.flags), file)...))
	testkit.Must(r.t, err)
	r.t.Cleanup(process.Kill)
	testkit.Until(r.t, launch.Patience, name, func() bool {
		if !process.Runs() {
			r.t.Fatal(process.Tail())
		}
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return process
}

// A proxy passes on the close before the next heartbeat would reveal it. Guarantee L11.
func TestCrashBehindAProxy(t *testing.T) {
	testtier.Timed(t)
	for name := range httpProxies {
		t.Run(name, func(t *testing.T) {
			p, address := newRig(t, profile.Config{}).present(shortGrace), launch.Addresses(1)[0]
			p.startProxy(name, address)
			p.proxy = "http://" + address
			one, err1 := p.tryAttach(0, 0, "")
			two, err2 := p.tryAttach(1, 0, "")
			testkit.Must(p.t, errors.Join(err1, err2))
			began := time.Now()
			p.crash(one, two)
			if p.awaitExpiry(); time.Since(began) > 7*time.Second {
				t.Errorf("the session expired after %v", time.Since(began))
			}
		})
	}
}

// A holder survives the restart of its proxy, and is signaled before its successor if that stays down. Promise T5.
func TestProxyRestart(t *testing.T) {
	r, address := newRig(t, profile.Config{}), launch.Addresses(1)[0]
	proxy, next := r.startProxy("haproxy", address), r.session()
	user := profile.UserFor(profile.Lock)
	c, err := conclave.Dial(r.ctx, []string{"http://" + address}, conclave.WithUser(user.Name, user.Password))
	testkit.Must(r.t, err)
	defer c.Close()
	s, err := c.NewSession(r.ctx, conclave.WithTTL(time.Hour), conclave.WithReleaseOnDisconnect(8*time.Second))
	testkit.Must(r.t, err)
	hold, err := s.Mutex(mutex).Lock(r.ctx)
	testkit.Must(r.t, err)
	awaitDisconnected := func(want bool) {
		testkit.Until(r.t, launch.Patience, fmt.Sprint("disconnected=", want), func() bool {
			lease, err := r.Root.GetLease(r.ctx, s.ID())
			testkit.Must(r.t, err)
			return lease.Disconnected == want && (want || s.Remaining() > time.Minute)
		})
	}
	proxy.Kill()
	awaitDisconnected(true)
	proxy = r.startProxy("haproxy", address)
	awaitDisconnected(false)
	proxy.Kill()
	_, err = next.Mutex(mutex).Lock(r.ctx)
	if testkit.Must(r.t, err); hold.Held() {
		t.Error("two sessions hold the mutex")
	}
}
