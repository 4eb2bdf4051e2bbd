package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/benchmarks/system"
	"github.com/conclavehq/conclave/internal/pause"
)

var jobsPerSecond = perSecond("throughput", extra("job_us", "", ""), 1e6)

// opener opens the queue of a cluster.
type opener func(*system.Cluster, context.Context) (system.JobQueue, error)

// jobQueues compares the queue on three nodes with other job queues. Handlers do nothing.
func jobQueues() []Workload {
	all := append(besideJetStream(0, 2000, 10_000, 30_000), besideJetStream(10*time.Millisecond, 100, 1500, 15_000)...)
	queue := (*system.Cluster).OpenQueue
	all = append(all, Workload{
		Name: "bullmq-backlog-16", Title: "Backlog, 16 handlers, TypeScript", Peer: "redis", Against: "BullMQ",
		Figures: []Figure{jobsPerSecond}, Run: workInNode(10_000, 16, 0, 0),
	}, Workload{
		Name: "river-backlog-256", Title: "Backlog, 256 handlers", Peer: "postgres", Against: "River",
		Figures: []Figure{jobsPerSecond}, Run: withQueue(queue, drainBacklog(30_000, 256)),
	}, Workload{
		Name: "river-outbox-flow", Title: "Outbox, 64 producers, 256 handlers", Peer: "postgres", Against: "River",
		Figures: []Figure{jobsPerSecond}, Run: withQueue(system.Outbox{}.Open, flow(20_000, 256)),
	}, Workload{
		Name: "river-outbox-wake", Title: "Outbox, from commit to handler", Peer: "postgres", Against: "River",
		Figures: []Figure{P50}, Run: withQueue(system.Outbox{Notify: true}.Open, wake(100*time.Millisecond)),
	}, Workload{
		Name: "river-outbox-cpu", Title: "Outbox, backlog of 4,000 jobs", Peer: "postgres", Against: "River",
		Figures: []Figure{extra("database_ms", "database CPU time", "ms")}, Run: withQueue(system.Outbox{Backlog: true}.Open, databaseCPU(4000, 256)),
	})
	all = append(all, flowControl()...)
	for i := range all {
		all[i].Group, all[i].Nodes = "queues", 3
	}
	return all
}

// besideJetStream takes the sizes of the backlogs for 1, 16 and 256 handlers.
func besideJetStream(rtt time.Duration, few, some, many int) []Workload {
	row := func(name, title string, figure Figure, run queueRun) Workload {
		return Workload{
			Name: fmt.Sprintf("jetstream-%dms-%s", rtt.Milliseconds(), name), Title: title,
			Peer: "jetstream", RoundTrip: rtt, RemoteClients: true, Figures: []Figure{figure}, Run: withQueue((*system.Cluster).OpenQueue, run),
		}
	}
	plain := row("plain-ack-256", "Backlog, 256 handlers, JetStream's acks unconfirmed", jobsPerSecond, nil)
	plain.Run = withQueue((*system.Cluster).OpenQueueWithPlainAcks, drainBacklog(many, 256))
	all := []Workload{
		row("enqueue", "Enqueue, 128 producers", Rate, enqueue(128)),
		row("backlog-1", "Backlog, 1 handler", jobsPerSecond, drainBacklog(few, 1)),
		row("backlog-16", "Backlog, 16 handlers", jobsPerSecond, drainBacklog(some, 16)),
		row("backlog-256", "Backlog, 256 handlers", jobsPerSecond, drainBacklog(many, 256)),
		plain,
		row("wake", "From enqueue to handler", P50, wake(10*time.Millisecond+8*rtt)),
	}
	if rtt == 0 { // these do not fit in the cache
		all = append(all, row("deep-256", "Backlog of 150,000 jobs, 256 handlers", jobsPerSecond, drainBacklog(150_000, 256)))
	}
	return all
}

// queueRun is a workload on an empty queue.
type queueRun func(ctx context.Context, b *Bench, q system.JobQueue) error

func withQueue(open opener, run queueRun) func(context.Context, *Bench) error {
	return func(ctx context.Context, b *Bench) error {
		q, err := open(b.Cluster, ctx)
		if err != nil {
			return err
		}
		return errors.Join(run(ctx, b, q), q.Close())
	}
}

func enqueue(producers int) queueRun {
	return func(ctx context.Context, b *Bench, q system.JobQueue) error {
		return b.loop(ctx, producers, func(caller int) (operation, error) {
			in := newInput(caller)
			return func() error { return q.Enqueue(ctx, in.value()) }, nil
		})
	}
}

func fillQueue(ctx context.Context, q system.JobQueue, jobs int) error {
	return parallel(ctx, jobs, func(ctx context.Context, _ int) error { return q.Enqueue(ctx, valueOf(valueSize)) })
}

