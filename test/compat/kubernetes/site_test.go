package kubernetes

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/version"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// releasedImage is the image of the last release.
const releasedImage = "conclave:" + launch.LastVersion

// site is a Kubernetes cluster with real controllers, in which the test runs the pods of the
// namespace conclave.
type site struct {
	outputs sync.Map // the output that the manual shows, by commands
	*machine
	release     string
	images      map[string]string // their programs
	variables   []string          // of the manual's commands
	client      *http.Client
	server      string
	controllers *launch.Process
	addresses   *regexp.Regexp

	mu        sync.Mutex // protects what follows
	podPorts  ports
	processes map[string]*launch.Process // the latest of each pod
}

// deployTool returns the path of a program from .ci/deploy-tools.
func deployTool(t *testing.T, name string) string {
	dir := os.Getenv("CONCLAVE_TEST_DEPLOY_TOOLS")
	if dir == "" {
		if os.Getenv("CI") != "" {
			t.Fatal("needs CONCLAVE_TEST_DEPLOY_TOOLS")
		}
		t.Skip("needs CONCLAVE_TEST_DEPLOY_TOOLS")
	}
	return filepath.Join(dir, name)
}

// newSite creates a kubeadm cluster on Conclave, for a Helm release with the given name. It builds
// the last release only if the test names its image.
func newSite(t *testing.T, machines int, release string, oldImages ...string) *site {
	images := map[string]string{"conclave:" + version.Version: rig.Conclave.Path(t), "rclone/rclone:1.73.3": deployTool(t, "rclone")}
	for _, image := range oldImages {
		images[image] = launch.Release(t, launch.LastRelease())
	}
	helm := deployTool(t, "helm")
	all := newMachines(t, machines, manual.Blocks(t, "kubeadm.md", "Creating a cluster", 1)[0])
	m := all[0]
	m.write(apiManifest, strings.Replace(m.read(apiManifest), "- kube-apiserver\n",
		"- kube-apiserver\n    - --feature-gates=PodTopologyLabelsAdmission=true\n", 1))
	form(all)
	wantPrograms(t, all, true)
	s := &site{
		machine: m, release: release, server: m.localize("https://10.0.0.1:6443"),
		images: images,
		variables: append(m.env(), strings.Replace(m.path, "=", "="+filepath.Dir(helm)+":", 1),
			"IMAGE=conclave", "VERSION="+launch.LastVersion, "NEW_VERSION="+version.Version),
		addresses: regexp.MustCompile(fmt.Sprintf(
			`//(?:(%[1]s-\d)\.%[1]s-nodes(?:\.conclave\.svc)?|(%[1]s)|0\.0\.0\.0|127\.0\.0\.1):(7400|7401|7403|2379)\b`, release)),
		podPorts: make(ports), processes: make(map[string]*launch.Process),
	}
	testkit.Must(t, os.Symlink(filepath.Join(manual.Root(t), "deploy"), filepath.Join(s.root, "deploy")))
	s.connect()
	var nodes string
	for _, zone := range zones {
		nodes += fmt.Sprintf("---\napiVersion: v1\nkind: Node\nmetadata: {name: %s, labels: {topology.kubernetes.io/zone: %[1]s}}\n", zone)
	}
	s.write("nodes.yaml", nodes)
	s.step("kubectl create -f nodes.yaml")

	var err error
	s.controllers, err = launch.Start(exec.Command(program(t, "kube-controller-manager"),
		"--kubeconfig="+filepath.Join(s.root, "kubeconfig"), "--secure-port=0", "--leader-elect=false", "--kube-api-qps=200",
		"--controllers=statefulset,job,disruption,garbagecollector,serviceaccount,pvc-protection,deployment,replicaset,root-ca-cert-publisher"))
	testkit.Must(t, err)
	var kubelet sync.WaitGroup
	kubelet.Go(func() { s.runPods(t.Context()) })
	t.Cleanup(func() {
		s.controllers.Kill()
		if kubelet.Wait(); t.Failed() {
			s.processes["the controllers"] = s.controllers
			for name, process := range s.processes {
				t.Logf("%s logged:\n%s", name, process.Tail())
			}
		}
	})
	return s
}

// connect sets the client of the API server.
func (s *site) connect() {
	type user struct {
		Cert []byte `json:"client-certificate-data"`
		Key  []byte `json:"client-key-data"`
	}
	var config struct{ Users []struct{ User user } }
	testkit.Must(s.t, json.Unmarshal([]byte(s.step("kubectl config view --raw -o json")), &config))
	pair, err := tls.X509KeyPair(config.Users[0].User.Cert, config.Users[0].User.Key)
	testkit.Must(s.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(s.read("/etc/kubernetes/pki/ca.crt")))
	s.client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}}, ForceAttemptHTTP2: true,
	}}
}

var errGone = errors.New("the object does not exist, or is being deleted")

