package discovery

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// installed returns the path of a program from Debian. Outside of CI, it skips the test without it.
func installed(t *testing.T, name string) string {
	path, err := exec.LookPath(name)
	if err != nil {
		path, err = exec.LookPath("/usr/sbin/" + name)
	}
	if err != nil && os.Getenv("CI") == "" {
		t.Skipf("needs %s, such as Debian's", name)
	}
	testkit.Must(t, err)
	return path
}

// consumer is a program that discovers the service web. It returns the IP addresses of the instances
// that it uses, and its errors.
type consumer func() []string

// setup has what the manual's configurations refer to.
type setup struct {
	*cluster
	// webPort is the port of all instances.
	webPort string
}

// start starts a server that ends with the test.
func start(t *testing.T, program string, args ...string) *launch.Process {
	process, err := launch.Start(exec.Command(installed(t, program), args...))
	testkit.Must(t, err)
	t.Cleanup(func() {
		if process.Kill(); t.Failed() {
			t.Logf("%s:\n%s", program, process.Tail())
		}
	})
	return process
}

func write(t *testing.T, dir, name, text string) string {
	path := filepath.Join(dir, name)
	testkit.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address) // the test's own
	return port
}

// dig runs the manual's query for a name at a server, and returns the lines of its output.
func dig(t *testing.T, server, name string, options ...string) []string {
	for line := range strings.Lines(printed(t, "sh", "dig @", "8600", portOf(server))) {
		if strings.Contains(line, " "+name) {
			args := append([]string{"-r"}, strings.Fields(line)[1:]...) // -r ignores ~/.digrc
			out, err := exec.Command(installed(t, "dig"), append(args, options...)...).CombinedOutput()
			if err != nil {
				return []string{fmt.Sprintf("%v: %s", err, out)}
			}
			return strings.Split(strings.TrimSpace(string(out)), "\n")
		}
	}
	t.Fatal("the manual has no query for", name)
	return nil
}

func (s setup) dig() consumer {
	return func() []string { return dig(s.t, s.dns[0], "web.service.conclave") }
}

// unbound rejects all other names than the manual's, and sends only from loopback, so it cannot contact
// the root servers. Strict QNAME minimization fails if a name above a service is NXDOMAIN.
func (s setup) unbound() consumer {
	dir, address := s.t.TempDir(), launch.Addresses(1)[0]
	start(s.t, "unbound", "-d", "-c", write(s.t, dir, "unbound.conf", fmt.Sprintf(`
server:
    interface: 127.0.0.1@%s
    outgoing-interface: 127.0.0.1
    do-ip6: no
    local-zone: "." refuse
    local-zone: "conclave." transparent
    qname-minimisation-strict: yes
    use-caps-for-id: yes
    username: ""
    chroot: ""
    pidfile: ""
    directory: %q
    use-syslog: no
remote-control:
    control-enable: no
`, portOf(address), dir)+printed(s.t, "unbound", "stub-zone", "8600", portOf(s.dns[0]))))
	return func() []string { return dig(s.t, address, "web.service.conclave") }
}

func (s setup) nginx() consumer {
	dir, address := s.t.TempDir(), launch.Addresses(1)[0]
	config := "daemon off; master_process off; pid nginx.pid; events {}\nhttp {\naccess_log off;\n"
	for _, module := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		config += module + "_temp_path " + module + ";\n"
	}
	config += printed(s.t, "nginx", "proxy_pass", "8081", portOf(address), "8600", portOf(s.dns[0]), "8080", s.webPort) + "}\n"
	start(s.t, "nginx", "-p", dir, "-e", "stderr", "-c", write(s.t, dir, "nginx.conf", config))
	return func() []string { return requests(address) }
}

func (s setup) haproxy() consumer {
	address := launch.Addresses(1)[0]
	config := printed(s.t, "haproxy", "server-template", "8082", portOf(address), "8600", portOf(s.dns[0]))
	start(s.t, "haproxy", "-db", "-n", "100", "-f", write(s.t, s.t.TempDir(), "haproxy.cfg", config))
	return func() []string { return requests(address) }
}

// prometheus reports the targets whose last scrape succeeded, and all others as errors.
func (s setup) prometheus() consumer {
	dir, address := s.t.TempDir(), launch.Addresses(1)[0]
	ca, cert, key := s.ClientFiles()
	const files = "/etc/prometheus/conclave/"
	config := "global: {scrape_interval: 1s}\n" + printed(s.t, "yaml", "http_sd_configs",
		"7400", portOf(strings.TrimPrefix(s.Nodes[0].URL(profile.ClientPort), "https://")),
		files+"password", write(s.t, dir, "password", prometheusUser.Password), files+"ca.pem", ca, files+"client.pem", cert, files+"client-key.pem", key)
	start(s.t, "prometheus", "--config.file", write(s.t, dir, "prometheus.yaml", config),
		"--storage.tsdb.path", filepath.Join(dir, "data"), "--web.listen-address", address)
	return func() (ips []string) {
		var response struct {
			Data struct {
				ActiveTargets []struct {
					Health string
					Labels map[string]string
				}
			}
		}
		if body := get("http://" + address + "/api/v1/targets"); json.Unmarshal([]byte(body), &response) != nil {
			return []string{body}
		}
		for _, target := range response.Data.ActiveTargets {
			ip := strings.TrimSuffix(target.Labels["instance"], ":"+s.webPort)
			if target.Health != "up" || target.Labels["zone"] != "eu-1" {
				ip = fmt.Sprint(target)
			}
			ips = append(ips, ip)
		}
		return ips
	}
}

var prometheusUser = profile.NamedUser("prometheus", profile.ReadServices)

var plainClient = http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}

// get returns the body of a response, or an error as text.
func get(url string) string {
	response, err := plainClient.Get(url)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return fmt.Sprint(response.Status, " ", err)
	}
	return string(body)
}

// requests sends requests through a proxy, and returns which instances responded. It stops at an error.
func requests(proxy string) (ips []string) {
	for range 60 {
		ip := get("http://" + proxy)
		if ips = append(ips, ip); net.ParseIP(ip) == nil {
			break
		}
	}
	return ips
}
