package console

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const demo launch.Program = "github.com/conclavehq/conclave/examples/demo"

// site is what a test file gets to know, in the variable CONSOLE_SITE.
type site struct {
	Nodes    []node `json:"nodes"`
	Binary   string `json:"binary"`
	AuditLog string `json:"auditLog"`
	EtcdURL  string `json:"etcdURL,omitempty"`
	// The rest is only set in the production profile.
	CA       string `json:"ca,omitempty"`
	Cert     string `json:"cert,omitempty"`
	Key      string `json:"key,omitempty"`
	Password string `json:"password,omitempty"`
}

type node struct {
	Name string `json:"name"`
	URL  string `json:"url"`
	PID  int    `json:"pid"`
}

func requireBrowser(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("starts processes")
	}
	_, err := exec.LookPath("chromium")
	if err == nil {
		_, err = os.Stat("../../../rpc/console/node_modules/playwright-core")
	}
	if err != nil && os.Getenv("CI") == "" {
		t.Skipf("install chromium and run make test/e2e/console: %v", err)
	}
}

// browse runs a test file with Node's test runner. env is for the CLI.
func browse(t *testing.T, file string, s site, env []string) {
	t.Helper()
	s.Binary = launch.Conclave.Path(t)
	encoded, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 8*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, "node", "--test-reporter=spec", "--test-name-pattern="+cmp.Or(os.Getenv("CONSOLE_RUN"), "."), filepath.Join("test", file))
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = "../../../rpc/console", t.Output(), t.Output(), time.Second
	cmd.Env = slices.Concat(launch.Environment(), env, []string{"CONSOLE_SITE=" + string(encoded), "NODE_EXTRA_CA_CERTS=" + s.CA})
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
}

func start(t *testing.T, cmd *exec.Cmd, env ...string) *launch.Process {
	t.Helper()
	cmd.Env = append(launch.Environment(), env...)
	p, err := launch.Start(cmd)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if p.Kill(); t.Failed() {
			t.Logf("%s:\n%s", filepath.Base(cmd.Path), p.Tail())
		}
	})
	return p
}

// startOpen starts a node without TLS and authentication.
func startOpen(t *testing.T) (site, []string) {
	t.Helper()
	audit := filepath.Join(t.TempDir(), "audit.json")
	n := profile.ForTest(t, profile.Config{
		Open: true, EtcdPort: true, Names: []string{"default"},
		Flags: []string{"--audit-log", audit, "--host-whitelist", "127.0.0.1,console.test"},
	}).Nodes[0]
	return site{AuditLog: audit, EtcdURL: n.EtcdURL, Nodes: []node{{n.Name, n.ClientURL, n.PID()}}}, []string{"CONCLAVE_ENDPOINTS=" + n.ClientURL}
}

func TestOpenNode(t *testing.T) {
	requireBrowser(t)
	s, env := startOpen(t)
	start(t, exec.Command(demo.Path(t), "-endpoints", s.Nodes[0].URL))
	browse(t, "open.test.js", s, env)
}

// TestEmptyNode runs the files whose tests create all that they need.
func TestEmptyNode(t *testing.T) {
	requireBrowser(t)
	for _, name := range []string{"dialogs", "findings", "input"} {
		t.Run(name, func(t *testing.T) {
			s, env := startOpen(t)
			browse(t, name+".test.js", s, env)
		})
	}
}

// startProduction starts three nodes in the production profile, with a user ada who has a narrow role.
func startProduction(t *testing.T, flags ...string) (site, []string) {
	t.Helper()
	return startProfile(t, profile.Config{Flags: flags})
}

// startProfile is startProduction for any cluster.
func startProfile(t *testing.T, cfg profile.Config) (site, []string) {
	t.Helper()
	s := site{AuditLog: filepath.Join(t.TempDir(), "audit.json"), Password: profile.Root().Password}
	cfg.Flags = append(cfg.Flags, "--audit-log", s.AuditLog, "--bcrypt-cost", "4")
	c := profile.ForTest(t, cfg)
	s.CA, s.Cert, s.Key = c.ClientFiles()
	for _, n := range c.Nodes {
		s.Nodes = append(s.Nodes, node{n.Name, n.URL(profile.ClientPort), n.PID()})
	}
	for _, p := range []conclave.Permission{
		{Namespace: "default", Thing: "mutex", Prefix: "ledger/", Rights: []string{"read"}},
		{Namespace: "default", Thing: "mutex", Prefix: "payouts/", Rights: []string{"admin"}},
		{Namespace: "default", Thing: "queue", Name: "emails", Rights: []string{"read"}},
		{Namespace: "default", Thing: "key", Prefix: "config/mailer/", Rights: []string{"read", "write"}},
	} {
		if err := c.Root.GrantPermission(t.Context(), "narrow", p); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Root.AddUser(t.Context(), "ada", s.Password, "narrow"); err != nil {
		t.Fatal(err)
	}
	return s, c.CLIEnv(profile.ClientPort, profile.Root())
}

func TestProductionProfile(t *testing.T) {
	requireBrowser(t)
	s, env := startProduction(t, "--auth-token-ttl", "3600")
	start(t, exec.Command(demo.Path(t), "-endpoints", s.Nodes[0].URL+","+s.Nodes[1].URL+","+s.Nodes[2].URL), env...)
	browse(t, "production.test.js", s, env)
}

func TestPlacement(t *testing.T) {
	requireBrowser(t)
	s, env := startProfile(t, profile.Config{
		Size: 4, Flags: []string{"--data-shards", "4", "--auth-token-ttl", "3600"},
		NodeFlags: func(node int) []string { return []string{"--zone", fmt.Sprint("z", node%3)} },
	})
	browse(t, "placement.test.js", s, env)
}

func TestLoginExpires(t *testing.T) {
	requireBrowser(t)
	s, env := startProduction(t, "--auth-token-ttl", "20")
	browse(t, "login.test.js", s, env)
}
