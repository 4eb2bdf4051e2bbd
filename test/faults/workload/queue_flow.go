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
	limitedRunning = 4
	limitedPerLane = 2
	limitedRate    = 8 // claims per second, which is less than the workers can do
	limitedBurst   = 5
	limitedTimeout = time.Second
	limitedBacklog = 30
	// Together the workers have more handlers than may run.
	limitedWorkers, limitedHandlers = 3, 3
)

// limitedQueue runs Work on a queue with lanes, all limits, pauses and handlers that hang. Each read of the
// queue is linearizable, so its operator checks the limits on the responses, and complains.
func limitedQueue(l *Load) finish {
	c, err := l.dial(history.Queues, history.SDK, everyNode, "default", l.rng(history.Queues, -2))
	if err == nil {
		c.sdk, err = c.as(administrator)
	}
	if err != nil {
		return func(context.Context) error { return err }
	}
	c.pace = newPace(5 * l.cfg.Rate)
	o := &queueOperator{client: c, queue: c.sdk.Queue(limitedName), began: l.history.Now()}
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
	handle := func(ctx context.Context, job *conclave.Job) error {
		takes, err := time.ParseDuration(string(job.Body))
		if err == nil && !pause.For(ctx, takes) {
			return context.Cause(ctx)
		}
		return err
	}
	for m.next() {
		if m.join() {
			worker := m.session.Worker(limitedName, conclave.WithClaimFor(m.between(limitedTimeout/2, 2*limitedTimeout)))
			m.count(worker.Work(m.load.stopping, limitedHandlers, handle, conclave.FinishWithin(0)))
		}
	}
}

// queueOperator feeds, pauses and checks the limited queue.
type queueOperator struct {
	*client
	queue *conclave.Queue
	began time.Duration
	last  *conclave.QueueStats // nil until the policy is set
}

func (o *queueOperator) turn() {
	err := o.within(func(ctx context.Context) error {
		switch {
		case o.last == nil:
			return o.setPolicy(ctx)
		case o.chance(40):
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
	err := o.queue.Set(ctx, conclave.MaxRunning(limitedRunning), conclave.MaxRunningPerLane(limitedPerLane),
		conclave.MaxRate(conclave.PerSecond(limitedRate), conclave.Burst(limitedBurst)), conclave.JobTimeout(limitedTimeout))
	if err == nil {
		o.last = &conclave.QueueStats{}
	}
	return err
}

// enqueue adds a burst of jobs to one lane.
func (o *queueOperator) enqueue(ctx context.Context) error {
	txn, lane := o.sdk.Txn(), []string{"", "a", "a", "a", "b"}[o.rand.IntN(5)]
	for range 6 {
		body := []string{"fails", "1h", "300ms", "150ms", "0s"}[min(o.rand.IntN(20), 4)]
		txn.Then(conclave.OpEnqueue(limitedName, []byte(body), conclave.WithLane(lane), conclave.WithMaxAttempts(2),
			conclave.WithBackoff(20*time.Millisecond, 200*time.Millisecond)))
	}
	_, err := txn.Commit(ctx)
	return err
}

// claimsOf returns a number that only a claim raises, and by at most one.
func claimsOf(s *conclave.QueueStats) int64 { return s.Claimed + s.Acked + s.Nacked + s.Expired }

func (o *queueOperator) check(ctx context.Context) error {
	s, err := o.queue.Stats(ctx)
	if err != nil {
		return err
	}
	if s.Claimed > limitedRunning {
		o.complain("%d jobs are claimed at a limit of %d", s.Claimed, limitedRunning)
	}
	if s.Pause.Paused && s.Pause.Reason == o.last.Pause.Reason && claimsOf(s) > claimsOf(o.last) {
		o.complain("%d jobs were claimed during a pause", claimsOf(s)-claimsOf(o.last))
	}
	const drift = 1.02
	if passed := o.load.history.Now() - o.began; float64(claimsOf(s)) > limitedBurst+limitedRate*passed.Seconds()*drift {
		o.complain("%d jobs were claimed in %v at a rate of %d per second", claimsOf(s), passed, limitedRate)
	}
	if o.last = s; o.chance(2) {
		return o.checkLanes(ctx, limitedPerLane)
	}
	for job, err := range o.queue.Peek(ctx, conclave.JobClaimed) {
		if err != nil {
			return err
		}
		if job.TimeoutIn > limitedTimeout || job.DueIn > job.TimeoutIn {
			o.complain("job %d is claimed for %v, and reaches its time limit of %v in %v", job.ID, job.DueIn, limitedTimeout, job.TimeoutIn)
		}
	}
	return nil
}

func (o *queueOperator) checkLanes(ctx context.Context, most int64) error {
	for lane, err := range o.queue.Lanes(ctx) {
		if err != nil {
			return err
		}
		if lane.Name != "" && lane.Claimed > most {
			o.complain("lane %q counts %d claimed jobs, not at most %d", lane.Name, lane.Claimed, most)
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
				return errors.Join(err, o.checkLanes(ctx, 0))
			}
			jobs, err := session.Worker(limitedName).TryClaim(ctx, limitedRunning)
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
