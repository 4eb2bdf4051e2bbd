package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"
)

const (
	// maxProbeOutput is how many bytes of a probe's output appear in its error.
	maxProbeOutput = 256
	// probeOutputDelay is how long the background processes of a probe may keep its output open.
	probeOutputDelay = 100 * time.Millisecond
)

// Probe is a shell command that runs repeatedly as a health check, possibly beside a Command.
type Probe struct {
	line   string
	env    func() []string
	closed context.Context
	cancel context.CancelFunc
	// running is held during Run.
	running sync.Mutex
}

// NewProbe returns a probe whose environment has the result of env added. The caller must close it.
func NewProbe(line string, env func() []string) *Probe {
	p := &Probe{line: line, env: env}
	p.closed, p.cancel = context.WithCancel(context.Background())
	return p
}

// Run runs the command once, and returns an error unless it exits with 0. If ctx is done first, Run kills
// the command. Except on Windows, it also kills what remains of the command's session.
func (p *Probe) Run(ctx context.Context) error {
	p.running.Lock()
	defer p.running.Unlock()
	if err := p.closed.Err(); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.closed, cancel)()

	var output limitedBuffer
	cmd := shellCommand(ctx, p.line)
	cmd.Env = append(os.Environ(), p.env()...)
	err := runToEnd(ctx, cmd, &output)
	if err == nil {
		return nil
	}
	if text := strings.TrimSpace(string(output)); text != "" {
		err = fmt.Errorf("%w: %s", err, text)
	}
	return fmt.Errorf("--check-command: %w", err)
}

// RunOnce runs a program like a probe, but without a shell, and writes all its output to out.
func RunOnce(ctx context.Context, args []string, out io.Writer) error {
	return runToEnd(ctx, sessionCommand(ctx, args[0], args[1:]...), out)
}

func runToEnd(ctx context.Context, cmd *exec.Cmd, out io.Writer) error {
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = out, out, probeOutputDelay
	wait, err := startChild(cmd, probeChild)
	if err == nil {
		err = wait()
		endLeftovers(cmd)
	}
	if err == nil || errors.Is(err, exec.ErrWaitDelay) {
		return nil
	}
	return cmp.Or(context.Cause(ctx), err)
}

// Close kills a running command and waits for it. Later calls of Run fail.
func (p *Probe) Close() {
	p.cancel()
	p.running.Lock()
	defer p.running.Unlock()
}

// limitedBuffer keeps the first maxProbeOutput bytes that are written to it.
type limitedBuffer []byte

func (b *limitedBuffer) Write(p []byte) (int, error) {
	*b = append(*b, p[:min(len(p), maxProbeOutput-len(*b))]...)
	return len(p), nil
}
