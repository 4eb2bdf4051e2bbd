package runbooks

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/testtier"
	"github.com/conclavehq/conclave/test/launch"
	"github.com/conclavehq/conclave/test/manual"
	"github.com/conclavehq/conclave/test/profile"
)

// site is four hosts with the package installed. The first three are a cluster.
type site struct {
	t     *testing.T
	hosts []*host
	// addresses replaces those of the manual.
	addresses *strings.Replacer
	env       []string
}

type host struct {
	*site
	name, root, systemd string

	mu      sync.Mutex
	program string // the installed version
	process *launch.Process
}

// newSite starts the cluster with a program. settings are further lines of each configuration.
// They override the profile's.
func newSite(t *testing.T, program, settings string) *site {
	testtier.Slow(t)
	certificates, err := profile.New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var pairs []string
	for i, address := range launch.Addresses(12) {
		pairs = append(pairs, fmt.Sprintf("10.0.0.%d:%s", i/3+1, []string{"7400", "7401", "2379"}[i%3]), address)
	}
	s := &site{t: t, addresses: strings.NewReplacer(pairs...)}
	example := strings.ReplaceAll(manual.Blocks(t, "operations.md", "Deploying a cluster", 1)[0], "http://", "https://")
	for i := range 4 {
		h := &host{site: s, name: fmt.Sprint("n", i+1), root: t.TempDir(), program: program}
		flags, err := certificates.ServerFlags(h.name, "127.0.0.1")
		if err != nil {
			t.Fatal(err)
		}
		config := strings.Replace(example, "name: n1", "name: "+h.name, 1) + "listen-etcd-urls: https://10.0.0.1:2379\n" + settings
		config = strings.ReplaceAll(config, "urls: https://10.0.0.1", fmt.Sprint("urls: https://10.0.0.", i+1))
		for j := 0; j < len(flags); j += 2 {
			if key := strings.TrimPrefix(flags[j], "--") + ": "; !strings.Contains("\n"+settings, "\n"+key) {
				config += key + flags[j+1] + "\n"
			}
		}
		systemd := httptest.NewServer(http.HandlerFunc(h.systemctl))
		h.systemd = systemd.URL
		t.Cleanup(func() {
			h.kill()
			systemd.Close()
			if t.Failed() {
				t.Logf("%s logged:\n%s", h.name, h.current().Tail())
			}
		})
		h.run("mkdir -p /etc/conclave /var/lib/conclave /var/backups; cat >/etc/conclave/conclave.yaml <<END\n" + config + "END")
		s.hosts = append(s.hosts, h)
	}
	s.everywhere("systemctl start --no-block conclave")
	s.ready()
	// The third endpoint is a port for etcd's clients.
	endpoints := s.addresses.Replace("https://10.0.0.1:7400,https://10.0.0.2:7400,https://10.0.0.3:2379")
	ctx, cancel := context.WithTimeout(t.Context(), launch.Patience)
	defer cancel()
	if err := certificates.EnableAuth(ctx, strings.Split(endpoints, ",")[:1]); err != nil {
		t.Fatal(err)
	}
	s.env = append(certificates.Env(profile.Root()), "CONCLAVE_ENDPOINTS="+endpoints,
		manual.Path(t, map[string]string{"conclave": launch.Conclave.Path(t)}))
	return s
}

var hostPath = regexp.MustCompile(`/etc/conclave|/var/lib/conclave|/var/backups`)

func (h *host) localize(commands string) string {
	return `systemctl() { curl --silent --show-error --fail-with-body --noproxy '*' --data "$*" ` + h.systemd + "; }\n" +
		h.addresses.Replace(hostPath.ReplaceAllString(commands, h.root+"$0"))
}

// run executes commands on the host.
func (h *host) run(commands string) string {
	h.t.Helper()
	return manual.Run(h.t, h.root, h.env, h.localize(commands))
}

// try is run for commands that may fail.
func (h *host) try(commands string) (string, error) {
	return manual.Try(h.t.Context(), h.root, h.env, h.localize(commands))
}

// until repeats commands until they succeed.
func (h *host) until(commands string) {
	h.t.Helper()
	ctx, cancel := context.WithTimeout(h.t.Context(), launch.Patience)
	defer cancel()
	for out, err := h.try(commands); err != nil; out, err = h.try(commands) {
		if !pause.For(ctx, 200*time.Millisecond) {
			h.t.Fatalf("%s\n%v\n%s", commands, err, out)
		}
	}
}

// everywhere executes commands on the three members. Those for n1 get the name of each.
func (s *site) everywhere(commands string) {
	s.t.Helper()
	for _, h := range s.hosts[:3] {
		h.run(strings.ReplaceAll(commands, "--name n1", "--name "+h.name))
	}
}

func (s *site) ready() {
	s.t.Helper()
	for _, h := range s.hosts[:3] {
		if err := h.current().WaitReady(); err != nil {
			s.t.Fatal(err)
		}
	}
}

func (h *host) current() *launch.Process {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.process
}

func (h *host) install(program string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.program = program
}

func (h *host) kill() {
	if process := h.current(); process != nil {
		process.Kill()
	}
}

// systemctl serves the arguments of that command, for a unit of Type=notify.
func (h *host) systemctl(w http.ResponseWriter, r *http.Request) {
	arguments, err := io.ReadAll(r.Body)
	switch string(arguments) {
	case "stop conclave":
		err = h.stop()
	case "start --no-block conclave":
		err = h.start()
	case "restart conclave":
		err = h.stop()
		fallthrough
	case "start conclave":
		if err = errors.Join(err, h.start()); err == nil {
			err = h.current().WaitReady()
		}
	default:
		err = errors.Join(err, fmt.Errorf("unknown arguments %q", arguments))
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (h *host) start() (err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.process, err = launch.Start(exec.Command(h.program, "server", "--config-file", filepath.Join(h.root, "etc/conclave/conclave.yaml")))
	return err
}

func (h *host) stop() error {
	process := h.current()
	if process == nil || !process.Runs() {
		return nil
	}
	if code, err := process.End(syscall.SIGTERM); code != 0 || err != nil {
		return errors.Join(fmt.Errorf("exit code %d", code), err)
	}
	return nil
}
