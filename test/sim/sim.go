// Package sim does the runs of the fault harness in a deterministic simulation. docs/contributing/simulation.md
// describes it.
//
// Each run is one process of the command simulator, which contains the nodes, the clients and the harness.
// A run depends only on that binary and its spec. The checkers run afterward, in the caller's process.
package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/run"
	"github.com/conclavehq/conclave/test/faults/spec"
	"github.com/conclavehq/conclave/test/sim/overlay"
)

const (
	module           = "github.com/conclavehq/conclave/"
	simulatorPackage = module + "test/sim/simulator"
	// LogFile has the harness's log of a run, and any stacks.
	LogFile = "log"
	// binaryFile is the simulator in the directory of a run.
	binaryFile = "simulator"
	// timeout limits the real time of a run. Nothing preempts a goroutine in an endless loop.
	timeout = time.Hour
)

// ErrStopped means that a run has reached Options.StopAt.
var ErrStopped = errors.New("the run was stopped")

// ErrDiverged means that a replay differs from its run.
var ErrDiverged = errors.New("the replay has diverged")

// Build builds the simulator into a directory, and returns its path. patched replaces source files as in
// `go build -overlay`, and may be nil.
func Build(ctx context.Context, dir string, patched map[string]string) (string, error) {
	binary := filepath.Join(dir, binaryFile)
	return binary, overlay.Go(ctx, patched, "build", "-o", binary, simulatorPackage)
}

// Options configures a run.
type Options struct {
	// Binary is the simulator, and Commit identifies its source.
	Binary, Commit string
	// Out is a new directory for the run.
	Out string
	// StopAt, if positive, is the simulated time at which to save the stacks and the nodes' files, and stop.
	StopAt time.Duration
}

// Run does a run and checks it. A crash of the simulator, such as a panic of a node, is a result.
func Run(ctx context.Context, s spec.Spec, opt Options) (*report.Result, error) {
	if err := errors.Join(s.Check(), run.Fresh(opt.Out)); err != nil {
		return nil, err
	}
	if err := keep(opt.Binary, opt.Out); err != nil {
		return nil, err
	}
	state, err := execute(ctx, s, opt)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(opt.Out, run.ResultFile)
	result, err := report.Read(path)
	switch {
	case !state.Success():
		result, err = crashed(s, opt.Out, state)
	case opt.StopAt > 0 && errors.Is(err, os.ErrNotExist):
		err = ErrStopped
	case err == nil:
		result.Trace += "/" + run.Digest(filepath.Join(opt.Out, run.HistoryFile))
		err = run.Judge(opt.Out, result)
	}
	if err != nil {
		return nil, err
	}
	result.Commit, result.Binary = opt.Commit, run.Digest(filepath.Join(opt.Out, binaryFile))
	result.CPU = (state.UserTime() + state.SystemTime()).Round(time.Millisecond)
	return result, result.Write(path)
}

// Replay repeats the run in a directory, and fails if it diverges. It returns the subdirectory of the new run.
func Replay(ctx context.Context, dir string, stopAt time.Duration) (_ *report.Result, out string, _ error) {
	first, err := report.Read(filepath.Join(dir, run.ResultFile))
	if err != nil {
		return nil, "", err
	}
	if first.Spec.Sim == nil {
		return nil, "", fmt.Errorf("%s has a real run: use faults replay", dir)
	}
	if out, err = os.MkdirTemp(dir, "replay-"); err != nil {
		return nil, "", err
	}
	again, err := Run(ctx, first.Spec, Options{Binary: filepath.Join(dir, binaryFile), Commit: first.Commit, Out: out, StopAt: stopAt})
	if err == nil && again.Trace != first.Trace {
		err = fmt.Errorf("%w: %s has the trace %s instead of %s", ErrDiverged, out, again.Trace, first.Trace)
	}
	return again, out, err
}

// keep puts the simulator into the directory of a run, because any change of the source changes all runs.
func keep(binary, dir string) error {
	binary, err := filepath.EvalSymlinks(binary)
	if err != nil {
		return fmt.Errorf("cannot find the simulator: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil || os.Link(binary, filepath.Join(dir, binaryFile)) == nil {
		return err
	}
	// A copy by this process could be open in a concurrent fork, which makes the exec fail.
	if out, err := exec.Command("cp", "--", binary, filepath.Join(dir, binaryFile)).CombinedOutput(); err != nil {
		return fmt.Errorf("cannot copy the simulator: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}

// execute runs the simulator. Its arguments, environment and descriptors have the same form in each run,
// because they affect the addresses in its heap.
func execute(ctx context.Context, s spec.Spec, opt Options) (*os.ProcessState, error) {
	text, err := yaml.Marshal(s)
	if err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(opt.Out, LogFile))
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }() // only the simulator writes to it
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := exec.CommandContext(limited, "./"+binaryFile, string(text), fmt.Sprintf("%020d", opt.StopAt))
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = opt.Out, []string{"TZ=UTC", "GOCOVERDIR=."}, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL, Setpgid: true}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGQUIT) } // prints the stacks
	cmd.WaitDelay = 10 * time.Second
	if err := cmd.Run(); cmd.ProcessState == nil {
		return nil, err
	}
	return cmd.ProcessState, ctx.Err()
}

// lastWords matches the first line of a crash.
var lastWords = regexp.MustCompile(`(?m)^(panic|fatal error|simulator|SIGQUIT): .*`)

// crashed returns the result of a simulator that has not finished its run.
func crashed(s spec.Spec, dir string, state *os.ProcessState) (*report.Result, error) {
	log, err := os.ReadFile(filepath.Join(dir, LogFile))
	result, said := &report.Result{Spec: s}, lastWords.Find(log)
	result.Await(fmt.Errorf("the simulator ended with %v: %s", state, said))
	result.ByNodes = bytes.HasPrefix(said, []byte("panic")) || bytes.HasPrefix(said, []byte("fatal error"))
	result.Trace = string(said)
	for i := range s.Nodes { // their timestamps have nanoseconds
		result.Trace += "/" + run.Digest(filepath.Join(dir, "nodes", "logs", fmt.Sprintf("n%d.log", i+1)))
	}
	return result, err
}
