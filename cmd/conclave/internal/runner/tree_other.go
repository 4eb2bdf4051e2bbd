//go:build unix && !linux

package runner

import (
	"bufio"
	"bytes"
	"fmt"
	"os/exec"
	"strings"
)

// adoptsOrphans is false, because init becomes the parent of an orphaned process.
const adoptsOrphans = false

// tie does nothing: only Linux can kill a command with its parent.
func tie(*exec.Cmd) (done func()) { return func() {} }

// reap does nothing, because there are no adopted processes.
func reap() bool { return true }

func reapLocked() bool { return true }

// childIDs returns none, because only the list of processes has them.
func childIDs() []int { return nil }

// hasChildren is true, because only the list of processes can tell.
func hasChildren() bool { return true }

// processes returns all processes, as ps lists them.
func processes() []process {
	ps := exec.Command("ps", "-A", "-o", "pid=,ppid=,stat=")
	out, err := ps.Output()
	if err != nil {
		return nil
	}
	var all []process
	for lines := bufio.NewScanner(bytes.NewReader(out)); lines.Scan(); {
		var p process
		var state string
		if _, err := fmt.Sscan(lines.Text(), &p.id, &p.parent, &state); err == nil && p.id != ps.Process.Pid {
			p.ended, p.stopped = strings.HasPrefix(state, "Z"), strings.HasPrefix(state, "T")
			all = append(all, p)
		}
	}
	return all
}
