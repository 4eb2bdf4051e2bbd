package servertest

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// The tests in this file hold promise Q6: only a job that was started can lose an attempt.

func wantJob(t *testing.T, q *conclave.Queue, id conclave.JobID, state conclave.JobState, attempts int) *conclave.JobInfo {
	t.Helper()
	job, err := q.Get(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	if job.State != state || job.Attempt != attempts {
		t.Errorf("job %d is %v after %d attempts, want %v after %d: %+v", id, job.State, job.Attempt, state, attempts, job.History)
	}
	return job
}

func awaitWaitingWorker(t *testing.T, q *conclave.Queue) {
	t.Helper()
	ctx := testkit.Within(t, patience)
	testkit.Until(t, patience, "a worker waits", func() bool {
		stats, err := q.Stats(ctx)
		return err == nil && stats.WaitingWorkers > 0
	})
}

func TestHandlerOutcomesAreNeverRejected(t *testing.T) {
	hostile := errors.New("\x1b[31m\xff\r\n\x00" + strings.Repeat("ä", 2000))
	for name, test := range map[string]struct {
		handle   conclave.Handler
		state    conclave.JobState
		attempts int
	}{
		"negative delay": {func(context.Context, *conclave.Job) error { return conclave.Later(-time.Hour, hostile) }, conclave.JobReady, 0},
		"huge delay":     {func(context.Context, *conclave.Job) error { return conclave.Later(math.MaxInt64, nil) }, conclave.JobDelayed, 0},
		"failure":        {func(context.Context, *conclave.Job) error { return hostile }, conclave.JobDelayed, 1},
		"bury":           {func(context.Context, *conclave.Job) error { return conclave.Bury(hostile) }, conclave.JobDead, 1},
		"goexit":         {func(context.Context, *conclave.Job) error { runtime.Goexit(); return nil }, conclave.JobDelayed, 1},
		"stopped":        {func(context.Context, *conclave.Job) error { return context.Canceled }, conclave.JobReady, 0},
		"note":           {func(ctx context.Context, j *conclave.Job) error { return j.Progress(ctx, hostile.Error()) }, conclave.JobDone, 1},
		"own nack": {func(ctx context.Context, j *conclave.Job) error {
			return j.Nack(ctx, conclave.NotFailed(), conclave.RetryIn(-1), conclave.WithReason(hostile.Error()))
		}, conclave.JobReady, 0},
	} {
		t.Run(name, func(t *testing.T) {
			c := alone(t)
			id := fillQueue(t, c, "q", 1, conclave.WithRetain(time.Hour), conclave.WithBackoff(time.Hour, time.Hour))[0]
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			err := open(t, c).Worker("q").Work(ctx, 1, func(ctx context.Context, job *conclave.Job) error {
				cancel()
				return test.handle(ctx, job)
			})
			if err != nil {
				t.Fatal(err)
			}
			wantJob(t, c.Queue("q"), id, test.state, test.attempts)
		})
	}
}

func TestWorkWithMoreHandlersThanOneClaimServes(t *testing.T) {
	const n = 1100
	c := alone(t)
	fillQueue(t, c, "q", n, conclave.WithMaxAttempts(1))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var running atomic.Int64
	err := open(t, c).Worker("q").Work(ctx, math.MaxInt32, func(context.Context, *conclave.Job) error {
		if running.Add(1) == n {
			cancel()
		}
		<-ctx.Done()
		return nil
	})
	if stats := queueStats(t, c.Queue("q")); err != nil || stats.Acked != n {
		t.Errorf("%+v, %v", stats, err)
	}
}

// A worker that dies while it waits is still granted the next job.
func TestJobGrantedToADeadWorkerKeepsItsAttempt(t *testing.T) {
	c := alone(t)
	q, dying := c.Queue("q"), dial(t, conclave.WithNamespace(c.Namespace()))
	s, done := open(t, dying), make(chan struct{})
	go func() {
		defer close(done)
		if jobs, err := s.Worker("q", conclave.WithClaimFor(time.Hour)).Claim(t.Context(), 1); err == nil {
			t.Errorf("claimed %v", jobs)
		}
	}()
	awaitWaitingWorker(t, q)
	if err := holderOf(dying).Close(); err != nil {
		t.Fatal(err)
	}
	<-done
	id := fillQueue(t, c, "q", 1, conclave.WithMaxAttempts(1))[0]
	wantJob(t, q, id, conclave.JobClaimed, 1)
	if _, err := c.RevokeLease(t.Context(), s.ID(), "it expired"); err != nil {
		t.Fatal(err)
	}
	wantJob(t, q, id, conclave.JobReady, 0)
}

func TestJobThatKillsAWaitingWorkerIsDead(t *testing.T) {
	c := alone(t)
	q, s, done := c.Queue("q"), open(t, c), make(chan error)
	go func() {
		done <- s.Worker("q").Work(t.Context(), 1, func(context.Context, *conclave.Job) error {
			_, err := c.RevokeLease(t.Context(), s.ID(), "it crashed")
			return err
		})
	}()
	awaitWaitingWorker(t, q)
	id := fillQueue(t, c, "q", 1, conclave.WithMaxAttempts(1))[0]
	if err := <-done; !errors.Is(err, conclave.ErrSessionLost) && !errors.Is(err, conclave.ErrLeaseNotFound) {
		t.Errorf("the work ended with %v", err)
	}
	wantJob(t, q, id, conclave.JobDead, 1)
}

func TestCloseReturnsTheRestOfABatch(t *testing.T) {
	c := alone(t)
	q, s := c.Queue("q"), open(t, c)
	ids := fillQueue(t, c, "q", 5, conclave.WithMaxAttempts(1))
	jobs, err := s.Worker("q").Claim(t.Context(), 5)
	if err != nil {
		t.Fatal(err)
	}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := jobs[0].Nack(canceled, conclave.NotFailed()); err != nil && !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if err := jobs[3].Progress(t.Context(), "started"); err != nil {
		t.Fatal(err)
	}
	if err := s.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	wantJob(t, q, ids[0], conclave.JobReady, 0) // Close waited for the nack
	wantJob(t, q, ids[1], conclave.JobDead, 1)  // it may be why the worker exits
	wantJob(t, q, ids[2], conclave.JobReady, 0)
	wantJob(t, q, ids[3], conclave.JobDead, 1)
	wantJob(t, q, ids[4], conclave.JobReady, 0)
}

func TestCloseReturnsTheJobsOfStoppedWork(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	id := fillQueue(t, c, "q", 1, conclave.WithMaxAttempts(1))[0]
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := s.Worker("q").Work(ctx, 1, func(context.Context, *conclave.Job) error {
		cancel()
		if err := s.Close(t.Context()); err != nil {
			t.Error(err)
		}
		return errors.New("interrupted")
	})
	if err != nil {
		t.Error(err)
	}
	wantJob(t, c.Queue("q"), id, conclave.JobReady, 0)
}

// Whenever a claim is canceled, its job is either delivered or keeps its attempt.
func TestCanceledClaimsCostNoAttempt(t *testing.T) {
	c := alone(t)
	id := fillQueue(t, c, "q", 1, conclave.WithMaxAttempts(1))[0]
	for i := range 20 {
		s := open(t, c)
		ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i)*200*time.Microsecond)
		jobs, err := s.Worker("q").Claim(ctx, 1)
		cancel()
		if err == nil {
			err = jobs[0].Nack(t.Context(), conclave.NotFailed())
		}
		if err != nil && !errors.Is(err, context.DeadlineExceeded) {
			t.Fatal(err)
		}
		if err := s.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		wantJob(t, c.Queue("q"), id, conclave.JobReady, 0)
	}
}

// logLines passes each log record to a channel, and drops those that do not fit.
type logLines chan string

func (l logLines) Write(p []byte) (int, error) {
	select {
	case l <- string(p):
	default:
	}
	return len(p), nil
}

// Without WithLogger, a rejected ack is logged to slog.Default.
func TestWorkReportsARejectedAck(t *testing.T) {
	lines, before := make(logLines, 100), slog.Default()
	slog.SetDefault(slog.New(slog.NewTextHandler(lines, nil)))
	defer slog.SetDefault(before)
	c := alone(t)
	fillQueue(t, c, "rejected-ack", 1)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := open(t, c).Worker("rejected-ack").Work(ctx, 1, func(_ context.Context, job *conclave.Job) error {
		cancel()
		if err := c.Queue("rejected-ack").Cancel(t.Context(), job.ID, ""); err != nil {
			t.Error(err)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for timeout := time.After(20 * time.Second); ; {
		select {
		case line := <-lines:
			if strings.Contains(line, "recording the outcome failed") && strings.Contains(line, "queue=rejected-ack job=1") {
				return
			}
		case <-timeout:
			t.Fatal("nothing was logged")
		}
	}
}
