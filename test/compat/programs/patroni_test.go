package programs

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/test/compat/rig"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// python is the system's, because the user postgres must be able to run it.
const python = "/usr/bin/python3"

// patroni is an installation of Patroni with its configuration and data.
type patroni struct {
	dir, postgresBin string
	// owner is nil unless the tests run as root, which PostgreSQL rejects.
	owner *syscall.Credential
}

func installPatroni(t *testing.T) *patroni {
	initdb := "/usr/lib/postgresql/*/bin/initdb"
	if found, _ := filepath.Glob(initdb); len(found) > 0 { // the pattern is valid
		initdb = found[len(found)-1]
	}
	require(t, python, initdb)
	dir, err := os.MkdirTemp("", "conclave-patroni-") // other users cannot enter t.TempDir
	testkit.Must(t, err)
	t.Cleanup(func() { testkit.Must(t, os.RemoveAll(dir)) })
	p := &patroni{dir: dir, postgresBin: filepath.Dir(initdb)}
	if os.Geteuid() == 0 {
		owner, err := user.Lookup("postgres")
		testkit.Must(t, err)
		p.owner = new(syscall.Credential)
		_, err = fmt.Sscan(owner.Uid+" "+owner.Gid, &p.owner.Uid, &p.owner.Gid)
		testkit.Must(t, err)
		testkit.Must(t, os.Chown(dir, int(p.owner.Uid), int(p.owner.Gid)))
	}
	install(t, python, "-m", "pip", "install", "--no-deps", "--target", filepath.Join(dir, "lib"), "--requirement", "testdata/requirements.txt")
	return p
}

// configure writes the configuration, and returns PostgreSQL's address. Patroni gets only the first node, so it
// needs the member list to find the others.
func (p *patroni) configure(t *testing.T, c *profile.Cluster, u profile.User) string {
	ca, cert, key := c.ClientFiles()
	addresses := launch.Addresses(2)
	values := map[string]string{
		"DIR": p.dir, "BIN": p.postgresBin, "POSTGRES": addresses[0], "API": addresses[1], "USER": u.Name, "PASSWORD": u.Password,
		"ETCD": strings.TrimPrefix(c.Nodes[0].URL(profile.EtcdPort), "https://"),
	}
	for name, from := range map[string]string{"ca.pem": ca, "cert.pem": cert, "key.pem": key, "patroni.yaml": "testdata/patroni.yaml"} {
		text, err := os.ReadFile(from)
		testkit.Must(t, err)
		testkit.Must(t, os.WriteFile(filepath.Join(p.dir, name), []byte(os.Expand(string(text), func(v string) string { return values[v] })), 0o644))
	}
	return addresses[0]
}

func (p *patroni) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Env = p.dir, []string{"PATH=/usr/bin:/bin:" + p.postgresBin, "HOME=" + p.dir, "PYTHONPATH=" + filepath.Join(p.dir, "lib")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.owner}
	return cmd
}

func (p *patroni) run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := p.command(testkit.Within(t, 2*rig.Patience), program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", args, err, out)
	}
	return string(out)
}

func TestPatroniKeepsItsPrimary(t *testing.T) {
	p := installPatroni(t)
	c, u := startCluster(t)
	database := "postgresql://postgres@" + p.configure(t, c, u)
	daemon, err := launch.Start(p.command(context.Background(), python, "lib/bin/patroni", "patroni.yaml"))
	testkit.Must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("Patroni:\n%s", daemon.Tail())
		}
		if _, err := daemon.End(syscall.SIGTERM); err != nil {
			t.Error(err, p.command(context.Background(), p.postgresBin+"/pg_ctl", "stop", "-D", "data", "-m", "immediate").Run())
		}
	})
	logged := func(text string) int { return strings.Count(daemon.Output(), text) }
	const cycle, refresh = "the leader with the lock", "Retrieved list of machines"

	steps, firstRefreshes := 0, 0
	maintain(t, c, func(step string) {
		before := logged(cycle)
		testkit.Eventually(t, rig.Patience, func(context.Context) error {
			if logged(cycle) < before+2 {
				return fmt.Errorf("the leader key was not renewed after %s", step)
			}
			return nil
		})
		if steps++; steps == 1 {
			firstRefreshes = logged(refresh)
		}
		p.run(t, p.postgresBin+"/psql", database, "--command", "CREATE TABLE step"+strconv.Itoa(steps)+" ()")
		if !c.Nodes[0].Runs() {
			return
		}
		// Each call reads the member list, and then the keys.
		if out := p.run(t, python, "lib/bin/patronictl", "--config-file", "patroni.yaml", "list"); !strings.Contains(out, "Leader") {
			t.Fatalf("patronictl after %s:\n%s", step, out)
		}
	})
	if logged(refresh) == firstRefreshes {
		t.Error("Patroni never refreshed its member list")
	}
	for line := range strings.Lines(strings.ToLower(daemon.Output())) {
		if strings.Contains(line, "demot") || strings.Contains(line, "old known term") {
			t.Errorf("Patroni logged: %s", line)
		}
	}
}
