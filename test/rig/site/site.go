// Package site provides the machines of docs/production.md, so that tests run the manual's commands unchanged.
//
// Each host has its own network, mounts and processes, with the manual's address and the package's files and
// user. The network has no route to the outside. Scripts stand in for ssh, systemctl and journalctl. It needs root.
package site

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

// Site is a workstation and the hosts of nodes.
type Site struct {
	Workstation *Host
	// Nodes are n1 to n3, at 10.0.0.1 to 10.0.0.3.
	Nodes []*Host

	t     *testing.T
	dir   string
	links int
	// regions is set if the nodes from n4 on are in a second region.
	regions bool
}

// New returns a site whose hosts have a program installed, but nothing configured. The workstation has the current one.
func New(t *testing.T, program string) *Site {
	testtier.Slow(t)
	if os.Geteuid() != 0 && os.Getenv("CI") == "" {
		t.Skip("needs root, for mount and network namespaces")
	}
	s := &Site{t: t, dir: t.TempDir()}
	s.Workstation = s.boot("workstation", launch.Conclave.Path(t))
	s.Workstation.Run("ip link add switch up type bridge; ip address add 10.0.0.100/24 dev switch; export SITE=" + s.dir)
	for i := range 3 {
		s.Nodes = append(s.Nodes, s.NewNode(i+1, program))
	}
	return s
}

// NewNode boots a new machine for a node. A former one with that number must be off.
func (s *Site) NewNode(number int, program string) *Host {
	h := s.boot(fmt.Sprint("n", number), program, "--pid", "--fork", "--kill-child", "--mount-proc")
	s.links++
	h.link = fmt.Sprint("port", s.links)
	bridge := "switch"
	if s.regions && number > 3 {
		bridge = "far"
	}
	s.Workstation.Run(fmt.Sprintf(`ip link add %[1]s up master %[4]s type veth peer name eth0 address 02:00:00:00:00:0%[3]d netns %[2]s
echo %[2]s >"$SITE/10.0.0.%[3]d.pid"`, h.link, h.pid, number, bridge))
	h.Run(fmt.Sprintf("ip address add 10.0.0.%d/24 dev eth0; ip link set eth0 up", number))
	return h
}

// prepare gives a host private copies of the directories that the manual changes, and installs the package's files.
const prepare = `ip link set lo up
for dir in /etc /usr/bin; do
  mkdir -p upper$dir work$dir
  mount -t overlay -o lowerdir=$dir,upperdir=$PWD/upper$dir,workdir=$PWD/work$dir overlay $dir
done
for dir in /var/lib /var/log /var/backups; do install -d .$dir; mount --bind .$dir $dir; done
install "$0"/test/rig/site/{ssh,systemctl,journalctl} /usr/bin
sh "$0"/deploy/package/preinstall.sh
install -D -m 644 "$0"/deploy/package/conclave.service /etc/systemd/system/conclave.service
install -D -m 640 -g conclave "$0"/deploy/package/conclave.yaml /etc/conclave/conclave.yaml
install -d -m 700 -o conclave /var/lib/conclave
echo booted
`

func (s *Site) boot(name, program string, isolation ...string) *Host {
	h := &Host{Name: name, Home: s.t.TempDir(), site: s}
	idle := "exec sleep 15m" // which also ends the hosts of a test that was killed
	if len(isolation) > 0 {
		idle = "sleep 15m & wait" // the first process must reap orphans
	}
	cmd := exec.Command("unshare", append(isolation, "--mount", "--net", "bash", "-euc", prepare+idle, manual.Root(s.t))...)
	cmd.Dir = h.Home
	var err error
	if h.machine, err = launch.Start(cmd); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(h.shutDown)
	for !strings.Contains(h.machine.Output(), "booted") {
		if !h.machine.Runs() || !pause.For(s.t.Context(), 20*time.Millisecond) {
			s.t.Fatalf("%s did not boot:\n%s", name, h.machine.Output())
		}
	}
	if h.pid = strconv.Itoa(h.machine.PID()); len(isolation) > 0 {
		child, err := exec.Command("ps", "-o", "pid=", "--ppid", h.pid).Output()
		if err != nil {
			s.t.Fatal(err)
		}
		h.pid = strings.TrimSpace(string(child))
	}
	h.Install(program)
	return h
}
