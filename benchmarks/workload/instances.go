package workload

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/benchmarks/system"
	"github.com/conclavehq/conclave/internal/pause"
)

const (
	// quietTTL keeps renewals out of a measurement.
	quietTTL = time.Hour

	deploymentWatchers = 200
	replacementsEvery  = time.Second / 15
	manyServices       = 2000
)

func instances() []Workload {
	return []Workload{{
		Name: "deployment", Title: "Replacing 15 of 5,000 instances a second, with 200 watchers", Nodes: 1, Size: 5000, Duration: 8 * time.Second,
		Figures: []Figure{serverCPU},
		Run: func(ctx context.Context, b *Bench) error {
			return b.withClients(ctx, 1+deploymentWatchers, func() error { return runDeployment(ctx, b) })
		},
	}, {
		Name: "registrations", Title: "Registering 200,000 instances in 2,000 services, each with its own session", Nodes: 1, Size: 200_000,
		Figures: []Figure{extra("per_second", "throughput", "/s"), resident}, Run: runRegistrations,
	}}
}

func (b *Bench) services(caller int) system.Services { return b.Client(caller).(system.Services) }

// runDeployment replaces one instance after the other, and requires that each watcher sees all new ones.
func runDeployment(ctx context.Context, b *Bench) error {
	running := make([]system.Session, b.Size)
	err := parallel(ctx, b.Size, func(ctx context.Context, i int) (err error) {
		running[i], err = b.services(0).Register(ctx, "web", key(i), quietTTL)
		return err
	})
	if err != nil {
		return err
	}
	watching, stop := context.WithCancel(ctx)
	watchers, watching := errgroup.WithContext(watching)
	defer func() { stop(); _ = watchers.Wait() }() // awaitWatchers has reported any failure
	var seen atomic.Int64
	for i := range deploymentWatchers {
		watchers.Go(func() error { return b.services(1+i).Follow(watching, "web", func(n int) { seen.Add(int64(n)) }) })
	}
	awaitWatchers := func() error {
		for seen.Load() < int64(deploymentWatchers*len(running)) {
			if !pause.For(watching, 10*time.Millisecond) {
				return context.Cause(watching)
			}
		}
		return nil
	}
	if err := awaitWatchers(); err != nil {
		return err
	}
	tick, recorder := time.NewTicker(replacementsEvery), b.Recorder()
	defer tick.Stop()
	b.Start(ctx)
	for old := 0; !b.Over(); old++ {
		began := <-tick.C
		next, err := b.services(0).Register(ctx, "web", key(len(running)), quietTTL)
		if err := errors.Join(err, running[old].Close(ctx)); err != nil {
			return err
		}
		running = append(running, next)
		recorder.Done(time.Since(began))
	}
	<-b.Done()
	return awaitWatchers()
}

func runRegistrations(ctx context.Context, b *Bench) error {
	began := time.Now()
	err := inParallel(ctx, sessionMakers, b.Size, func(ctx context.Context, i int) error {
		_, err := b.services(i).Register(ctx, fmt.Sprint("service-", i%manyServices), key(i), quietTTL)
		return err
	})
	b.Extra["per_second"] = float64(b.Size) / time.Since(began).Seconds()
	return err
}

// shellLock measures the CPU time of the CLI's wrapper, including that of its command.
func shellLock() Workload {
	return Workload{
		Name: "shell-lock", Title: "`lock -- true` in a shell, against etcdctl", Nodes: 1,
		Figures: []Figure{extra("cpu_ms", "the CLI's CPU time", "ms")},
		Run: func(ctx context.Context, b *Bench) error {
			var cpu time.Duration
			runs, line := 0, b.Cluster.LockCommand("m", "true")
			err := b.loop(ctx, 1, func(int) (operation, error) {
				return func() error {
					cmd := exec.CommandContext(ctx, line[0], line[1:]...)
					if out, err := cmd.CombinedOutput(); err != nil {
						return fmt.Errorf("%w: %s", err, out)
					}
					runs, cpu = runs+1, cpu+cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime()
					return nil
				}, nil
			})
			b.Extra["cpu_ms"] = cpu.Seconds() * 1000 / float64(runs)
			return err
		},
	}
}
