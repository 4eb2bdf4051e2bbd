package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/system"
	"github.com/conclavehq/conclave/benchmarks/workload"
)

// A run may take so much longer than it measures: to start, load and settle.
const (
	slack     = 10 * time.Minute
	longSlack = 2 * time.Hour
)

// once runs one workload on one system, in a cluster of its own.
func (s *stage) once(ctx context.Context, w workload.Workload, sys system.System) (r measure.Result, err error) {
	duration, extra := cmp.Or(s.duration, w.Duration, defaultDuration), slack
	if w.Group == "growth" || w.Name == "presence-faults" || s.count > w.Size {
		extra = longSlack
	}
	ctx, cancel := context.WithTimeout(ctx, s.warmup+duration+extra)
	defer cancel()

	dir, err := os.MkdirTemp(s.dir, w.Name+"-"+sys.Name()+"-")
	if err != nil {
		return r, err
	}
	if !s.keep {
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	}
	program := s.binaries[sys.Name()]
	if sys == (baseline{}) {
		sys = system.Conclave{}
	}
	var flags []string
	var profiled bool
	if sys.Name() == (system.Conclave{}).Name() {
		flags, profiled = w.Flags, s.profiles != ""
	}
	if w.EtcdClient && sys == (system.Conclave{}) {
		sys = system.ConclaveAsEtcd{}
	}
	peer, installed := sys.(system.Installed)
	if installed {
		if program, err = peer.Program(); err != nil {
			return r, err
		}
	}
	if w.Production && !installed {
		if err := system.Certify(dir); err != nil {
			return r, err
		}
		sys = system.Production{Secured: system.Secured{System: sys, Dir: dir}}
	}
	cluster, err := system.Start(ctx, sys, program, dir, system.Layout{
		Nodes: w.Nodes, Zones: w.Zones, RoundTrip: w.RoundTrip, RemoteClients: w.RemoteClients, OwnDisks: w.OwnDisks, Flags: flags, Debug: profiled,
	})
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, cluster.Stop()) }()
	if profiled {
		stop := cluster.Profile(ctx, s.profiles, w.Name)
		defer func() { err = errors.Join(err, stop()) }()
	}
	if loader, ok := sys.(system.Loader); ok && w.Recipe != "" {
		return loader.Load(ctx, cluster.Endpoints(), w.Recipe, workload.RecipeCallers, 10*s.warmup, duration) // Java compiles meanwhile
	}

	b := &workload.Bench{
		Window:  &measure.Window{Warmup: s.warmup, Duration: duration},
		Cluster: cluster, Dir: dir, Size: cmp.Or(s.count, w.Size), Extra: make(map[string]float64),
		Say: func(format string, args ...any) {
			fmt.Printf("  "+w.Name+" "+sys.Name()+": "+format+"\n", args...)
		},
	}
	for range s.clients {
		c, err := cluster.Dial(ctx)
		if err != nil {
			return r, err
		}
		defer c.Close() // its answer says nothing about what was measured
		b.Clients = append(b.Clients, c)
	}
	return s.measured(ctx, w, b)
}

// measured runs the workload and adds to its figures what the processes used.
func (s *stage) measured(ctx context.Context, w workload.Workload, b *workload.Bench) (measure.Result, error) {
	var before, after [2]system.Usage
	var failed error
	sample := func(into *[2]system.Usage) func() {
		return func() {
			servers, err1 := b.Cluster.Usage()
			self, err2 := system.ProcessUsage(os.Getpid())
			*into = [2]system.Usage{servers, self}
			failed = errors.Join(failed, err1, err2)
		}
	}
	b.Opened, b.Closed = sample(&before), sample(&after)
	if err := w.Run(ctx, b); err != nil {
		return measure.Result{}, err
	}
	r := b.Result()
	end, err := b.Cluster.Usage()
	if err := errors.Join(failed, err); err != nil {
		return r, err
	}
	if n := float64(b.Operations()); n > 0 {
		r.CPU = (after[0].CPU - before[0].CPU).Seconds() / n * 10_000
		r.ClientCPU = (after[1].CPU - before[1].CPU).Seconds() / n * 10_000
	}
	// A workload may have restarted the servers since the window.
	r.Memory = float64(max(end.Peak, after[0].Peak)) / (1 << 20)
	for name, v := range b.Extra {
		if math.IsNaN(v) || math.IsInf(v, 0) {
			delete(b.Extra, name)
		}
	}
	r.Extra = b.Extra
	return r, nil
}
