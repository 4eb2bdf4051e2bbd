package bench

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclavehq/conclave/cmd/conclave/internal/cli"
	"github.com/conclavehq/conclave/cmd/conclave/internal/output"
	conclave "github.com/conclavehq/conclave/sdk"
)

const benchHelp = `Measure the throughput and latency of a cluster. Without WORKLOAD, all workloads run in
this order:

  put     write random keys
  get     read random keys (linearizable)
  mixed   80% reads, 20% writes
  lock    lock and unlock one mutex per client (--contended: one shared mutex)
  queue   enqueue, claim and ack a job

Each client runs one operation at a time. The load is real and affects other clients.
All keys have the prefix conclave-bench/ and are deleted afterwards. The queue
conclave-bench remains; it is empty unless the run was interrupted.

The exit code is 1 if any operation fails.`

const benchExample = `  conclave bench
  conclave bench put get --clients 256 --duration 30s
  conclave bench lock --contended --clients 32
  conclave bench -w json queue`

// Limits that keep a typo from hurting a cluster.
const (
	maxBenchClients = 10_000
	maxBenchValue   = 1 << 20
	benchWarmup     = time.Second
	// setupTimeout limits the preparation of a workload.
	setupTimeout = time.Minute
)

// benchPlan holds the flags.
type benchPlan struct {
	clients   int
	duration  time.Duration
	valueSize int
	keys      int
	contended bool
	timeout   time.Duration // for operations that are running when the time is up
	name      string        // prefix of all keys and mutexes
}

// Commands returns the bench command.
func Commands(a *cli.App) []*cobra.Command {
	return []*cobra.Command{newBenchCommand(a)}
}

func newBenchCommand(a *cli.App) *cobra.Command {
	var plan benchPlan
	cmd := &cobra.Command{
		Use:       "bench [WORKLOAD]...",
		Short:     "Measure throughput and latency",
		Long:      benchHelp,
		Example:   benchExample,
		ValidArgs: benchNames(),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := plan.check(args); err != nil {
				return err
			}
			return runBench(cmd.Context(), a, plan, args)
		},
	}
	set := cmd.Flags()
	set.IntVar(&plan.clients, "clients", 64, "number of concurrent clients")
	set.DurationVar(&plan.duration, "duration", 10*time.Second, "measurement time per workload")
	set.IntVar(&plan.valueSize, "value-size", 256, "size of a value or job in bytes")
	set.IntVar(&plan.keys, "keys", 10_000, "number of keys to write and read")
	set.BoolVar(&plan.contended, "contended", false, "lock: use one mutex for all clients")
	return cmd
}

func (p benchPlan) check(args []string) error {
	for _, name := range args {
		if benchLoads[name] == nil {
			return cli.UsageErrorf("unknown workload %q: must be one of %s", name, strings.Join(benchNames(), ", "))
		}
	}
	switch {
	case p.clients < 1 || p.clients > maxBenchClients:
		return cli.UsageErrorf("--clients %d: must be 1 to %d", p.clients, maxBenchClients)
	case p.duration <= 0:
		return cli.UsageErrorf("--duration %s: must be above 0", p.duration)
	case p.valueSize < 1 || p.valueSize > maxBenchValue:
		return cli.UsageErrorf("--value-size %d: must be 1 to %d", p.valueSize, maxBenchValue)
	case p.keys < 1:
		return cli.UsageErrorf("--keys %d: must be 1 or more", p.keys)
	}
	return nil
}

// benchNames returns the workloads in the order they run in.
func benchNames() []string { return []string{"put", "get", "mixed", "lock", "queue"} }

// benchJSON is the result of one workload.
type benchJSON struct {
	Workload  string  `json:"workload"`
	Clients   int     `json:"clients"`
	ValueSize int     `json:"value_size"`
	Seconds   float64 `json:"seconds"`
	Ops       int64   `json:"operations"`
	Rate      float64 `json:"operations_per_second"`
	P50       float64 `json:"p50_ms"`
	P99       float64 `json:"p99_ms"`
	P999      float64 `json:"p999_ms"`
	Longest   float64 `json:"longest_ms"`
	Errors    int64   `json:"errors"`
	Error     string  `json:"first_error,omitempty"`
}

var benchHead = []string{"WORKLOAD", "CLIENTS", "OPS/S", "P50", "P99", "P99.9", "LONGEST", "ERRORS"}

func (r benchJSON) row() []string {
	ms := func(v float64) string { return fmt.Sprintf("%.2fms", v) }
	return []string{
		r.Workload, fmt.Sprint(r.Clients), fmt.Sprintf("%.0f", r.Rate),
		ms(r.P50), ms(r.P99), ms(r.P999), ms(r.Longest), fmt.Sprint(r.Errors),
	}
}

// runBench runs the workloads and prints their results, even if it is interrupted.
func runBench(ctx context.Context, a *cli.App, plan benchPlan, chosen []string) error {
	// The workloads retry for a long time; this call fails fast if no node responds.
	err := a.Call(ctx, func(ctx context.Context, c *conclave.Client) error {
		_, err := c.Range(ctx, "conclave-bench/", conclave.WithLimit(1))
		return err
	})
	if err != nil {
		return err
	}
	client, err := a.Dial(ctx)
	if err != nil {
		return err
	}
	plan.timeout = max(a.Timeout(), time.Second)
	plan.name = fmt.Sprintf("conclave-bench/%08x/", rand.Uint32())
	var results []benchJSON
	var failed error
	for _, name := range benchNames() {
		if len(chosen) > 0 && !slices.Contains(chosen, name) {
			continue
		}
		a.Notef("%s, %d clients, %s …", name, plan.clients, plan.duration)
		r, err := plan.run(ctx, client, name)
		if err != nil {
			failed = fmt.Errorf("bench %s: %w", name, err)
			break
		}
		results = append(results, r)
		if r.Errors > 0 && failed == nil {
			failed = fmt.Errorf("bench %s: %d operations failed; first error: %s", name, r.Errors, r.Error)
		}
		if ctx.Err() != nil {
			break
		}
	}
	if err := cleanBench(ctx, a, client, plan.name); err != nil && failed == nil {
		failed = fmt.Errorf("bench: cannot delete the keys with the prefix %s: %w", plan.name, err)
	}
	rows := make([][]string, len(results))
	for i, r := range results {
		rows[i] = r.row()
	}
	if err := a.Print(output.Result{Data: results, Header: benchHead, Rows: rows}); err != nil {
		return err
	}
	return failed
}

// cleanBench deletes the keys, even after an interrupt.
func cleanBench(ctx context.Context, a *cli.App, client *conclave.Client, prefix string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), max(a.Timeout(), 10*time.Second))
	defer cancel()
	_, err := client.Delete(ctx, prefix, conclave.WithPrefix())
	return err
}
