package runbooks

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/manual"
	"github.com/conclavehq/conclave/test/rig/site"
)

// writer puts keys with a prefix until the file PREFIX.stop exists, and lists each with the time of its acknowledgment.
const writer = `for i in $(seq 100000); do
  [ ! -e %[1]s.stop ] || exit 0
  conclave --endpoints %[2]s put %[1]s/$i x
  echo "%[1]s/$i $(date +%%s%%3N)" >>%[1]s.acknowledged
  sleep 0.05
done`

func endpoints(numbers ...int) string {
	var urls []string
	for _, n := range numbers {
		urls = append(urls, fmt.Sprintf("https://10.0.0.%d:7400", n))
	}
	return strings.Join(urls, ",")
}

func (s *deployment) startWriter(prefix string, nodes ...int) *launch.Process {
	process := s.Start(fmt.Sprintf(writer, prefix, endpoints(nodes...)))
	s.awaitWrites(prefix)
	return process
}

func (s *deployment) awaitWrites(prefix string) {
	before := strings.TrimSpace(s.Workstation.Run("touch " + prefix + ".acknowledged; wc -l <" + prefix + ".acknowledged"))
	s.Workstation.Until(fmt.Sprintf("(($(wc -l <%s.acknowledged) >= %s + 15))", prefix, before))
}

// wantWrites requires those of a writer that were acknowledged before a time.
func (s *deployment) wantWrites(prefix string, before time.Time) {
	s.Workstation.Run(fmt.Sprintf(`awk '$2 < %[2]d {print $1}' %[1]s.acknowledged | sort >want; test -s want
conclave get --prefix --keys-only %[1]s/ | sort | comm -23 want - | diff - /dev/null`, prefix, before.UnixMilli()))
}

func (s *deployment) lag() time.Duration {
	fields := strings.Fields(s.Workstation.Run(s.Standby("Fail over", 4)[0]))
	return time.Duration(testkit.Value(strconv.ParseFloat(fields[1], 64))(s.t) * float64(time.Second))
}

// Guarantees H1 and H2.
func TestFailOverAndBack(t *testing.T) {
	testtier.Full(t)
	s := &deployment{site.New(t, launch.Conclave.Path(t)), t}
	s.Deploy()
	s.AddRegion(80 * time.Millisecond)
	for number := 4; number <= 6; number++ {
		s.NewNode(number, launch.Conclave.Path(t))
	}
	s.Workstation.Run(s.Standby("Set it up", 1)[0] + s.Standby("Choose the destination", 1)[0])
	watch := s.Standby("Watch the lag", 2)
	manual.Expect(t, s.Workstation.Until(strings.TrimSpace(watch[0])+" | grep 'at most'"), watch[1])
	if lag := s.lag(); lag > 3*time.Second {
		t.Errorf("the lag of an idle standby is %v", lag)
	}
	if out, err := s.Workstation.Try("conclave placement set --replicas 3"); err == nil || !strings.Contains(out, "n4") {
		t.Fatalf("placement beside a standby: %v\n%s", err, out)
	}
	s.failOver()
	demote := s.Standby("Make the old region the standby", 1)[0]
	s.Workstation.Run("export to=n1")
	s.Workstation.Run("! {\n" + s.Standby("Switch regions", 1)[0] + "} && grep ^export.voters env.sh | tail -1 | grep voters=.n4") // n1 is no standby yet
	s.Workstation.Run(demote)
	s.switchBack()
	s.Workstation.Run(demote + demote)
	manual.Expect(t, s.Workstation.Until("conclave status | grep 'at most'"), watch[1])
}

func (s *deployment) failOver() {
	steps := s.Standby("Fail over", 4)
	if out, err := s.Workstation.Try(steps[1]); err == nil || !strings.Contains(out, "has a quorum") {
		s.t.Fatalf("a promotion beside running voters: %v\n%s", err, out)
	}
	s.Workstation.Run("ssh root@$n4 systemctl start conclave")
	writing := s.startWriter("first", 1, 2, 3)
	s.Workstation.Until("conclave status | grep 'at most'")
	s.awaitWrites("first")
	s.Workstation.Run("ip link set to-far down")
	s.awaitWrites("first")
	writing.Kill()
	for _, h := range s.Nodes {
		h.Run("systemctl stop conclave-backup; ip link set eth0 down")
		h.Crash()
	}
	s.Workstation.Run("ip link set to-far up")
	s.Workstation.Until("{ conclave --endpoints https://$n4:7400 status || true; } | grep 'behind or cut off: n4'")
	complete := time.Now().Add(-s.lag())

	began := time.Now()
	manual.Expect(s.t, s.Workstation.Run(steps[1]), steps[2])
	took := time.Since(began)
	if s.t.Log("the promotion took", took); took > 5*time.Second {
		s.t.Error("that is too long")
	}
	s.wantWrites("first", complete)
	s.Workstation.Run(steps[1] + steps[3] + steps[3]) // a repetition is harmless
	s.AwaitVoters(3)

	for _, h := range s.Nodes {
		h.Run("ip link set eth0 up")
	}
	if out, err := s.Workstation.Try("to=n1; " + steps[1]); err == nil || !strings.Contains(out, "has already created a new cluster") {
		s.t.Fatalf("a second promotion: %v\n%s", err, out)
	}
	s.Workstation.Run("export to=n4")
	for _, h := range s.Nodes {
		h.Run("systemctl start --no-block conclave")
	}
	for _, h := range s.Nodes {
		h.Until("journalctl -u conclave | grep 'this node does not serve'")
	}
	if out, err := s.Workstation.Try("conclave --endpoints " + endpoints(1, 2, 3) + " --timeout 3s put old x"); err == nil {
		s.t.Fatalf("the old region serves:\n%s", out)
	}
}

// switchBack requires that no write fails, and that a holder keeps its lock.
func (s *deployment) switchBack() {
	step := s.Standby("Switch regions", 1)[0]
	holder := s.Start("exec conclave --endpoints " + endpoints(4, 5, 6, 1, 2, 3) + " lock held -- sh -c 'touch held; until [ -e second.stop ]; do sleep 0.1; done'")
	s.Workstation.Until("test -e held")
	writing := s.startWriter("second", 4, 5, 6, 1, 2, 3)
	s.Workstation.Run(step)
	s.Workstation.Run(step)
	s.awaitWrites("second")
	s.Workstation.Run("touch second.stop")
	for _, process := range []*launch.Process{holder, writing} {
		if code, err := process.Wait(); code != 0 || err != nil {
			s.t.Fatalf("a client ended with code %d: %v", code, err)
		}
	}
	s.wantWrites("second", time.Now())
	s.AwaitVoters(3)
}
