// Package run does one run of the harness: it starts a cluster, puts the workloads
// on it, the faults of the schedule into it, lets all of it come to rest and has the
// checkers judge what the clients saw.
//
// A run has three parts, after TigerBeetle's VOPR: while there are faults, nothing
// may be wrong; then everything is healed, and the cluster has to be whole again
// within a bound; then what is there is compared with what was acknowledged.
package run

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/fault"
	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/faults/report"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/faults/spec"
	"github.com/conclavehq/conclave/test/faults/workload"
	"github.com/conclavehq/conclave/test/rig/profile"
)

const (
	// warmUp is how long the clients work before the first fault.
	warmUp = 2 * time.Second
	// rest is how long the cluster may take to be whole, and the clients to finish.
	rest = 90 * time.Second
	// progressEvery is how often a run interrupts the faults to check for progress, and
	// progressTimeout how long a workload may make none in a healthy cluster.
	progressEvery   = time.Minute
	progressTimeout = time.Minute
)

// Options say where a run happens and with what.
type Options struct {
	// Binary is the program under test, Previous the one before it, or "".
	Binary, Previous string
	// Out gets the spec, the schedule, the history, the result and the logs.
	Out string
	// Work is for the data of the nodes, and on a real disk. It is removed unless
	// the run failed.
	Work string
	// Schedule replaces that of the spec, to replay a run.
	Schedule []spec.Injection
	// Log gets a line for each injection; nil for none.
	Log io.Writer
	// Commit is of the source that Binary was built from.
	Commit string
	// Backend and Machines are required by a simulated spec, and nil otherwise.
	Backend  rig.Backend
	Machines workload.Machines
}

// Files of a run's directory.
const (
	SpecFile     = "spec.yaml"
	ScheduleFile = "schedule.yaml"
	HistoryFile  = "history"
	ResultFile   = "result.yaml"
)

// Do does a run. The error says why there is no result; what went wrong in the run
// itself is in the result.
func Do(ctx context.Context, s spec.Spec, opt Options) (*report.Result, error) {
	result, err := Perform(ctx, s, opt)
	if err != nil {
		return nil, err
	}
	if err = Judge(opt.Out, result); err == nil && result.Verdict == report.Passed {
		err = os.RemoveAll(opt.Work)
	}
	return result, err
}

// Perform is Do without the checkers. [Judge] completes the result.
func Perform(ctx context.Context, s spec.Spec, opt Options) (*report.Result, error) {
	if (s.Sim == nil) != (opt.Backend == nil) {
		return nil, errors.New("the spec is simulated: use run --sim, or sim replay")
	}
	if opt.Log == nil {
		opt.Log = io.Discard
	}
	if opt.Schedule == nil {
		opt.Schedule = s.Schedule()
	}
	faults, err := s.Faults()
	if err != nil {
		return nil, err
	}
	if s.Sim == nil {
		if err := rig.Capable(needs(faults)...); err != nil {
			return nil, err
		}
	}
	if err := prepare(s, opt); err != nil {
		return nil, err
	}
	r := &run{
		spec: s, opt: opt, faults: faults, began: time.Now(), taken: fault.NewTaken((s.Nodes - 1) / 2),
		done: map[string]int{}, vain: map[string]int{}, waits: map[string]time.Duration{},
	}
	failed := r.all(ctx)
	if r.history != nil {
		err = r.history.Close()
	} else if !errors.Is(failed, errInterrupted) {
		err = failed
	}
	if err != nil {
		return nil, err
	}
	result := r.result(failed)
	return result, result.Write(filepath.Join(opt.Out, ResultFile))
}

