package system

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/conclavehq/conclave/test/rig/launch"
)

// peakEvery is how often the memory of a command is looked at.
const peakEvery = 5 * time.Millisecond

// Effort is what a command took.
type Effort struct {
	Took, CPU time.Duration
	// Peak is the most memory that it had, in bytes.
	Peak int64
}

// Save writes a backup of a running cluster into a file, by the system's own command.
func (c *Cluster) Save(ctx context.Context, file string) (Effort, error) {
	return spend(ctx, c.system.Save(c.program, c.nodes[0].ClientURL, file))
}

// Restore replaces all data of a stopped cluster of one node by that of a backup.
func (c *Cluster) Restore(ctx context.Context, file string) (Effort, error) {
	node := c.nodes[0]
	if err := os.RemoveAll(node.Dir); err != nil {
		return Effort{}, err
	}
	return spend(ctx, append(c.system.Restore(c.program, file),
		"--name="+node.Name, "--data-dir="+node.Dir,
		"--initial-cluster="+node.Name+"="+node.PeerURL, "--initial-advertise-peer-urls="+node.PeerURL))
}

// ForgetPeak makes Usage.Peak begin anew.
func (c *Cluster) ForgetPeak() error {
	for _, p := range c.running {
		if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", p.PID()), []byte("5"), 0); err != nil {
			return err
		}
	}
	return nil
}

// spend runs a command to its end. Its memory is read from /proc while it runs: what
// the kernel tells afterwards has that of this process in it.
func spend(ctx context.Context, command []string) (Effort, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	said, err := os.CreateTemp("", "conclave-command-")
	if err != nil {
		return Effort{}, err
	}
	defer os.Remove(said.Name())
	defer said.Close()
	cmd.Stdout, cmd.Stderr = said, said
	cmd.Env = launch.Environment()
	endWithParent(cmd)
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return Effort{}, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	var e Effort
	tick := time.NewTicker(peakEvery)
	defer tick.Stop()
	for {
		select {
		case err := <-ended:
			e.Took = time.Since(began)
			e.CPU = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
			if err != nil {
				text, _ := os.ReadFile(said.Name())
				return e, fmt.Errorf("%s: %w: %s", filepath.Base(command[0]), err, text)
			}
			return e, nil
		case <-tick.C:
			// It fails when the process has just ended.
			if status, err := readStatus(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid)); err == nil {
				e.Peak = max(e.Peak, status["VmHWM"]<<10)
			}
		}
	}
}
