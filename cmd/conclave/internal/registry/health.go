package registry

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/secure"
	conclave "github.com/conclavehq/conclave/sdk"
)

// drainTimeout limits how long a stop waits for the cluster to record the drain.
const drainTimeout = 3 * time.Second

// trafficFlags decide when a registered instance gets traffic.
type trafficFlags struct {
	check, cacert, command string
	every, drain           time.Duration
}

func (f *trafficFlags) define(cmd *cobra.Command) {
	set := cmd.Flags()
	set.StringVar(&f.check, "check", "", `health check: "tcp" to connect to ADDRESS, an http or https URL, or grpc[s]://HOST:PORT[/SERVICE]`)
	set.StringVar(&f.cacert, "check-cacert", "", "CA file that verifies an https or grpcs --check (default: the system's CAs)")
	set.StringVar(&f.command, "check-command", "", "health check: a shell command that exits with 0 while the instance is healthy")
	set.DurationVar(&f.every, "check-every", time.Second, "interval and timeout of the health check")
	set.DurationVar(&f.drain, "drain", time.Second, "time to drain the instance before forwarding a stop signal")
}

// read validates the flags and returns the health checks. The caller must call stop, which ends a
// check command that is still running.
func (f *trafficFlags) read(a *cli.App, cmd *cobra.Command, instance conclave.Instance) (checks []conclave.Check, stop func(), err error) {
	if err := cli.CheckNotNegative(cmd, "drain"); err != nil {
		return nil, nil, err
	}
	given := cmd.Flags().Changed
	scheme, _, _ := strings.Cut(strings.ToLower(f.check), "://")
	switch {
	case given("check-command") && strings.TrimSpace(f.command) == "":
		return nil, nil, cli.UsageErrorf("--check-command is empty: set it to a shell command")
	case f.check == "" && (given("check") || given("check-every") && f.command == ""):
		return nil, nil, cli.UsageErrorf(`--check is missing or empty: set it to "tcp" or a URL, or use --check-command`)
	case given("check-cacert") && scheme != "https" && scheme != "grpcs":
		return nil, nil, cli.UsageErrorf("--check-cacert requires an https URL in --check, or a grpcs one")
	case f.every <= 0:
		return nil, nil, cli.UsageErrorf("--check-every %s: must be more than 0", f.every)
	}
	if f.check != "" {
		check, err := f.networkCheck(instance.Address)
		if err != nil {
			return nil, nil, err
		}
		checks = append(checks, check)
	}
	if f.command == "" {
		return checks, func() {}, nil
	}
	probe := runner.NewProbe(f.command, func() []string { return append(a.Environment(), instanceEnv(instance)...) })
	return append(checks, probe.Run), probe.Close, nil
}

// networkCheck returns the check of --check.
func (f *trafficFlags) networkCheck(address string) (conclave.Check, error) {
	u, err := url.Parse(f.check)
	switch {
	case f.check == "tcp":
		if _, _, err := net.SplitHostPort(address); err != nil {
			return nil, cli.UsageErrorf("--check tcp: ADDRESS must be HOST:PORT, not %q", address)
		}
		return conclave.CheckTCP(address), nil
	case err != nil || u.Host == "" || !slices.Contains([]string{"http", "https", "grpc", "grpcs"}, u.Scheme):
		return nil, cli.UsageErrorf(`--check %q: must be "tcp" or a URL such as http://%s/healthz; for a command, use --check-command`, f.check, address)
	}
	config, err := secure.ForClient(secure.Files{CA: f.cacert}, secure.Files{CA: "--check-cacert"})
	if err != nil {
		return nil, cli.AsUsage(err)
	}
	switch service := strings.TrimPrefix(u.Path, "/"); u.Scheme {
	case "grpc":
		return conclave.CheckGRPC(u.Host, service, nil), nil
	case "grpcs":
		return conclave.CheckGRPC(u.Host, service, cmp.Or(config, secure.Default())), nil
	}
	return conclave.CheckHTTPS(f.check, config), nil
}

// logFailures returns a check that reports on standard error when it starts to fail or recovers. The
// first failure is reported only if it is a timeout, because a command that has just started is not ready.
func logFailures(a *cli.App, check conclave.Check) conclave.Check {
	failures, reported := 0, false
	return func(ctx context.Context) error {
		err := check(ctx)
		if err == nil {
			if reported {
				a.Notef("the health check is passing")
			}
			failures, reported = 0, false
		} else if failures++; !reported && (failures > 1 || errors.Is(ctx.Err(), context.DeadlineExceeded)) {
			reported = true
			a.Notef("the health check is failing: %s", output.OneLine(err.Error()))
		}
		return err
	}
}

// drainBeforeStop holds back the first signal that would stop the command until the instance has
// drained for the delay, or until a second one arrives. SIGHUP is not held back: many servers
// reload on it and continue. began is closed as soon as a signal is held back, because the command may
// have received it too. The caller must call done when the command has ended.
func drainBeforeStop(a *cli.App, r *registrant, delay time.Duration) (began <-chan struct{}, done func()) {
	if len(a.Signals()) > 0 {
		return nil, func() {} // the command is not going to start
	}
	in, out := a.Signals(), make(chan os.Signal, cap(a.Signals()))
	restore := a.RedirectSignals(out)
	ctx, cancel := context.WithCancel(context.Background())
	pass := func(s os.Signal) {
		select {
		case out <- s:
		case <-ctx.Done():
		}
	}
	held := make(chan struct{})
	var tasks sync.WaitGroup
	tasks.Go(func() {
		draining, skip := context.WithCancel(ctx)
		defer skip()
		for stopping := false; ; {
			select {
			case <-ctx.Done():
				return
			case s := <-in:
				switch {
				case s == syscall.SIGHUP:
					pass(s)
				case stopping:
					skip()
					pass(s)
				default:
					stopping = true
					close(held)
					tasks.Go(func() { drain(draining, a, r, delay); pass(s) })
				}
			}
		}
	})
	return held, func() {
		cancel()
		tasks.Wait()
		restore()
	}
}

// drain marks an instance as draining, and gives its clients time to notice.
func drain(ctx context.Context, a *cli.App, r *registrant, delay time.Duration) {
	limited, cancel := context.WithTimeout(ctx, drainTimeout)
	defer cancel()
	if err := r.drain(limited); err == nil {
		pause.For(ctx, delay)
	} else if ctx.Err() == nil {
		a.Notef("%s; stopping the command without a drain", output.OneLine(cli.Message(err)))
	}
}