// working runs a worker for as long as a function.
func working(ctx context.Context, q system.JobQueue, handlers int, handle func(string), during func(context.Context) error) error {
	group, ctx := errgroup.WithContext(ctx)
	work, stop := context.WithCancel(ctx)
	group.Go(func() error { return q.Work(work, handlers, handle) })
	group.Go(func() error { defer stop(); return during(ctx) })
	return group.Wait()
}

// drainBacklog measures jobs that are all enqueued before the worker starts.
func drainBacklog(jobs, handlers int) queueRun {
	return func(ctx context.Context, b *Bench, q system.JobQueue) error {
		if err := fillQueue(ctx, q, jobs); err != nil {
			return err
		}
		return drain(ctx, b, q, jobs, handlers, func(context.Context) error { return nil })
	}
}

// databaseCPU measures PostgreSQL's work for a backlog, without the inserts.
func databaseCPU(jobs, handlers int) queueRun {
	return func(ctx context.Context, b *Bench, q system.JobQueue) error {
		if err := fillQueue(ctx, q, jobs); err != nil {
			return err
		}
		before := b.Cluster.DatabaseCPU(q)
		err := drain(ctx, b, q, jobs, handlers, func(context.Context) error { return nil })
		b.Extra["database_ms"] = (b.Cluster.DatabaseCPU(q) - before).Seconds() * 1000
		return err
	}
}

// flow measures jobs that are enqueued while the worker runs.
func flow(jobs, handlers int) queueRun {
	return func(ctx context.Context, b *Bench, q system.JobQueue) error {
		return drain(ctx, b, q, jobs, handlers, func(ctx context.Context) error { return fillQueue(ctx, q, jobs) })
	}
}

// drain measures the time from the first handler's start until all jobs are acknowledged.
func drain(ctx context.Context, b *Bench, q system.JobQueue, jobs, handlers int, produce func(context.Context) error) error {
	var handled atomic.Int64
	var began atomic.Pointer[time.Time]
	all := make(chan struct{})
	err := working(ctx, q, handlers, func(string) {
		if began.Load() == nil {
			began.CompareAndSwap(nil, new(time.Now()))
		}
		if handled.Add(1) == int64(jobs) {
			close(all)
		}
	}, func(ctx context.Context) error {
		if err := produce(ctx); err != nil {
			return err
		}
		select {
		case <-all:
		case <-ctx.Done():
		}
		for pause.For(ctx, time.Millisecond) {
			if left, err := q.Unfinished(ctx); err != nil || left == 0 {
				b.Extra["job_us"] = float64(time.Since(*began.Load()).Microseconds()) / float64(jobs)
				return err
			}
		}
		return ctx.Err()
	})
	if err == nil && handled.Load() != int64(jobs) {
		err = fmt.Errorf("%d jobs were delivered %d times", jobs, handled.Load())
	}
	return err
}

// wake measures one job at a time. Between two, the worker gets from rest to twice that to become idle.
func wake(rest time.Duration) queueRun {
	return func(ctx context.Context, b *Bench, q system.JobQueue) error {
		started, recorder := make(chan time.Time, 1), b.Recorder()
		return working(ctx, q, 1, func(string) { started <- time.Now() }, func(ctx context.Context) error {
			b.Start(ctx)
			for !b.Over() && pause.For(ctx, rest+rand.N(rest)) {
				began := time.Now()
				if err := q.Enqueue(ctx, valueOf(valueSize)); err != nil {
					return err
				}
				select {
				case at := <-started:
					recorder.Done(at.Sub(began))
				case <-ctx.Done():
				}
			}
			<-b.Done()
			return ctx.Err()
		})
	}
}

// workInNode is drainBacklog for the workers in TypeScript. A limit of 0 on running jobs is none.
func workInNode(jobs, handlers, limit int, job time.Duration) func(context.Context, *Bench) error {
	return func(ctx context.Context, b *Bench) error {
		cmd := exec.CommandContext(ctx, "node", "contenders/worker.js", b.Cluster.System(), strings.Join(b.Cluster.Endpoints(), ","),
			strconv.Itoa(jobs), strconv.Itoa(handlers), strconv.Itoa(limit), fmt.Sprint(job.Milliseconds()))
		cmd.Stderr = os.Stderr
		out, err := cmd.Output()
		if err != nil {
			return fmt.Errorf("the worker has failed (see README.md for what it needs): %w", err)
		}
		var perJob, running float64
		_, err = fmt.Sscan(string(out), &perJob, &running)
		if err == nil && limit > 0 && running > float64(limit) && b.Cluster.System() == (system.Conclave{}).Name() {
			err = fmt.Errorf("%g jobs ran at once, with a limit of %d", running, limit)
		}
		b.Extra["job_us"], b.Extra["most_running"] = perJob, running
		return err
	}
}
