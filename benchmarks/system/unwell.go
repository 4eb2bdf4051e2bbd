package system

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// The methods of this file keep a node unwell until ctx is done.

// DelaySyncs delays each fsync of a node. It needs strace.
func (c *Cluster) DelaySyncs(ctx context.Context, node int, delay time.Duration) error {
	out, err := exec.CommandContext(ctx, "strace", "-f", "-o", "/dev/null", "-e", "trace=fsync,fdatasync",
		"-e", fmt.Sprint("inject=fsync,fdatasync:delay_enter=", delay.Microseconds()), "-p", strconv.Itoa(c.running[node].PID())).CombinedOutput()
	if ctx.Err() == nil {
		return fmt.Errorf("strace has ended: %v: %s", err, out)
	}
	return nil
}

// Throttle lets a node run for 10 ms in every 100, as a CPU limit of 10 % does to a busy process.
func (c *Cluster) Throttle(ctx context.Context, node int) (err error) {
	for process := c.running[node]; err == nil && pause.For(ctx, 10*time.Millisecond); {
		err = process.Signal(syscall.SIGSTOP)
		pause.For(ctx, 90*time.Millisecond)
		err = errors.Join(err, process.Signal(syscall.SIGCONT))
	}
	return err
}

// Pause stops all nodes for a while.
func (c *Cluster) Pause(ctx context.Context, d time.Duration) (err error) {
	for _, process := range c.running {
		err = errors.Join(err, process.Signal(syscall.SIGSTOP))
		defer func() { err = errors.Join(err, process.Signal(syscall.SIGCONT)) }()
	}
	pause.For(ctx, d)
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

// FillDisk writes a file that leaves so many bytes of a node's disk free. The layout must have OwnDisks.
func (c *Cluster) FillDisk(ctx context.Context, node int, leave int64) error {
	file := filepath.Join(c.mounts[node], "other.log")
	for size := int64(0); ; {
		var disk syscall.Statfs_t
		if err := syscall.Statfs(c.mounts[node], &disk); err != nil {
			return err
		}
		excess := int64(disk.Bavail)*int64(disk.Bsize) - leave
		if excess <= 0 {
			break
		}
		// In steps, because the node may reserve a new log file meanwhile, which is larger than what is left.
		size += min(excess, max(excess/2, leave))
		if err := run("fallocate", "-l", fmt.Sprint(size), file); err != nil {
			return err
		}
	}
	<-ctx.Done()
	return os.Remove(file)
}

// mountDisk mounts a file system of 1 GiB, which Stop removes.
func (c *Cluster) mountDisk(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := run("mount", "-t", "tmpfs", "-o", "size=1g,mode=700", "tmpfs", dir); err != nil {
		return err
	}
	c.mounts = append(c.mounts, dir)
	return nil
}

func run(program string, arguments ...string) error {
	if out, err := exec.Command(program, arguments...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return nil
}
