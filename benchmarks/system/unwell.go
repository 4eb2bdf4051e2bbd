package system

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// The methods of this file keep a node unwell until ctx is done.

// DelaySyncs delays each fsync of a node. It needs strace.
func (c *Cluster) DelaySyncs(ctx context.Context, node int, delay time.Duration) error {
	out, err := exec.CommandContext(ctx, "strace", "-f", "-o", "/dev/null", "-e", "trace=fsync,fdatasync",
		"-e", fmt.Sprint("inject=fsync,fdatasync:delay_enter=", delay.Microseconds()), "-p", strconv.Itoa(c.running[node].cmd.Process.Pid)).CombinedOutput()
	if ctx.Err() == nil {
		return fmt.Errorf("strace has ended: %v: %s", err, out)
	}
	return nil
}

// Throttle lets a node run for 10 ms in every 100, as a CPU limit of 10 % does to a busy process.
func (c *Cluster) Throttle(ctx context.Context, node int) (err error) {
	for process := c.running[node].cmd.Process; err == nil && pause.For(ctx, 10*time.Millisecond); {
		err = process.Signal(syscall.SIGSTOP)
		pause.For(ctx, 90*time.Millisecond)
		err = errors.Join(err, process.Signal(syscall.SIGCONT))
	}
	return err
}

// DelayLinks delays what the other nodes send to a node. The layout must have a RoundTrip.
func (c *Cluster) DelayLinks(ctx context.Context, node int, delay time.Duration) error {
	for _, p := range c.proxies {
		if p.target == hostOf(c.nodes[node].PeerListenURL) {
			p.delay.Add(int64(delay))
			<-ctx.Done()
			p.delay.Add(-int64(delay))
			return nil
		}
	}
	return errors.New("the node has no proxy")
}
