//go:build linux

package shop

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

func TestShop(t *testing.T) {
	next := filepath.Join(t.TempDir(), "conclave")
	manual.Run(t, manual.Root(t), nil, "make build VERSION=99.0.0 PROGRAM="+next)
	s := open(t)
	s.serves("its start")
	s.killPrograms()
	s.loseNode()
	for _, step := range manual.Blocks(t, "maintenance.md", "Replace the CA", 3) {
		s.Workstation.Run(step)
		s.serves("a step of the CA's rotation")
	}
	s.switchDatabase()
	s.upgrade(next)
	s.damageReplica()
	s.reconcile(`stats=$(conclave -n shop queue stats receipts); echo "$stats"; grep " $payments enqueued, $payments acked" <<<"$stats"`)

	s.startPrograms()
	s.startCustomers()
	s.restoreOffsite()
	s.failOver()
	s.reconcile(sql("SELECT count(*) FROM receipts") + " | grep -x $payments") // a replay also repeats jobs
}

// killPrograms kills one instance of each program, and then the other, so that it also kills the leader.
func (s *shop) killPrograms() {
	for instance := range 2 {
		for program := range s.programs {
			s.programs[program][instance].Kill()
		}
		s.serves("a kill of each program")
		for program := range s.programs {
			s.start(program, instance)
		}
		s.serves("their restart")
	}
}

func (s *shop) loseNode() {
	s.Workstation.Run("conclave move-leader n2")
	s.Nodes[1].PowerOff()
	s.serves("the loss of the leader's machine")
	s.Nodes[1] = s.NewNode(2, launch.Conclave.Path(s.t))
	s.Workstation.Run(manual.Blocks(s.t, "operations.md", "Replacing a node", 1)[0])
	s.AwaitVoters(3)
}

// switchDatabase promotes the standby. The name moves last, so programs first reconnect to a read-only server.
func (s *shop) switchDatabase() {
	if code, err := s.primary.End(syscall.SIGINT); code != 0 || err != nil {
		s.t.Fatalf("the primary ended with code %d: %v", code, err)
	}
	s.Workstation.Run(asPostgres + "touch /var/lib/db/2/standby.signal")
	s.startDatabase(2)
	s.Workstation.Run(`psql -h 127.0.0.3 -U postgres -c 'SELECT pg_promote()'; sed -i 's/127.0.0.2 db/127.0.0.3 db/' /etc/hosts`)
	s.serves("the switchover")
}

// upgrade installs this code with a later version. No release has the settings that the page uses.
func (s *shop) upgrade(program string) {
	for _, node := range s.Nodes {
		node.Install(program)
		node.Run(manual.Blocks(s.t, "operations.md", "Stopping and rolling restarts", 1)[0])
		s.serves("the upgrade of " + node.Name)
	}
	out := s.Nodes[0].Run(manual.Blocks(s.t, "upgrading.md", "Upgrading and rolling back", 1)[0])
	if !strings.Contains(out, "99.0.0") {
		s.t.Fatalf("the nodes were not upgraded:\n%s", out)
	}
}

func (s *shop) damageReplica() {
	s.Nodes[2].Run(`systemctl stop conclave
table=$(find /var/lib/conclave -name '*.sst' -not -path '*/raft/*' -printf '%s %p\n' | sort -n | tail -1 | cut -d' ' -f2)
shred --exact --iterations 1 "$table"
systemctl start conclave`)
	s.serves("damage to a replica")
	s.AwaitVoters(3)
	s.Nodes[2].Run("ls -d /var/lib/conclave/damaged/*")
}

// reconcile closes the shop, waits until a command says that all $payments are processed, and compares the tables.
func (s *shop) reconcile(processed string) {
	s.Workstation.Run("touch closed")
	for _, process := range s.customers {
		if code, err := process.Wait(); code != 0 || err != nil {
			s.t.Fatalf("a customer ended with code %d: %v", code, err)
		}
	}
	s.stop(scheduler)
	s.stop(web)
	payments := strings.TrimSpace(s.Workstation.Run(sql("SELECT count(*) FROM payments")))
	s.Workstation.Until("payments=" + payments + "; " + processed)
	s.stop(worker)
	s.stop(relay)
	for _, pair := range [][2]string{
		{"cat confirmed", sql("SELECT * FROM payments WHERE NOT id ^@ 'fee'")},
		{sql("SELECT * FROM accounts"), sql("SELECT account, sum(cents) FROM payments GROUP BY 1")},
		{sql("SELECT id, cents FROM payments"), sql("SELECT payment, cents FROM receipts")},
	} {
		s.Workstation.Run(fmt.Sprintf("%s | sort >a; %s | sort >b; test -s a; diff a b", pair[0], pair[1]))
	}
	s.t.Log(payments, "payments reconcile")
}

// stop requires that a program has survived everything, and ends it.
func (s *shop) stop(program int) {
	for _, process := range s.programs[program] {
		if !process.Runs() {
			s.t.Errorf("a program has ended by itself:\n%s", process.Tail())
		} else if _, err := process.End(syscall.SIGTERM); err != nil {
			s.t.Error(err)
		}
	}
}
