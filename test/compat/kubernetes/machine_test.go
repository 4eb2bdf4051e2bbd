package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// patience bounds the start of an API server on a busy machine.
const patience = 3 * time.Minute

// program returns the path of one of Kubernetes' programs.
func program(t *testing.T, name string) string {
	dir := os.Getenv("CONCLAVE_TEST_KUBERNETES")
	if dir == "" || os.Geteuid() != 0 {
		if os.Getenv("CI") != "" {
			t.Fatal("needs root and CONCLAVE_TEST_KUBERNETES")
		}
		t.Skip("needs root and CONCLAVE_TEST_KUBERNETES")
	}
	return filepath.Join(dir, name)
}

// ports gives each address of the manual a free loopback address.
type ports map[string]string

func (p ports) of(address string) string {
	if p[address] == "" {
		p[address] = launch.Addresses(1)[0]
	}
	return p[address]
}

// machine is a control plane node that kubeadm has set up.
type machine struct {
	t          *testing.T
	name, ip   string
	root, path string
	ports      ports
	pods       map[string]*staticPod // by manifest
}

type staticPod struct {
	manifest string
	*launch.Process
}

// newMachines runs kubeadm for some nodes. configuration is a ClusterConfiguration. Only the first
// node has an API server. No pod runs yet.
func newMachines(t *testing.T, count int, configuration string) []*machine {
	path := manual.Path(t, map[string]string{
		"kubeadm": program(t, "kubeadm"), "kubectl": program(t, "kubectl"), "kube-apiserver": program(t, "kube-apiserver"),
		"etcdctl": rig.Etcdctl.Path(t), "etcdutl": rig.Etcdutl.Path(t), "conclave": rig.Conclave.Path(t),
	})
	shared := make(ports)
	var all []*machine
	for i := range count {
		m := &machine{
			t: t, name: fmt.Sprint("cp", i+1), ip: fmt.Sprint("10.0.0.", i+1), root: t.TempDir(), path: path, ports: shared,
			pods: make(map[string]*staticPod),
		}
		t.Cleanup(m.kill)
		m.write("/kubeadm.yaml", fmt.Sprintf("apiVersion: kubeadm.k8s.io/v1beta4\nkind: InitConfiguration\n"+
			"localAPIEndpoint: {advertiseAddress: %s}\nnodeRegistration: {name: %s, criSocket: 'unix:///none'}\n---\n"+
			"%skubernetesVersion: v1.34.3\nencryptionAlgorithm: ECDSA-P256\napiServer: {certSANs: [127.0.0.1]}\n", m.ip, m.name, configuration))
		phases := []string{"certs all", "kubeconfig super-admin", "control-plane apiserver", "etcd local"}
		if i > 0 {
			m.run("mkdir -p /etc/kubernetes/pki/etcd; cp $FIRST/etc/kubernetes/pki/etcd/ca.* /etc/kubernetes/pki/etcd/", "FIRST="+all[0].root)
			phases = []string{"certs etcd-server", "certs etcd-peer", "certs etcd-healthcheck-client", "etcd local"}
			m.write("/etc/kubernetes/manifests/kube-apiserver.yaml", "") // for the manual's commands
		}
		for _, phase := range phases {
			manual.Run(t, m.root, []string{path}, "kubeadm --rootfs . init phase "+phase+" --config /kubeadm.yaml")
		}
		m.run("mkdir -p /var/backups")
		all = append(all, m)
	}
	return all
}

func (m *machine) read(path string) string {
	m.t.Helper()
	text, err := os.ReadFile(filepath.Join(m.root, path))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.t.Fatal(err)
	}
	return string(text)
}

func (m *machine) write(path, text string) {
	m.t.Helper()
	path = filepath.Join(m.root, path)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		m.t.Fatal(err)
	}
}

var (
	machinePath    = regexp.MustCompile(`(^|[ ="\n])(/etc/kubernetes|/var/lib/etcd|/var/backups)`)
	machineAddress = regexp.MustCompile(`(10\.0\.0\.\d|127\.0\.0\.1):(2379|2380|2381|6443)\b`)
)

// localize moves the paths and addresses in a text to where this machine has them.
func (m *machine) localize(text string) string {
	text = machinePath.ReplaceAllString(text, "${1}"+m.root+"${2}")
	return machineAddress.ReplaceAllStringFunc(text, func(address string) string {
		if strings.HasPrefix(address, "127.") {
			address = m.name + " " + address
		}
		return m.ports.of(address)
	})
}

// run executes commands on the machine. Those that the manual prints for cp1 get its own name and URL.
func (m *machine) run(commands string, env ...string) string {
	m.t.Helper()
	commands = strings.ReplaceAll(commands, "--name cp1 --initial-advertise-peer-urls https://10.0.0.1:",
		"--name "+m.name+" --initial-advertise-peer-urls https://"+m.ip+":")
	return manual.Run(m.t, m.root, append(m.env(), env...), m.script(commands))
}

