package main

import (
	"errors"
	"flag"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/benchmarks/report"
	"github.com/conclavehq/conclave/benchmarks/workload"
)

const (
	// defaultDuration is the length of a window, unless the workload has its own.
	defaultDuration = 3 * time.Second
	// leastPairs is the number of pairs that RESULTS.md needs.
	leastPairs = 3
)

// pageFlags are the flags that a run for RESULTS.md may have.
var pageFlags = []string{"add", "dir", "keep", "out", "pairs", "render"}

// options are the command line.
type options struct {
	pairs             int
	duration, warmup  time.Duration
	workloads         string
	groups            []string
	list, render, add bool
	tls, users        bool

	count    int
	clients  int
	systems  string
	dir, out string
	profiles string
	keep     bool
	programs programs
}

// programs are servers that were built elsewhere; empty: build them.
type programs struct{ etcd, conclave, baseline string }

func parse(args []string) (options, error) {
	var o options
	f := flag.NewFlagSet("benchmarks", flag.ContinueOnError)
	f.IntVar(&o.pairs, "pairs", leastPairs, "how often each system runs each workload")
	f.DurationVar(&o.duration, "duration", 0, "how long each run is measured (default: 3s for most workloads)")
	f.DurationVar(&o.warmup, "warmup", time.Second, "how long each run goes before it is measured")
	f.StringVar(&o.workloads, "workloads", "", "names or patterns, separated by commas; see -list (default: those of RESULTS.md)")
	quick := f.Bool("quick", false, "one pair of 1 s each")
	for _, w := range workload.All() {
		if w.Group != "" && f.Lookup(w.Group) == nil {
			f.BoolFunc(w.Group, "select the workloads of this group; see -list", func(string) error {
				o.groups = append(o.groups, w.Group)
				return nil
			})
		}
	}
	f.BoolVar(&o.tls, "tls", false, "compare each system with itself over TLS, in put-256 unless -workloads says otherwise")
	f.BoolVar(&o.users, "users", false, "the same with users and 1,000 roles instead of TLS")
	f.BoolVar(&o.list, "list", false, "list the workloads")
	f.BoolVar(&o.render, "render", false, "measure nothing; write RESULTS.md from results.json")
	f.BoolVar(&o.add, "add", false, "measure only the workloads that results.json lacks; RESULTS.md then names their commit")
	f.IntVar(&o.count, "count", 0, "number of sessions or keys in the workloads sessions, growth, backup and kubernetes, or of faults in the group takeover")
	f.IntVar(&o.clients, "clients", 1, "client objects per system that the callers share")
	f.StringVar(&o.systems, "systems", "", "what to measure, such as conclave (default: all)")
	f.StringVar(&o.dir, "dir", "", "where the servers keep their data (default: the system's directory for temporary files)")
	f.StringVar(&o.out, "out", ".", "directory of RESULTS.md, which only a full run with the default settings writes; empty: none")
	f.StringVar(&o.profiles, "profiles", "", "a directory for CPU profiles of Conclave's nodes; the workloads must stop no node")
	f.BoolVar(&o.keep, "keep", false, "leave the servers' data and logs behind")
	f.StringVar(&o.programs.etcd, "etcd", "", "an etcd program to use instead of building one; some workloads need etcdctl and etcdutl beside it")
	f.StringVar(&o.programs.conclave, "conclave", "", "a conclave program to use instead of building one")
	f.StringVar(&o.programs.baseline, "baseline", "", "another conclave program, such as a release, to compare with instead of the peers")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	given := make(map[string]bool)
	f.Visit(func(f *flag.Flag) {
		if given[f.Name] = true; !slices.Contains(pageFlags, f.Name) || o.pairs < leastPairs {
			o.out = ""
		}
	})
	if (o.tls || o.users) && !given["workloads"] {
		o.workloads = "put-256"
	}
	if *quick && !given["pairs"] {
		o.pairs = 1
	}
	if *quick && !given["duration"] {
		o.duration = time.Second
	}
	return o, o.check(f.Args())
}

func (o *options) check(rest []string) error {
	switch {
	case len(rest) > 0:
		return fmt.Errorf("unexpected argument %q", rest[0])
	case o.tls && o.users:
		return errors.New("give -tls or -users")
	case o.programs.baseline != "" && (o.tls || o.users || o.systems != ""):
		return errors.New("-baseline cannot be combined with -tls, -users or -systems")
	case o.pairs < 1 || o.clients < 1:
		return errors.New("-pairs and -clients must be at least 1")
	case o.duration < 0 || o.warmup < 0 || o.count < 0:
		return errors.New("-duration, -warmup and -count must not be negative")
	case o.add && o.out == "":
		return errors.New("-add needs the default settings")
	case o.render && o.out == "":
		return errors.New("-render takes no other flag than -out")
	}
	return nil
}

// chosen returns the workloads that the options select.
func (o *options) chosen() ([]workload.Workload, error) {
	if o.workloads == "" && o.groups == nil {
		return report.PageWorkloads(), nil
	}
	var chosen []workload.Workload
	for _, w := range workload.All() {
		selected := o.workloads == ""
		for pattern := range strings.SplitSeq(o.workloads, ",") {
			matches, err := path.Match(strings.TrimSpace(pattern), w.Name)
			if err != nil {
				return nil, fmt.Errorf("-workloads %q: %w", pattern, err)
			}
			selected = selected || matches
		}
		if selected && (o.groups == nil || slices.Contains(o.groups, w.Group)) {
			chosen = append(chosen, w)
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("-workloads %q selects nothing; see -list", o.workloads)
	}
	return chosen, nil
}
