package workload

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"
)

const contenders = 8

// clients compares the Python and TypeScript clients with the usual locks of their languages. Each
// process holds the lock for 1 ms, and asks again 1 ms later. A handoff is an acquisition by another
// process than the last holder. redis-py polls every 100 ms, its default. etcd3 fails instead of
// waiting, so it retries after 30 ms on average, its best pause.
func clients() []Workload {
	handoffs := extra("handoffs", "handoffs", "/s")
	in := func(command ...string) func(context.Context, *Bench) error {
		return func(ctx context.Context, b *Bench) error { return contend(ctx, b, command) }
	}
	return []Workload{{
		Name: "python-lock", Title: "Python, one lock, 8 processes", Against: "redis-py", Nodes: 1,
		Group: "peers", Peer: "redis", Figures: []Figure{handoffs, P50, P99},
		Run: in("/usr/bin/python3", "-B", "contenders/contender.py"), // Debian's, which has python3-redis
	}, {
		Name: "typescript-lock", Title: "TypeScript, one lock, 8 processes", Against: "etcd3", Nodes: 1,
		Group: "peers", Figures: []Figure{handoffs, P99},
		Run: in("node", "contenders/contender.js"),
	}}
}

// contend runs the contenders. They share one pipe, so their lines are in the order of their holds.
func contend(ctx context.Context, b *Bench, command []string) error {
	lines, output, err := os.Pipe()
	if err != nil {
		return err
	}
	defer lines.Close()
	ctx, stop := context.WithCancel(ctx)
	exited, started := make(chan error, contenders), 0
	defer func() {
		stop()
		for range started {
			<-exited
		}
	}()
	for ; started < contenders; started++ {
		cmd := exec.CommandContext(ctx, command[0], append(command[1:], b.Cluster.System(), b.Cluster.Endpoints()[0])...)
		cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), "PYTHONPATH=../clients/python/src"), output, os.Stderr
		if err := cmd.Start(); err != nil {
			return errors.Join(err, output.Close())
		}
		go func() {
			err := cmd.Wait()
			if ctx.Err() == nil {
				b.Fail(fmt.Errorf("a contender has exited (see README.md for what it needs): %w", err))
			}
			exited <- err
		}()
	}
	if err := errors.Join(output.Close(), lines.SetReadDeadline(time.Now().Add(time.Minute+b.Warmup+b.Duration))); err != nil {
		return err
	}
	return countHolds(ctx, b, bufio.NewScanner(lines))
}

// countHolds starts the window once every contender has held the lock, and reads until its end.
func countHolds(ctx context.Context, b *Bench, lines *bufio.Scanner) error {
	recorder, seen, holder, last, handoffs := b.Recorder(), make(map[int]bool), 0, 0, 0
	for len(seen) < contenders || !b.Over() {
		var event string
		var pid int
		var waited time.Duration
		if !lines.Scan() {
			return errors.Join(errors.New("the contenders have stopped"), lines.Err())
		}
		if _, err := fmt.Sscan(lines.Text(), &event, &pid, &waited); err != nil {
			return err
		}
		if event == "leave" {
			holder = 0
			continue
		}
		if holder != 0 {
			return fmt.Errorf("processes %d and %d hold the lock", holder, pid)
		}
		if recorder.Done(waited); pid != last && b.Measuring() {
			handoffs++
		}
		if holder, last = pid, pid; !seen[pid] {
			if seen[pid] = true; len(seen) == contenders {
				b.Start(ctx)
			}
		}
	}
	<-b.Done()
	b.Extra["handoffs"] = float64(handoffs) / b.Duration.Seconds()
	return nil
}