// call sends a request about a core object of the namespace. into may be nil.
func (s *site) call(method, path, body string, into any) error {
	request, err := http.NewRequest(method, s.server+"/api/v1/namespaces/conclave/"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	if method == "PATCH" {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	response, err := s.client.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	switch {
	case response.StatusCode == http.StatusNotFound, response.StatusCode == http.StatusConflict:
		return fmt.Errorf("%s %s: %w", method, path, errGone)
	case response.StatusCode/100 != 2:
		return fmt.Errorf("%s %s: %s", method, path, text)
	case err != nil || into == nil:
		return err
	}
	return json.Unmarshal(text, into)
}

// address moves the URLs in a text that a pod uses to loopback ports. The Service leads to the first pod.
func (s *site) address(pod, text string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	text = strings.ReplaceAll(text, "https://kubernetes.default.svc", s.server)
	return s.addresses.ReplaceAllStringFunc(text, func(address string) string {
		parts, host := s.addresses.FindStringSubmatch(address), pod
		if parts[1] != "" {
			host = parts[1]
		} else if parts[2] != "" {
			host = s.release + "-0"
		}
		return "//" + s.podPorts.of(host+":"+parts[3])
	})
}

func (s *site) process(pod string) *launch.Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.processes[pod]
}

// kubectlExec makes `kubectl exec POD -- conclave ARG...` run the pod's program with its variables.
const kubectlExec = `kubectl() {
  if [ "$1" != exec ]; then timeout 100 kubectl --warnings-as-errors "$@"; return; fi
  mapfile -d '' words <"pods/$2/exec"
  env "${words[@]}" --timeout=30s "${@:5}"
}
`

// outputBlocks has the sections of production.md and backup.md, and which of their blocks is the output of the one before.
var outputBlocks = map[string]int{"Install the chart": 3, "Connect an application": 2, "Copy backups off-site": 2, "Restore the volumes": 1}

// blocks returns the blocks of a section except for its output, which step checks.
func (s *site) blocks(heading string, want int) []string {
	s.t.Helper()
	output, found := outputBlocks[heading]
	if !found {
		return manual.Blocks(s.t, "kubernetes.md", heading, want)
	}
	page := "production.md"
	if heading == "Restore the volumes" {
		page = "backup.md"
	}
	blocks := manual.Blocks(s.t, page, heading, want+1)
	s.outputs.Store(blocks[output-1], blocks[output])
	return slices.Delete(blocks, output, output+1)
}

// openInstallation is the manual's installation with auth.required=false.
func (s *site) openInstallation() string {
	return strings.NewReplacer("auth.required=true", "auth.required=false", "\nconfigured\n", "\n").Replace(strings.Join(s.blocks("Install the chart", 3), ""))
}

// try executes commands with the manual's variables and its function `change`.
func (s *site) try(commands string) (string, error) {
	change := strings.Replace(s.blocks("Install the chart", 3)[1], "conclave", s.release, 1)
	return manual.Try(s.t.Context(), s.root, s.variables, kubectlExec+change+s.address("", commands))
}

// step executes commands that must succeed, and whose output must match the patterns.
func (s *site) step(commands string, patterns ...string) string {
	s.t.Helper()
	began := time.Now()
	out, err := s.try(commands)
	s.t.Logf("%.1f s: %.80q", time.Since(began).Seconds(), commands)
	if err = errors.Join(err, match(out, patterns...)); err != nil {
		s.t.Fatalf("%s\n%v\n%s", commands, err, out)
	}
	if want, found := s.outputs.Load(commands); found {
		manual.Expect(s.t, out, want.(string))
	}
	return out
}

// eventually repeats a step until it succeeds.
func (s *site) eventually(commands string, patterns ...string) {
	s.t.Helper()
	await(s.t, s.controllers, func(context.Context) error {
		out, err := s.try(commands)
		if err = errors.Join(err, match(out, patterns...)); err != nil {
			return fmt.Errorf("%s\n%w\n%s", commands, err, out)
		}
		return nil
	})
}

// rejected executes commands that must fail with a message.
func (s *site) rejected(commands, message string) {
	s.t.Helper()
	if out, err := s.try(commands); err == nil || !strings.Contains(out, message) {
		s.t.Fatalf("%s: %v, want a failure with %q:\n%s", commands, err, message, out)
	}
}

func match(text string, patterns ...string) error {
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(text) {
			return fmt.Errorf("the output does not match %q", pattern)
		}
	}
	return nil
}

// cli returns the command that runs the CLI in a pod.
func (s *site) cli(pod int, args string) string {
	return fmt.Sprintf("kubectl exec %s-%d -- conclave %s", s.release, pod, args)
}

// healthy waits until the cluster has so many voters, each of which is ready and serves the greeting.
func (s *site) healthy(voters int, greeting string) {
	s.t.Helper()
	s.eventually(s.cli(0, "member list")+" | grep -v joining | grep -cw started", fmt.Sprintf("^%d\n", voters))
	s.step("kubectl rollout status statefulset " + s.release)
	for i := range voters {
		s.eventually(s.cli(i, "get greeting --print-value-only"), "^"+greeting+"$")
	}
}
