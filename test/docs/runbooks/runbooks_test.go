package runbooks

import (
	"strconv"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
)

func (s *deployment) want(commands, text string) {
	s.t.Helper()
	if out := s.Nodes[0].Run(commands); !strings.Contains(out, text) {
		s.t.Fatalf("%s\nprints no %q:\n%s", commands, text, out)
	}
}

// numbers returns a new fencing token, job ID and counter ID.
func (s *deployment) numbers() (all [3]int64) {
	s.t.Helper()
	for i, command := range []string{
		`conclave lock invoice -- sh -c 'echo $CONCLAVE_TOKEN'`,
		`conclave queue put emails hello | grep -oP '\d+'`,
		`conclave counter take orders 1000000 | cut -d' ' -f2`,
	} {
		var err error
		if all[i], err = strconv.ParseInt(strings.TrimSpace(s.Nodes[0].Run(command)), 10, 64); err != nil {
			s.t.Fatal(err)
		}
	}
	return all
}

// wantAbove checks that new numbers are above earlier ones, and returns them (promises R2 and C4).
func (s *deployment) wantAbove(before [3]int64) [3]int64 {
	s.t.Helper()
	now := s.numbers()
	if now[0] <= before[0] || now[1] <= before[1] || now[2] < before[2]+1_000_000 || now[0] >= 1<<53 {
		s.t.Fatalf("token, job ID and counter ID are %v after %v", now, before)
	}
	return now
}

func (s *deployment) wantClosed() {
	s.t.Helper()
	if out, err := s.Workstation.Try(`[ -e pki/stranger.pem ] || conclave cert client stranger --dir pki
conclave --cert pki/stranger.pem --key pki/stranger-key.pem get color`); err == nil || !strings.Contains(out, "--user") {
		s.t.Fatalf("a read without a user: %v\n%s", err, out)
	}
}

func TestUpgradeAddRemoveAndReplace(t *testing.T) {
	testtier.Full(t)
	s := deployRelease(t)
	n1, n4 := s.Nodes[0], s.NewNode(4, launch.Conclave.Path(t))
	n1.Run("conclave put color blue")
	for _, h := range s.Nodes {
		h.Install(launch.Conclave.Path(t))
	}
	s.everywhere(manual.Blocks(t, "operations.md", "Stopping and rolling restarts", 1)[0])
	n1.Run(manual.Blocks(t, "upgrading.md", "Upgrading and rolling back", 1)[0])
	n1.Run("conclave upgrade status | grep 'a rollback is not possible'")

	members := manual.Blocks(t, "operations.md", "Adding and removing nodes", 3)
	s.Workstation.Run(members[0])
	n4.Run(members[1])
	s.AwaitVoters(4)
	n1.Run(members[2])
	s.AwaitVoters(3)

	s.Workstation.Run("sed -i /n4/d env.sh && . ./env.sh")
	s.AddUsersAndBackups()
	s.replaceNode()
	n1.Crash()
	s.Nodes[1].Until("conclave get color | grep blue")
}

// replaceNode replaces n2, first on its own machine and then on a new one.
func (s *deployment) replaceNode() {
	n2, runbook := s.Nodes[1], manual.Blocks(s.t, "operations.md", "Replacing a node", 1)[0]
	n2.Run("touch /var/lib/conclave/old")
	if out, err := s.Workstation.Try(runbook); err == nil {
		s.t.Fatalf("a running member was replaced:\n%s", out)
	}
	n2.Run("[ -e /var/lib/conclave/old ]; systemctl stop conclave")
	s.Workstation.Run(runbook)
	n2.Run("[ ! -e /var/lib/conclave/old ]")
	s.AwaitVoters(3)

	n2.PowerOff()
	s.Nodes[1] = s.NewNode(2, launch.Conclave.Path(s.t))
	s.Workstation.Run(runbook)
	s.AwaitVoters(3)
}

func TestLostMajority(t *testing.T) {
	s := deploy(t)
	s.Nodes[0].Run("conclave put color blue")
	before := s.numbers()
	s.AwaitVoters(3)
	s.Nodes[1].Crash()
	s.Nodes[2].Crash()
	steps := manual.Blocks(t, "operations.md", "Recovering from quorum loss", 2)
	s.Nodes[0].Run(steps[0])
	s.Nodes[1].Run(steps[1])
	s.AwaitVoters(2)
	s.Nodes[2].Run(strings.NewReplacer("n2", "n3", "10.0.0.2", "10.0.0.3").Replace(steps[1]))
	s.AwaitVoters(3)
	s.want("conclave get color", "blue")
	s.wantAbove(before)
	s.wantClosed()
}

func TestNoSpace(t *testing.T) {
	s := deploy(t, "quota-backend-bytes: 16777216")
	n1 := s.Nodes[0]
	if out, _ := n1.Try("for i in $(seq 200); do head -c 700000 /dev/urandom | base64 | conclave put logs/$i; done"); !strings.Contains(out, "space") {
		t.Fatalf("the quota was not reached:\n%s", out)
	}
	n1.Run(manual.Blocks(t, "operations.md", "Recovering from low disk space", 1)[0])
	n1.Until("conclave put color blue")
}

func TestBackUpAndRestore(t *testing.T) {
	s := deploy(t)
	s.AddUsersAndBackups()
	n1 := s.Nodes[0]
	n1.Run("conclave put color blue; conclave namespace create billing; conclave put -n billing total 7; conclave namespace set billing --protect")
	n1.Run(manual.Blocks(t, "backup.md", "Taking a backup", 1)[0])
	n1.Run("conclave snapshot status /var/backups/*.snapshot")
	s.Workstation.Run("cp " + n1.Home + "/backup.conclave .")

	// The backup has neither the queue nor the counter.
	numbers := s.numbers()
	for range 2 {
		n1.Run("conclave put color lost")
		s.Restore("backup.conclave")
		s.want("conclave get color", "blue")
		numbers = s.wantAbove(numbers)
		s.want("conclave namespace list -w json | grep -o '\"protected\":true' | wc -l", "2") // app and billing
		s.wantClosed()
		s.AwaitVoters(3)
	}

	n1.Run("conclave put -n billing total 8")
	n1.Run(manual.Blocks(t, "backup.md", "Restoring a namespace", 1)[0])
	s.want("conclave get -n billing-yesterday total", "7")
	s.want("conclave get -n billing-copy total", "8")
}
