//go:build linux

package shop

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/conclavehq/conclave/test/rig/launch"
)

var replayCommand = regexp.MustCompile("conclave outbox replay --since [^`]+")

// loseVoters powers them off once they alone have the jobs of some payments, and returns a query for those.
func (s *shop) loseVoters() (unprocessed string) {
	s.stop(worker)
	const withoutReceipt = "FROM payments WHERE id NOT IN (SELECT payment FROM receipts) AND id NOT IN (SELECT options::json->>'dedupId' FROM conclave_outbox)"
	s.Workstation.Until(sql("SELECT count(*) > 20 "+withoutReceipt) + " | grep -x t")
	for _, node := range s.Nodes {
		node.PowerOff()
	}
	s.Workstation.Run(sql("DROP TABLE IF EXISTS lost; CREATE TABLE lost AS SELECT id " + withoutReceipt))
	return sql("SELECT count(*) FROM lost WHERE id NOT IN (SELECT payment FROM receipts)")
}

// replay shows that jobs are lost, and that the command in some output brings them back.
func (s *shop) replay(output, unprocessed string) {
	s.Workstation.Until(sql("SELECT count(*) > 20 FROM receipts WHERE payment NOT IN (SELECT id FROM lost) AND xmin::text::int > (SELECT max(xmin::text::int) FROM lost)") + " | grep -x t")
	s.Workstation.Run(unprocessed + " | grep -vx 0")
	s.t.Log(s.Workstation.Run(replayCommand.FindString(output)))
	s.Workstation.Until(unprocessed + " | grep -x 0")
}

func (s *shop) restoreOffsite() {
	const count = "ls offsite/backups/conclave | wc -l"
	before := strings.TrimSpace(s.Workstation.Run(count))
	s.Workstation.Run("bash backups.sh n1")
	s.Workstation.Until(fmt.Sprintf("(($(%s) > %s)) && bash fetch.sh | grep shop", count, before))
	unprocessed := s.loseVoters()
	for i := range s.Nodes {
		s.Nodes[i] = s.NewNode(i+1, launch.Conclave.Path(s.t))
	}
	restore, _ := s.Restoring("latest.age")
	output := s.Workstation.Run("bash fetch.sh\n" + restore)
	s.start(worker, 0)
	s.start(worker, 1)
	s.replay(output, unprocessed)
	s.serves("a restore")
}

func (s *shop) failOver() {
	s.AddRegion(80 * time.Millisecond)
	for number := 4; number <= 6; number++ {
		s.NewNode(number, launch.Conclave.Path(s.t))
	}
	s.Workstation.Run(s.Standby("Set it up", 1)[0] + s.Standby("Choose the destination", 1)[0])
	s.serves("the addition of a standby")
	s.Workstation.Run("ip link set to-far down")
	unprocessed := s.loseVoters()
	for _, instances := range s.programs {
		instances[0].Kill()
		instances[1].Kill()
	}
	steps := s.Standby("Fail over", 4)
	output := s.Workstation.Run("ip link set to-far up\n" + strings.TrimSpace(steps[1]))
	s.startPrograms()
	s.replay(regexp.MustCompile(`namespaces: [^)]*shop.*`).FindString(output), unprocessed)
	s.Workstation.Run(steps[3])
	s.serves("a failover")
}
