package workload

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	limitedName    = "queue/limited"
	limitedTimeout = time.Second
	hangs          = time.Hour // how long the jobs with a time limit take
	limitedBacklog = 30
	// Together the workers have more handlers than may run.
	limitedWorkers, limitedHandlers = 3, 3
)

// limitedQueue runs Work on a queue with lanes, all limits, pauses and handlers that hang, for checkQueueLimits.
func limitedQueue(l *Load) finish {
	c, err := l.dial(history.Queues, history.SDK, everyNode, "default", l.rng(history.Queues, -2))
	if err == nil {
		c.sdk, err = c.as(administrator)
	}
	if err != nil {
		return func(context.Context) error { return err }
	}
	c.pace = newPace(max(5*l.cfg.Rate, 1.5)) // jobs must contend for slots at any rate
	o := &queueOperator{client: c, queue: c.sdk.Queue(limitedName)}
	l.clients.Go(func() {
		for c.next() {
			o.turn()
		}
	})
	for i := range limitedWorkers {
		w, err := l.dial(history.Queues, history.SDK, everyNode, "default", l.rng(history.Queues, -3-i))
		if err != nil {
			continue // dial has complained
		}
		w.pace = newPace(l.cfg.Rate)
		l.clients.Go(func() { workLimited(&member{client: w}) })
	}
	return o.drain
}

// workLimited runs the jobs, each of which says in its body how long it takes or that it fails.
func workLimited(m *member) {
	defer m.leave()
	template := m.begin(history.JobRan)
	handle := func(ctx context.Context, job *conclave.Job) error { return m.load.runJob(ctx, job, template) }
	for m.next() {
		if m.join() {
			worker := m.session.Worker(limitedName, conclave.WithClaimFor(m.between(limitedTimeout/3, 2*limitedTimeout)))
			m.count(worker.Work(m.load.stopping, limitedHandlers, handle, conclave.FinishWithin(0)))
		}
	}
}

// runJob handles a job, and records until when its claim was certainly current.
func (l *Load) runJob(ctx context.Context, job *conclave.Job, r history.Record) error {
	r.Client = l.numbers.Add(1) // a worker's handlers overlap
	r.Key, r.Value, r.Job, r.Token, r.Call = limitedName, job.Lane, uint64(job.ID), int64(job.Receipt), l.history.Now()
	takes, err := time.ParseDuration(string(job.Body))
	if err != nil {
		return err
	}
	current, every := ctx.Err, 20*time.Millisecond
	if takes == hangs { // the context may be late at a time limit (R7), so only the server knows
		current, every = func() error { return job.Progress(ctx, "hanging") }, limitedTimeout/3
	}
	for now := r.Call; r.Return < r.Call+takes && err == nil; now = l.history.Now() {
		if err = current(); err == nil {
			r.Return = now
			pause.For(ctx, every)
		}
	}
	if r.Return > 0 {
		l.history.Add(r)
	}
	return err
}

// queueOperator feeds, pauses and checks the limited queue.
type queueOperator struct {
	*client
	queue *conclave.Queue
	last  *conclave.QueueStats // nil until the policy is set
}

func (o *queueOperator) turn() {
	err := o.within(func(ctx context.Context) error {
		switch {
		case o.last == nil:
			return o.setPolicy(ctx)
		case o.chance(20):
			return o.queue.Pause(ctx, o.load.value(), o.between(limitedTimeout/2, 3*limitedTimeout))
		case o.last.Pause.Paused && o.chance(8):
			return o.queue.Resume(ctx)
		case o.last.Ready < limitedBacklog:
			return errors.Join(o.enqueue(ctx), o.check(ctx))
		}
		return o.check(ctx)
	})
	if !errors.Is(err, conclave.ErrNotUpgraded) {
		o.count(err)
	}
}

func (o *queueOperator) setPolicy(ctx context.Context) error {
	err := o.queue.Set(ctx, conclave.MaxRunning(history.MaxRunning), conclave.MaxRunningPerLane(history.MaxRunningPerLane),
		conclave.MaxRate(conclave.PerSecond(history.MaxRate), conclave.Burst(history.MaxBurst)))
	if err == nil {
		o.last = &conclave.QueueStats{}
	}
	return err
}

// enqueue adds a burst of jobs to one lane.
func (o *queueOperator) enqueue(ctx context.Context) error {
	txn, lane := o.sdk.Txn(), []string{"", "a", "a", "b", "c"}[o.rand.IntN(5)]
	for range 6 {
		opts := []conclave.EnqueueOption{conclave.WithLane(lane), conclave.WithMaxAttempts(2), conclave.WithBackoff(20*time.Millisecond, 200*time.Millisecond)}
		body := "0s" // the rate limits such jobs, and the slots limit the others
		if o.load.history.Now()/(8*time.Second)%2 == 0 {
			body = []string{"fails", hangs.String(), "2s", "800ms", "300ms", "150ms"}[o.rand.IntN(6)]
		}
		if body == hangs.String() {
			opts = append(opts, conclave.WithJobTimeout(limitedTimeout))
		}
		txn.Then(conclave.OpEnqueue(limitedName, []byte(body), opts...))
	}
	_, err := txn.Commit(ctx)
	return err
}

// claimsOf returns a number that only a claim raises, and by at most one.
func claimsOf(s *conclave.QueueStats) int64 { return s.Claimed + s.Acked + s.Nacked + s.Expired }

func (o *queueOperator) check(ctx context.Context) error {
	r := o.begin(history.ClaimsCounted)
	s, err := o.queue.Stats(ctx)
	if err != nil {
		return err
	}
	r.Key, r.Token = limitedName, claimsOf(s)
	if s.Pause.Paused {
		r.Value = s.Pause.Reason
	}
	o.read(&r, nil)
	if o.last = s; o.chance(2) {
		return nil
	}
	for job, err := range o.queue.Peek(ctx, conclave.JobClaimed) {
		if err != nil {
			return err
		}
		if job.TimeoutIn > limitedTimeout || job.Timeout > 0 && job.DueIn > job.TimeoutIn {
			o.complain("job %d is claimed for %v, and reaches its time limit of %v in %v", job.ID, job.DueIn, limitedTimeout, job.TimeoutIn)
		}
	}
	return nil
}

func (o *queueOperator) checkIdleLanes(ctx context.Context) error {
	for lane, err := range o.queue.Lanes(ctx) {
		if err != nil {
			return err
		}
		if lane.Claimed > 0 {
			o.complain("lane %q counts %d claimed jobs in an empty queue", lane.Name, lane.Claimed)
		}
	}
	return nil
}

// drain finishes the remaining jobs under the same limits, and then requires that no lane counts one.
func (o *queueOperator) drain(ctx context.Context) error {
	if o.last == nil {
		return nil
	}
	session, err := o.sdk.NewSession(ctx, conclave.WithTTL(freeTTL))
	if err != nil {
		return fmt.Errorf("workload: opening a session to drain %s: %w", limitedName, err)
	}
	defer func() { _ = session.Close(ctx) }()
	o.mayHave(ctx, limitedName, func(ctx context.Context) error {
		for pause.For(ctx, 50*time.Millisecond) {
			s, err := o.queue.Stats(ctx)
			if err != nil || s.Ready+s.Delayed+s.Claimed == 0 {
				return errors.Join(err, o.checkIdleLanes(ctx))
			}
			jobs, err := session.Worker(limitedName).TryClaim(ctx, history.MaxRunning)
			for _, job := range jobs {
				err = errors.Join(err, job.Ack(ctx))
			}
			if err != nil {
				return err
			}
		}
		return ctx.Err()
	})
	return nil
}
