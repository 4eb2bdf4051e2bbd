package runbooks

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/conclavehq/conclave/test/launch"
	"github.com/conclavehq/conclave/test/manual"
)

// voters waits until so many members vote, and their replicas are equal.
func (s *site) voters(want int) {
	s.t.Helper()
	s.hosts[0].until(fmt.Sprintf(`list=$(conclave member list | tail -n +2); echo "$list"
[ "$(grep -c . <<<"$list")" = %[1]d ]; [ "$(grep -c started <<<"$list")" = %[1]d ]; conclave endpoint hash`, want))
}

func (s *site) want(commands, text string) {
	s.t.Helper()
	if out := s.hosts[0].run(commands); !strings.Contains(out, text) {
		s.t.Fatalf("%s\nprints no %q:\n%s", commands, text, out)
	}
}

// numbers returns a new fencing token, job ID and counter ID.
func (s *site) numbers() (all [3]int64) {
	s.t.Helper()
	for i, command := range []string{
		`conclave lock invoice -- sh -c 'echo $CONCLAVE_TOKEN'`,
		`conclave queue put emails hello | grep -oP '\d+'`,
		`conclave counter take orders 1000000 | cut -d' ' -f2`,
	} {
		var err error
		if all[i], err = strconv.ParseInt(strings.TrimSpace(s.hosts[0].run(command)), 10, 64); err != nil {
			s.t.Fatal(err)
		}
	}
	return all
}

// wantAbove checks that new numbers are above earlier ones, and returns them (promises R2 and C4).
func (s *site) wantAbove(before [3]int64) [3]int64 {
	s.t.Helper()
	now := s.numbers()
	if now[0] <= before[0] || now[1] <= before[1] || now[2] < before[2]+1_000_000 || now[0] >= 1<<53 {
		s.t.Fatalf("token, job ID and counter ID are %v after %v", now, before)
	}
	return now
}

func (s *site) wantClosed() {
	s.t.Helper()
	if out, err := s.hosts[0].try("env -u CONCLAVE_USER -u CONCLAVE_PASSWORD conclave get color"); err == nil || !strings.Contains(out, "--user") {
		s.t.Fatalf("a read without a user: %v\n%s", err, out)
	}
}

func TestUpgradeAddRemoveAndReplace(t *testing.T) {
	releases := launch.Releases()
	s := newSite(t, launch.Release(t, releases[len(releases)-1]), "")
	n1, n2, n4 := s.hosts[0], s.hosts[1], s.hosts[3]
	n1.run("conclave put color blue")
	for _, h := range s.hosts {
		h.install(launch.Conclave.Path(t))
	}
	s.everywhere(manual.Blocks(t, "operations.md", "Stopping and rolling restarts", 1)[0])
	n1.run(manual.Blocks(t, "operations.md", "Upgrading and rolling back", 1)[0])
	n1.run("conclave upgrade status | grep 'a rollback is not possible'")

	members := manual.Blocks(t, "operations.md", "Adding and removing nodes", 2)
	n4.run(members[0])
	s.voters(4)
	n1.run(members[1])
	s.voters(3)

	n2.run(manual.Blocks(t, "operations.md", "Replacing a node", 1)[0])
	s.voters(3)
	n1.kill()
	n2.until("conclave get color | grep blue")
}

func TestLostMajority(t *testing.T) {
	s := newSite(t, launch.Conclave.Path(t), "")
	s.hosts[0].run("conclave put color blue")
	before := s.numbers()
	s.voters(3)
	s.hosts[1].kill()
	s.hosts[2].kill()
	steps := manual.Blocks(t, "operations.md", "Recovering from quorum loss", 2)
	s.hosts[0].run(steps[0])
	s.hosts[1].run(steps[1])
	s.voters(2)
	s.hosts[2].run(strings.NewReplacer("n2", "n3", "10.0.0.2", "10.0.0.3").Replace(steps[1]))
	s.voters(3)
	s.want("conclave get color", "blue")
	s.wantAbove(before)
	s.wantClosed()
}

func TestNoSpace(t *testing.T) {
	s := newSite(t, launch.Conclave.Path(t), "quota-backend-bytes: 16777216\n")
	n1 := s.hosts[0]
	if out, _ := n1.try("for i in $(seq 200); do head -c 700000 /dev/urandom | base64 | conclave put logs/$i; done"); !strings.Contains(out, "space") {
		t.Fatalf("the quota was not reached:\n%s", out)
	}
	n1.run(manual.Blocks(t, "operations.md", "Recovering from low disk space", 1)[0])
	n1.until("conclave put color blue")
}

func TestBackUpAndRestore(t *testing.T) {
	s := newSite(t, launch.Conclave.Path(t), "")
	n1 := s.hosts[0]
	n1.run("conclave put color blue; conclave namespace create billing; conclave put -n billing total 7")
	n1.run(manual.Blocks(t, "backup.md", "Taking a backup", 1)[0])
	n1.run("conclave snapshot status /var/backups/*")
	n1.run(fmt.Sprintf("cp backup.conclave %s; cp backup.conclave %s", s.hosts[1].root, s.hosts[2].root))

	// The backup has neither the queue nor the counter.
	numbers := s.numbers()
	for range 2 {
		n1.run("conclave put color lost")
		for _, step := range manual.Blocks(t, "backup.md", "Restoring a cluster", 3) {
			s.everywhere(step)
		}
		s.ready()
		s.want("conclave get color", "blue")
		numbers = s.wantAbove(numbers)
		s.wantClosed()
		s.voters(3)
	}

	n1.run("conclave put -n billing total 8")
	n1.run(manual.Blocks(t, "backup.md", "Restoring a namespace", 1)[0])
	s.want("conclave get -n billing-yesterday total", "7")
	s.want("conclave get -n billing-copy total", "8")
}