// needs is what the machine has to be capable of for some faults.
func needs(faults []fault.Fault) []rig.Capability {
	all := []rig.Capability{rig.Networks}
	for _, f := range faults {
		if f.Disks {
			all = append(all, rig.Disks)
		}
		all = append(all, f.Needs...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// run is a run that goes on. Its fields are for the one goroutine of Do.
type run struct {
	spec    spec.Spec
	opt     Options
	faults  []fault.Fault
	began   time.Time
	cluster *rig.Cluster
	client  *conclave.Client
	history *history.Writer
	clients workload.Config
	load    *workload.Load
	taken   *fault.Taken
	done    map[string]int           // injections by fault
	vain    map[string]int           // turns without harm by fault
	waits   map[string]time.Duration // the longest, by phase
	turns   []turn
	placed  []uint64 // the data shards, if they move
	moves   int      // completed
}

// errInterrupted says that the context of the run ended before the run did.
var errInterrupted = errors.New("interrupted")

// all does everything up to the judgement.
func (r *run) all(ctx context.Context) (failed error) {
	defer func() {
		if failed != nil && ctx.Err() != nil {
			failed = errInterrupted // whatever was under way, and has failed of it
		}
		failed = errors.Join(failed, r.end())
	}()
	if err := r.start(ctx); err != nil {
		return err
	}
	workloads, err := r.spec.Only()
	if err != nil {
		return err
	}
	if r.spec.Sim != nil && r.spec.Sim.Idle > 0 {
		return r.aroundIdle(ctx, workloads)
	}
	return r.exercise(ctx, workloads, r.spec.Duration)
}

// exercise runs workloads under faults for a time, and lets them finish.
func (r *run) exercise(ctx context.Context, workloads []history.Workload, d time.Duration) (err error) {
	cfg := r.clients
	cfg.Only, cfg.Previous = workloads, r.load
	if r.load, err = workload.Start(ctx, cfg); err != nil {
		return err
	}
	if err := sleep(ctx, warmUp); err != nil {
		return err
	}
	if err := r.harm(ctx, d); err != nil {
		return err
	}
	return r.settle(ctx)
}

// aroundIdle divides the workloads and the faults between two phases, with Sim.Idle between them.
func (r *run) aroundIdle(ctx context.Context, workloads []history.Workload) (err error) {
	var before, after []history.Workload
	for _, w := range workloads {
		if slices.Contains(r.spec.Sim.AfterIdle, w.String()) {
			after = append(after, w)
		} else {
			before = append(before, w)
		}
	}
	if err := r.exercise(ctx, before, r.spec.Duration/2); err != nil {
		return err
	}
	if r.load, err = workload.Idle(ctx, r.load, r.spec.Sim.Idle); err != nil {
		return rig.Unwell{Err: fmt.Errorf("after the idle phase: %w", err)}
	}
	return r.exercise(ctx, after, r.spec.Duration/2)
}

func (r *run) start(ctx context.Context) (err error) {
	cfg := r.rig()
	if r.spec.Profile == spec.Production {
		if cfg.Profile, err = profile.New(filepath.Join(r.opt.Work, "certs")); err != nil {
			return err
		}
		cfg.Users = workload.Users()
	}
	if r.cluster, err = rig.Start(ctx, cfg); err != nil {
		return err
	}
	if err := r.cluster.Network().SetDistance(r.spec.Delay); err != nil {
		return err
	}
	if r.client, err = r.cluster.Dial(ctx, conclave.WithoutPipeline()); err != nil {
		return err
	}
	if _, err = r.client.CreateNamespace(ctx, fault.Aside); err != nil {
		return err
	}
	if r.history, err = history.Create(filepath.Join(r.opt.Out, HistoryFile)); err != nil {
		return err
	}
	if cfg.Profile != nil {
		r.history.Add(history.Record{Kind: history.AutoCompaction, TTL: profile.Retention})
	}
	if err := r.place(ctx); err != nil {
		return err
	}
	r.clients = workload.Config{
		Endpoints: r.cluster.Endpoints(), EtcdEndpoints: r.cluster.EtcdEndpoints(), Profile: cfg.Profile, History: r.history,
		Seed: r.spec.Seed, Rate: r.spec.Rate, Machines: r.opt.Machines,
	}
	return nil
}

// rig is what the faults need of the cluster.
func (r *run) rig() rig.Config {
	cfg := rig.Config{
		Binary: r.opt.Binary, Dir: r.opt.Work, Nodes: r.spec.Nodes, Seed: r.spec.Seed, Log: r.opt.Log,
		Flags: []string{"--snapshot-count", "2000"}, Backend: r.opt.Backend, Disks: r.spec.Sim != nil,
	}
	for _, f := range r.faults {
		cfg.Disks = cfg.Disks || f.Disks
		cfg.DiskBytes = max(cfg.DiskBytes, f.DiskBytes)
		cfg.Flags = append(cfg.Flags, f.Flags...)
	}
	if cfg.Disks && cfg.DiskBytes == 0 {
		cfg.DiskBytes = 1 << 30 // sparse; less is no room by the product's own standard
	}
	cfg.Flags = append(cfg.Flags, r.spec.Flags...)
	return cfg
}

func sleep(ctx context.Context, d time.Duration) error {
	pause.For(ctx, d)
	return ctx.Err()
}