// insist repeats commands until they succeed.
func (m *machine) insist(commands string) (out string) {
	m.t.Helper()
	await(m.t, m.pods["etcd.yaml"].Process, func(ctx context.Context) (err error) {
		if out, err = manual.Try(ctx, m.root, m.env(), m.script(commands)); err != nil {
			return fmt.Errorf("%s: %w: %s", commands, err, out)
		}
		return nil
	})
	return out
}

// script returns commands for this machine, after the manual's variables.
func (m *machine) script(commands string) string {
	return m.localize(manual.Blocks(m.t, "kubeadm.md", "Replacing etcd in a kubeadm cluster", 1)[0] + commands)
}

func (m *machine) env() []string {
	return []string{m.path, "HOME=" + m.root, "KUBECONFIG=" + filepath.Join(m.root, "kubeconfig")}
}

// kubelet stops and starts the static pods whose manifests have changed.
func (m *machine) kubelet() {
	m.t.Helper()
	for _, name := range []string{"kube-apiserver.yaml", "etcd.yaml"} {
		manifest, pod := m.read("/etc/kubernetes/manifests/"+name), m.pods[name]
		if pod != nil && pod.manifest != manifest {
			signal := syscall.SIGTERM
			if name != "etcd.yaml" {
				signal = syscall.SIGKILL // it would wait a minute for its watches
			}
			if _, err := pod.End(signal); err != nil {
				m.t.Fatal(err)
			}
			delete(m.pods, name)
		}
		if m.pods[name] == nil && manifest != "" {
			m.pods[name] = &staticPod{manifest, m.start(manifest)}
		}
	}
}

func (m *machine) start(manifest string) *launch.Process {
	m.t.Helper()
	var pod struct {
		Spec struct {
			Containers []struct {
				Image   string
				Command []string
			}
		}
	}
	if err := yaml.Unmarshal([]byte(m.localize(manifest)), &pod); err != nil {
		m.t.Fatal(err)
	}
	container := pod.Spec.Containers[0]
	cmd := &exec.Cmd{Args: container.Command, Dir: m.root}
	switch {
	case strings.HasPrefix(container.Image, "registry.example.com/conclave/etcd:"):
		cmd.Path = rig.Conclave.Path(m.t) // called as etcd
	case strings.Contains(container.Image, "/etcd:"):
		cmd.Path = rig.Etcd.Path(m.t)
	default:
		cmd.Path = program(m.t, "kube-apiserver")
		_, port, _ := strings.Cut(m.ports.of(m.ip+":6443"), ":")
		// Without the reconciler it has no short lease, whose expiry the migration would have to await.
		cmd.Args = append(cmd.Args, "--bind-address=127.0.0.1", "--secure-port="+port, "--endpoint-reconciler-type=none")
		m.write("/kubeconfig", m.localize(m.read("/etc/kubernetes/super-admin.conf")))
	}
	process, err := launch.Start(cmd)
	if err != nil {
		m.t.Fatal(err)
	}
	return process
}

func (m *machine) kill() {
	for name, pod := range m.pods {
		pod.Kill()
		if m.t.Failed() {
			m.t.Logf("%s on %s logged:\n%s", name, m.name, pod.Tail())
		}
	}
}

// ready waits until the probes of the machine's pods succeed.
func (m *machine) ready() {
	m.t.Helper()
	if pod := m.pods["etcd.yaml"]; pod != nil {
		probe(m.t, pod.Process, m.localize("http://127.0.0.1:2381/livez"))
		probe(m.t, pod.Process, m.localize("http://127.0.0.1:2381/readyz"))
		m.insist("etcdctl endpoint status") // etcd can pass its probes seconds before it serves clients
	}
	if pod := m.pods["kube-apiserver.yaml"]; pod != nil {
		await(m.t, pod.Process, func(ctx context.Context) error {
			out, err := manual.Try(ctx, m.root, m.env(), "kubectl get --raw /readyz && kubectl get namespace default")
			if err != nil {
				return fmt.Errorf("%w: %s", err, out)
			}
			return nil
		})
	}
}

// probe waits until a URL of a process responds with 200.
func probe(t *testing.T, process *launch.Process, url string) {
	t.Helper()
	await(t, process, func(context.Context) error {
		response, err := (&http.Client{Timeout: 5 * time.Second}).Get(url)
		if err != nil {
			return err
		}
		defer func() { _ = response.Body.Close() }()
		if response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s: %s", url, response.Status)
		}
		return nil
	})
}

// await repeats a check until it succeeds, while a process runs.
func await(t *testing.T, process *launch.Process, check func(context.Context) error) {
	t.Helper()
	ctx := testkit.Within(t, patience)
	var err error
	testkit.Poll(patience, func() bool { err = check(ctx); return err == nil || !process.Runs() })
	if err != nil {
		t.Fatalf("%v; the process logged:\n%s", err, process.Tail())
	}
}
