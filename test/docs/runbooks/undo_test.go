package runbooks

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/test/rig/manual"
)

func TestUndo(t *testing.T) {
	s := deploy(t, "audit-log: /var/lib/conclave/audit.json")
	s.Nodes[0].Run(`conclave namespace create billing --max-size 1GiB
conclave user add worker:password; conclave role add worker; conclave user grant-role worker worker
export CONCLAVE_NAMESPACE=billing
conclave role grant worker read,write queue --prefix emails -n '*'
conclave put config/a one; conclave put config/b two
conclave queue put emails purged; conclave queue put emails survivor --delay 1h
unset CONCLAVE_NAMESPACE`)
	s.Nodes[0].Run("conclave snapshot save --all backup.conclave")
	s.undoWrongPrefix()
	s.undoPurge()
	s.undoDeletion()
}

// undoSteps returns the blocks of a runbook, with the current time in place of the manual's.
func (s *deployment) undoSteps(heading string, count int) []string {
	steps := manual.Blocks(s.t, "undo.md", heading, count)
	steps[0] = strings.ReplaceAll(steps[0], "14:05:30", time.Now().Format(time.RFC3339Nano))
	return steps
}

func (s *deployment) undoWrongPrefix() {
	n1, steps := s.Nodes[0], s.undoSteps("A wrong prefix", 2)
	n1.Run("conclave del -n billing --prefix config/; conclave put -n billing config/b newer")
	s.everywhere("systemctl restart conclave")
	s.want(strings.TrimSpace(steps[0])+" || [ $? = 1 ]", "config/b (changed)")
	s.want("conclave get -n billing --prefix config/ --print-value-only", "one\nnewer\n")

	n1.Run("conclave del -n billing --prefix config")
	audit := ""
	for _, h := range s.Nodes {
		audit += h.Run("cat /var/lib/conclave/audit.json")
	}
	found := regexp.MustCompile(`"previous_revision":(\d+),"revision":(\d+),.*prefix \\"config\\"`).FindStringSubmatch(audit)
	if found == nil {
		s.t.Fatalf("the delete is missing from\n%s", audit)
	}
	s.want(strings.NewReplacer("41", found[1], "42", found[2]).Replace(steps[1]), "2 restored")
}

func (s *deployment) undoPurge() {
	s.Nodes[0].Run("conclave queue purge -n billing emails --state ready")
	s.want(s.undoSteps("A purged queue", 1)[0], "1 job copied, 1 already present")
	s.want("conclave queue peek -n billing emails", "purged")
}

func (s *deployment) undoDeletion() {
	n1 := s.Nodes[0]
	n1.Run(`conclave lease grant -n billing 1h; conclave namespace create idle
conclave user add ops:password; conclave role add ops; conclave role grant ops admin cluster; conclave user grant-role ops ops`)
	// script(1) runs the command in a terminal.
	answer := func(text, args string) string {
		return fmt.Sprintf("echo %s | script -qec 'conclave namespace delete %s' /dev/null", text, args)
	}
	s.want(answer("n", "idle"), "namespace idle deleted")
	s.want(answer("", "billing")+" && exit 1; true", "has 1 session and 2 unfinished jobs")
	s.want(answer("n", "billing --user ops:password")+" && exit 1; true", "your role cannot see")
	s.want(answer("y", "billing"), "namespace billing deleted")

	n1.Run(s.undoSteps("A deleted namespace", 1)[0])
	s.want("conclave queue peek -n billing emails --user worker:password", "purged")
	s.want("conclave namespace list -w json", `"max_bytes":1073741824,"protected":true`)
	s.want(answer("y", "billing")+" && exit 1; true", "is protected")
}
