package servertest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
)

func TestJobs(t *testing.T) {
	c := alone(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	q := c.Queue("jobs")
	for body, opt := range map[string]conclave.EnqueueOption{
		"low":  conclave.WithPriority(-1),
		"high": conclave.WithPriority(1),
	} {
		if _, err := q.Enqueue(ctx, []byte(body), opt, conclave.WithHeaders(map[string]string{"k": body})); err != nil {
			t.Fatal(err)
		}
	}
	var done []string
	for job, err := range open(t, c).Worker("jobs").Jobs(ctx) {
		if err != nil {
			if !errors.Is(err, context.Canceled) {
				t.Errorf("it ended with %v", err)
			}
			break
		}
		done = append(done, string(job.Body))
		if job.Headers["k"] != string(job.Body) || job.Attempt != 1 {
			t.Errorf("%+v", job)
		}
		if err := job.Ack(job.Context()); err != nil {
			t.Error(err)
		}
		if cause := context.Cause(job.Context()); !errors.Is(cause, conclave.ErrReleased) {
			t.Errorf("the job's context ended because of %v", cause)
		}
		switch len(done) {
		case 2: // the loop waits for this one
			if _, err := q.Enqueue(ctx, []byte("later"), conclave.WithHeaders(map[string]string{"k": "later"})); err != nil {
				t.Fatal(err)
			}
		case 3:
			cancel()
		}
	}
	if got := strings.Join(done, " "); got != "high low later" {
		t.Errorf("done: %s", got)
	}
	stats, err := q.Stats(t.Context())
	if err != nil || stats.Acked != 3 || stats.Ready != 0 || stats.Claimed != 0 || stats.WaitingWorkers != 0 {
		t.Errorf("%+v, %v", stats, err)
	}
}

func TestFailingJob(t *testing.T) {
	c := alone(t)
	ctx := t.Context()
	q := c.Queue("failing")
	id, err := q.Enqueue(ctx, []byte("x"), conclave.WithMaxAttempts(2), conclave.WithBackoff(0, time.Second))
	if err != nil {
		t.Fatal(err)
	}
	if job, err := q.Get(ctx, id); err != nil || job.Backoff != 0 || job.MaxBackoff != time.Second {
		t.Fatalf("a job without a backoff is %+v, %v", job, err)
	}
	worker := open(t, c, conclave.WithIdentity("w")).Worker("failing")
	for attempt := 1; attempt <= 2; attempt++ {
		jobs, err := worker.Claim(ctx, 10)
		if err != nil || len(jobs) != 1 || jobs[0].Attempt != attempt {
			t.Fatalf("attempt %d: %v, %v", attempt, jobs, err)
		}
		if err := jobs[0].Nack(ctx, conclave.WithReason("bad input"), conclave.RetryIn(0)); err != nil {
			t.Fatal(err)
		}
		if err := jobs[0].Ack(ctx); !errors.Is(err, conclave.ErrReleased) {
			t.Errorf("acking what is given back: %v", err)
		}
	}
	if jobs, err := worker.TryClaim(ctx, 10); err != nil || len(jobs) != 0 {
		t.Errorf("%v, %v", jobs, err)
	}
	info, err := q.Get(ctx, id)
	if err != nil || info.State != conclave.JobDead || len(info.History) != 2 || info.History[0].Reason != "bad input" {
		t.Errorf("%+v, %v", info, err)
	}
	dead := 0
	for job, err := range q.Peek(ctx, conclave.JobDead) {
		if err != nil || job.ID != id {
			t.Errorf("%+v, %v", job, err)
		}
		dead++
	}
	kicked, err := q.Kick(ctx, 10)
	if err != nil || kicked != 1 || dead != 1 {
		t.Errorf("%d are dead, %d were kicked; %v", dead, kicked, err)
	}
}

// A claim is extended as long as the worker lives.
func TestClaimsExtendThemselves(t *testing.T) {
	testtier.Slow(t)
	c := alone(t)
	ctx := t.Context()
	for range 3 {
		if _, err := c.Queue("extend").Enqueue(ctx, nil); err != nil {
			t.Fatal(err)
		}
	}
	worker := open(t, c).Worker("extend", conclave.WithClaimFor(6*time.Second))
	jobs, err := worker.Claim(ctx, 3)
	if err != nil || len(jobs) != 3 {
		t.Fatalf("%v, %v", jobs, err)
	}
	extended(t, func() time.Duration { // all of them
		least := time.Hour
		for _, job := range jobs {
			info, err := c.Queue("extend").Get(ctx, job.ID)
			if err != nil || info.State != conclave.JobClaimed || info.Receipt != job.Receipt {
				t.Fatalf("%+v, %v", info, err)
			}
			least = min(least, info.DueIn)
		}
		return least
	})
	if err := jobs[0].Progress(ctx, "half way"); err != nil {
		t.Error(err)
	}
	info, err := c.Queue("extend").Get(ctx, jobs[0].ID)
	if err != nil || info.Note != "half way" || info.Receipt != jobs[0].Receipt {
		t.Errorf("%+v, %v", info, err)
	}
	for _, job := range jobs {
		if err := job.Ack(ctx); err != nil {
			t.Errorf("job %d: %v", job.ID, err)
		}
	}
}

func TestCanceledJob(t *testing.T) {
	c := alone(t)
	ctx := t.Context()
	s := open(t, c)
	hears(t, c, s)
	id, err := c.Queue("cancel").Enqueue(ctx, nil)
	if err != nil {
		t.Fatal(err)
	}
	jobs, err := s.Worker("cancel").Claim(ctx, 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Queue("cancel").Cancel(ctx, id, "not needed"); err != nil {
		t.Fatal(err)
	}
	if cause := ended(t, jobs[0].Context()); !errors.Is(cause, conclave.ErrBroken) || !strings.Contains(cause.Error(), "not needed") {
		t.Errorf("it ended because of %v", cause)
	}
	if err := jobs[0].Ack(ctx); !errors.Is(err, conclave.ErrLost) {
		t.Errorf("%v", err)
	}
}

func TestLostWorkersJobsAreReadyAtOnce(t *testing.T) {
	srv := conclavetest.Start(t)
	c := srv.Client(t)
	ctx := t.Context()
	if _, err := c.Queue("q").Enqueue(ctx, []byte("x")); err != nil {
		t.Fatal(err)
	}
	lost := open(t, c, conclave.WithTTL(10*time.Second))
	jobs, err := lost.Worker("q", conclave.WithClaimFor(time.Hour)).Claim(ctx, 1)
	if err != nil {
		t.Fatal(err)
	}
	worker := open(t, c, conclave.WithTTL(time.Hour)).Worker("q")
	srv.Advance(11 * time.Second)

	again, err := worker.Claim(ctx, 1)
	if err != nil || len(again) != 1 || again[0].Attempt != 2 || again[0].Receipt <= jobs[0].Receipt {
		t.Fatalf("%+v, %v", again, err)
	}
	if cause := ended(t, jobs[0].Context()); !errors.Is(cause, conclave.ErrLost) {
		t.Errorf("it ended because of %v", cause)
	}
	// A stale ack also undoes the writes of its transaction.
	_, err = c.Txn().If(jobs[0].Guard()).Then(conclave.OpPut("k", "late"), jobs[0].OpAck()).Commit(ctx)
	if !errors.Is(err, conclave.ErrGuardFailed) {
		t.Errorf("%v", err)
	}
}

func TestAckInATransaction(t *testing.T) {
	c := alone(t)
	ctx := t.Context()
	if _, err := c.Queue("outbox").Enqueue(ctx, []byte("x")); err != nil {
		t.Fatal(err)
	}
	jobs, err := open(t, c).Worker("outbox").Claim(ctx, 1)
	if err != nil {
		t.Fatal(err)
	}
	res, err := c.Txn().Then(
		conclave.OpPut("outbox/result", "done"),
		conclave.OpEnqueue("inbox", []byte("next")),
		jobs[0].OpAck(),
	).Commit(ctx)
	if err != nil || len(res.Results) != 3 || res.Results[1].Job == 0 {
		t.Fatalf("%+v, %v", res, err)
	}
	if cause := context.Cause(jobs[0].Context()); !errors.Is(cause, conclave.ErrReleased) {
		t.Errorf("it ended because of %v", cause)
	}
	if _, err := c.Queue("outbox").Get(ctx, jobs[0].ID); !errors.Is(err, conclave.ErrJobNotFound) {
		t.Errorf("%v", err)
	}
}

func TestClaimBounds(t *testing.T) {
	c := alone(t)
	worker := open(t, c).Worker("empty")
	if _, err := worker.Claim(t.Context(), 1, conclave.WithWait(30*time.Millisecond)); !errors.Is(err, conclave.ErrWaitTimeout) {
		t.Errorf("bounded by WithWait: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Millisecond)
	defer cancel()
	if _, err := worker.Claim(ctx, 1); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("bounded by its context: %v", err)
	}
	id, err := c.Queue("empty").Enqueue(t.Context(), nil, conclave.WithDedup("once"))
	if err != nil {
		t.Fatal(err)
	}
	again, err := c.Queue("empty").Enqueue(t.Context(), nil, conclave.WithDedup("once"))
	if err != nil || again != id {
		t.Errorf("job %d, then %d; %v", id, again, err)
	}
	if jobs, err := worker.Claim(t.Context(), 5); err != nil || len(jobs) != 1 {
		t.Errorf("%v, %v: the abandoned claim took it", jobs, err)
	}
}

// Guarantee Q5: the caller learns of an unfinished job, and a job's death frees its dedup ID.
func TestEnqueueUnique(t *testing.T) {
	c := alone(t)
	ctx, q := t.Context(), c.Queue("reports")
	enqueue := func(want conclave.JobState) conclave.JobID {
		t.Helper()
		id, existing, err := q.EnqueueUnique(ctx, "daily", []byte("run"))
		if err != nil {
			t.Fatal(err)
		}
		if want == 0 && existing != nil || want != 0 && (existing == nil || existing.State != want || existing.ID != id) {
			t.Errorf("job %d; existing: %+v, want state %v", id, existing, want)
		}
		return id
	}
	id := enqueue(0)
	enqueue(conclave.JobReady)
	if err := q.Bury(ctx, id, "broken"); err != nil {
		t.Fatal(err)
	}
	if enqueue(0) == id {
		t.Error("the dead job has swallowed a new one")
	}
}

// Peek yields each ready job once, also if the last one of a page is gone before the next
// page is read.
func TestPeekWhileJobsEnd(t *testing.T) {
	c := alone(t)
	ctx := t.Context()
	for _, priority := range []int{5, -5} {
		q := c.Queue(fmt.Sprintf("peeked/%d", priority))
		const jobs = 103 // more than a page
		for range jobs {
			if _, err := q.Enqueue(ctx, nil, conclave.WithPriority(priority)); err != nil {
				t.Fatal(err)
			}
		}
		seen := make(map[conclave.JobID]bool)
		for job, err := range q.Peek(ctx, conclave.JobReady) {
			if err != nil {
				t.Fatal(err)
			}
			if seen[job.ID] {
				t.Fatalf("priority %d: job %d is yielded twice", priority, job.ID)
			}
			seen[job.ID] = true
			if len(seen) >= 100 { // whichever is the last one of the page
				if err := q.Cancel(ctx, job.ID, "done"); err != nil {
					t.Fatal(err)
				}
			}
		}
		if len(seen) != jobs {
			t.Errorf("priority %d: %d jobs were yielded, want %d", priority, len(seen), jobs)
		}
	}
}

// Promise Q4: of both kinds of jobs in a group, one is claimed at a time, and only those
// without WithAnyOrder wait for one that failed.
func TestGroupsInOrderAndInAnyOrder(t *testing.T) {
	c := alone(t)
	ctx := t.Context()
	s, err := c.NewSession(ctx)
	if err != nil {
		t.Fatal(err)
	}
	q := s.Worker("letters")
	add := func(body string, opts ...conclave.EnqueueOption) {
		t.Helper()
		if _, err := q.Enqueue(ctx, []byte(body), append(opts, conclave.WithGroup("ada"))...); err != nil {
			t.Fatal(err)
		}
	}
	add("first")
	add("second", conclave.WithPriority(9))
	add("letter", conclave.WithAnyOrder())
	add("urgent letter", conclave.WithAnyOrder(), conclave.WithPriority(1))
	for _, want := range []string{"urgent letter", "first", "letter"} {
		jobs, err := q.TryClaim(ctx, 10)
		if err != nil || len(jobs) != 1 || string(jobs[0].Body) != want {
			t.Fatalf("claimed %v, %v; want %q alone", jobs, err, want)
		}
		if want == "first" {
			err = jobs[0].Nack(ctx, conclave.RetryIn(time.Hour))
		} else {
			err = jobs[0].Ack(ctx)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for job, err := range q.Peek(ctx, conclave.JobBlocked) {
		if err != nil || string(job.Body) != "second" || job.Behind != 1 || job.AnyOrder {
			t.Errorf("blocked: %+v, %v", job, err)
		}
	}
	if _, err := q.Enqueue(ctx, nil, conclave.WithAnyOrder()); err == nil || !strings.Contains(err.Error(), "any_order requires a group") {
		t.Errorf("any order of no group: %v", err)
	}
}
