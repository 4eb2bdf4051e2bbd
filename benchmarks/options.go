package main

import (
	"errors"
	"flag"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/conclavehq/conclave/benchmarks/workload"
)

// options are the command line.
type options struct {
	pairs            int
	duration, warmup time.Duration
	workloads        string
	quick            bool
	sessions, growth bool
	backup, peers    bool
	bounds, scaling  bool
	network, dns     bool
	list, render     bool
	tls, users       bool
	queues           bool

	count    int
	clients  int
	systems  string
	dir, out string
	keep     bool
	programs programs
}

// programs are servers that were built elsewhere; empty: build them.
type programs struct{ etcd, conclave string }

func parse(args []string) (options, error) {
	var o options
	f := flag.NewFlagSet("benchmarks", flag.ContinueOnError)
	f.IntVar(&o.pairs, "pairs", 5, "how often each system runs each workload")
	f.DurationVar(&o.duration, "duration", 5*time.Second, "how long each run is measured (-sessions: 5m)")
	f.DurationVar(&o.warmup, "warmup", 2*time.Second, "how long each run goes before it is measured")
	f.StringVar(&o.workloads, "workloads", "*", "which workloads: names or patterns, separated by commas; see -list")
	f.BoolVar(&o.quick, "quick", false, "one pair of 1 s each, and nothing is kept: does it work?")
	f.BoolVar(&o.sessions, "sessions", false, "only the live sessions: one pair of 5 minutes each")
	f.BoolVar(&o.growth, "growth", false, "only the growth to many keys: one pair; needs 20 GB of disk")
	f.BoolVar(&o.backup, "backup", false, "only the backup and restore of many keys and jobs: three pairs; needs 5 GB of disk")
	f.BoolVar(&o.bounds, "bounds", false, "only the memory and stalls of large operations: three pairs")
	f.BoolVar(&o.scaling, "scaling", false, "only the cost of operations at two sizes: three runs")
	f.BoolVar(&o.network, "network", false, "only three nodes with a network between them, failover and Kubernetes: three pairs")
	f.BoolVar(&o.peers, "peers", false, "only the comparison with the installed Redis and PostgreSQL, and with Curator on ZooKeeper")
	f.BoolVar(&o.dns, "dns", false, "only DNS queries, beside the installed CoreDNS on etcd: three pairs")
	f.BoolVar(&o.queues, "queues", false, "only the job queue, beside JetStream, BullMQ and River")
	f.BoolVar(&o.tls, "tls", false, "compare each system with itself over TLS, in put-256 unless -workloads says otherwise; nothing is kept")
	f.BoolVar(&o.users, "users", false, "the same with users and 1,000 roles instead of TLS")
	f.BoolVar(&o.list, "list", false, "name the workloads")
	f.BoolVar(&o.render, "render", false, "measure nothing; write RESULTS.md and the plots from results.json")
	f.IntVar(&o.count, "count", 0, "how many sessions or keys (100,000, and 10 million or 1 million); with another number, nothing is kept")
	f.IntVar(&o.clients, "clients", 1, "client objects per system that the callers share")
	f.StringVar(&o.systems, "systems", "", "what to measure, such as conclave (default: all)")
	f.StringVar(&o.dir, "dir", "", "where the servers keep their data (default: the system's directory for temporary files)")
	f.StringVar(&o.out, "out", ".", "directory of results.json, RESULTS.md and plots/; empty: keep nothing")
	f.BoolVar(&o.keep, "keep", false, "leave the servers' data and logs behind")
	f.StringVar(&o.programs.etcd, "etcd", "", "an etcd program to use instead of building one; -backup uses etcdctl and etcdutl beside it")
	f.StringVar(&o.programs.conclave, "conclave", "", "a conclave program to use instead of building one")
	if err := f.Parse(args); err != nil {
		return o, err
	}
	given := make(map[string]bool)
	f.Visit(func(f *flag.Flag) { given[f.Name] = true })
	o.fill(given)
	return o, o.check(f.Args())
}

// fill gives what was left open a value that suits the mode.
func (o *options) fill(given map[string]bool) {
	standard := func(name string, set func()) {
		if !given[name] {
			set()
		}
	}
	if given["count"] {
		standard("out", func() { o.out = "" })
	}
	if o.tls || o.users {
		standard("workloads", func() { o.workloads = "put-256" })
		o.out = ""
	}
	if o.sessions || o.growth {
		standard("pairs", func() { o.pairs = 1 })
	}
	if o.sessions {
		standard("duration", func() { o.duration = 5 * time.Minute })
		standard("count", func() { o.count = 100_000 })
	}
	if o.growth {
		standard("count", func() { o.count = 10_000_000 })
	}
	if o.backup {
		standard("pairs", func() { o.pairs = 3 })
		standard("count", func() { o.count = 1_000_000 })
	}
	if o.bounds || o.scaling || o.network || o.dns {
		standard("pairs", func() { o.pairs = 3 })
	}
	if o.network {
		standard("duration", func() { o.duration = 4 * time.Second })
		standard("warmup", func() { o.warmup = time.Second })
	}
	if o.quick {
		standard("pairs", func() { o.pairs = 1 })
		standard("duration", func() { o.duration = time.Second })
		standard("warmup", func() { o.warmup = 500 * time.Millisecond })
		standard("out", func() { o.out = "" })
	}
}

func (o *options) check(rest []string) error {
	switch {
	case len(rest) > 0:
		return fmt.Errorf("unexpected argument %q", rest[0])
	case o.modes() > 1:
		return errors.New("give one of -sessions, -growth, -backup, -bounds, -scaling, -network, -peers, -dns and -queues: each takes long")
	case o.tls && o.users:
		return errors.New("give -tls or -users")
	case o.pairs < 1 || o.clients < 1:
		return errors.New("-pairs and -clients are 1 or more")
	case o.duration <= 0 || o.warmup < 0:
		return errors.New("-duration is more than 0, -warmup not less")
	case o.count < 0:
		return errors.New("-count is not below 0")
	}
	return nil
}

// modes counts the flags that choose a mode.
func (o *options) modes() (n int) {
	for _, given := range []bool{o.sessions, o.growth, o.backup, o.bounds, o.scaling, o.network, o.peers, o.dns, o.queues} {
		if given {
			n++
		}
	}
	return n
}

// chosen are the workloads that the options ask for.
func (o *options) chosen() ([]workload.Workload, error) {
	mode := ""
	switch {
	case o.sessions:
		mode = "sessions"
	case o.growth:
		mode = "growth"
	case o.backup:
		mode = "backup"
	case o.bounds:
		mode = "bounds"
	case o.scaling:
		mode = "scaling"
	case o.network:
		mode = "network"
	case o.peers:
		mode = "peers"
	case o.dns:
		mode = "dns"
	case o.queues:
		mode = "queues"
	}
	var chosen []workload.Workload
	for _, w := range workload.All() {
		for pattern := range strings.SplitSeq(o.workloads, ",") {
			matches, err := path.Match(strings.TrimSpace(pattern), w.Name)
			if err != nil {
				return nil, fmt.Errorf("-workloads %q: %w", pattern, err)
			}
			if matches && w.Mode == mode {
				chosen = append(chosen, w)
				break
			}
		}
	}
	if len(chosen) == 0 {
		return nil, fmt.Errorf("-workloads %q names none; see -list", o.workloads)
	}
	return chosen, nil
}
