package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/benchmarks/measure"
	"github.com/conclavehq/conclave/benchmarks/report"
	"github.com/conclavehq/conclave/benchmarks/system"
	"github.com/conclavehq/conclave/benchmarks/workload"
)

// stage is where the systems take turns.
type stage struct {
	options
	list     []system.System
	binaries map[string]string
	dir      string
}

func newStage(ctx context.Context, o options, workloads []workload.Workload) (*stage, error) {
	s := &stage{options: o}
	var names []string
	for _, known := range system.All() {
		names = append(names, known.Name())
		if o.systems == "" || slices.Contains(strings.Split(o.systems, ","), known.Name()) {
			s.list = append(s.list, known)
		}
	}
	if o.programs.baseline != "" {
		s.list = []system.System{baseline{}, system.Conclave{}}
	}
	if len(s.list) == 0 {
		return nil, fmt.Errorf("-systems %q: give some of %s", o.systems, strings.Join(names, ", "))
	}
	for _, sys := range s.list { // fail now, not after an hour
		if peer, ok := sys.(system.Installed); ok && slices.ContainsFunc(workloads, func(w workload.Workload) bool { return w.Beside() == sys.Name() }) {
			if _, err := peer.Program(); err != nil {
				return nil, err
			}
		}
	}
	dir, err := os.MkdirTemp(o.dir, "conclave-benchmarks-")
	if err != nil {
		return nil, err
	}
	s.dir = dir
	if measure.InMemory(dir) {
		fmt.Fprintf(os.Stderr, "benchmarks: %s is in memory, where nothing waits for a disk; give -dir\n", dir)
	}
	if err := s.build(ctx); err != nil {
		return nil, errors.Join(err, s.close())
	}
	if v := o.variant(dir); v != nil {
		if err := s.double(v); err != nil {
			return nil, errors.Join(err, s.close())
		}
	}
	return s, nil
}

func (s *stage) build(ctx context.Context) error {
	s.binaries = map[string]string{"etcd": s.programs.etcd, "conclave": s.programs.conclave, "baseline": s.programs.baseline}
	for name, program := range s.binaries {
		if program == "" {
			continue
		}
		absolute, err := filepath.Abs(program)
		if err != nil {
			return err
		}
		s.binaries[name] = absolute
	}
	if (s.programs.etcd != "" || s.programs.baseline != "" || s.systems == "conclave") && s.programs.conclave != "" {
		return nil
	}
	module, err := filepath.Abs(".")
	if err != nil {
		return err
	}
	built, err := system.Build(ctx, module, s.dir)
	for name, program := range built {
		if s.binaries[name] == "" {
			s.binaries[name] = program
		}
	}
	return err
}

func (s *stage) close() error {
	if s.keep {
		fmt.Fprintln(os.Stderr, "benchmarks: data and logs are in", s.dir)
		return nil
	}
	return os.RemoveAll(s.dir)
}

// all runs the workloads one after the other. It adds those that succeed to measured, and calls
// added after each.
func (s *stage) all(ctx context.Context, workloads []workload.Workload, measured report.Measured, added func() error) error {
	var failures []error
	for _, w := range workloads {
		results := make(map[string][]measure.Result)
		var failure error
		for pair := 0; pair < s.pairs && failure == nil; pair++ {
			failure = s.pair(ctx, w, pair, results)
		}
		if ctx.Err() != nil { // the last result was cut short
			return ctx.Err()
		}
		if failure == nil {
			measured[w.Name] = results
			failure = added()
		}
		if failure != nil {
			fmt.Fprintln(os.Stderr, "benchmarks:", failure)
			failures = append(failures, failure)
		}
	}
	return errors.Join(failures...)
}

// takesPart reports whether a workload is for a system.
func (s *stage) takesPart(w workload.Workload, sys system.System) bool {
	for _, other := range system.All() {
		if sys == other {
			return sys.Name() == w.Beside() || sys == system.System(system.Conclave{})
		}
	}
	return true // a variant
}

// pair runs a workload on each of its systems, which take turns in going first.
func (s *stage) pair(ctx context.Context, w workload.Workload, pair int, results map[string][]measure.Result) error {
	var order []system.System
	for _, sys := range s.list {
		if s.takesPart(w, sys) {
			order = append(order, sys)
		}
	}
	if pair%2 == 1 {
		slices.Reverse(order)
	}
	for _, sys := range order {
		began := time.Now()
		r, err := s.once(ctx, w, sys)
		if err == nil && r.Errors > 0 {
			err = fmt.Errorf("%d operations failed, the first: %s", r.Errors, r.FirstError)
		}
		if err != nil {
			return fmt.Errorf("%s with %s: %w", w.Name, sys.Name(), err)
		}
		results[sys.Name()] = append(results[sys.Name()], r)
		fmt.Printf("%-16s %d/%d  %-8s %s  (%s)\n", w.Name, pair+1, s.pairs, sys.Name(), report.Line(r), time.Since(began).Round(time.Second))
	}
	return nil
}
