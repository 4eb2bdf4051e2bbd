//go:build unix && !linux

package process

import (
	"bufio"
	"bytes"
	"fmt"
	"os/exec"
	"strings"
)

// Children returns none, because only List has them.
func Children(string) []int { return nil }

// List returns all processes, as ps lists them.
func List() []Info {
	ps := exec.Command("ps", "-A", "-o", "pid=,ppid=,stat=,ucomm=")
	out, err := ps.Output()
	if err != nil {
		return nil
	}
	var all []Info
	for lines := bufio.NewScanner(bytes.NewReader(out)); lines.Scan(); {
		var p Info
		var state string
		if _, err := fmt.Sscan(lines.Text(), &p.ID, &p.Parent, &state, &p.Name); err == nil && p.ID != ps.Process.Pid {
			p.Ended, p.Stopped = strings.HasPrefix(state, "Z"), strings.HasPrefix(state, "T")
			all = append(all, p)
		}
	}
	return all
}
