package conclavetest_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/conclavehq/conclave/conclavetest"
	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclave "github.com/conclavehq/conclave/sdk"
)

// An hour passes at once: a living session keeps what it holds, that of a worker which is
// gone ends, a delayed job becomes ready, and a schedule fires.
func TestElapse(t *testing.T) {
	srv := conclavetest.Start(t)
	c := srv.Client(t)
	ctx := within(t)

	alive, gone := session(t, c), session(t, c)
	own, err := alive.Mutex("own").Lock(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := gone.Mutex("other").Lock(ctx); err != nil {
		t.Fatal(err)
	}
	gone.Detach() // as if its process had been killed
	if _, err := c.Queue("later").Enqueue(ctx, nil, conclave.WithDelay(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Schedule("often").Create(ctx, conclave.Schedule{Cron: "@every 10m", Queue: "scheduled"}); err != nil {
		t.Fatal(err)
	}

	srv.Elapse(t, time.Hour)

	if !own.Held() || alive.Context().Err() != nil {
		t.Errorf("the living session lost its mutex: %v", context.Cause(own.Context()))
	}
	if _, err := c.Put(ctx, "k", "v", own.Guard()); err != nil {
		t.Errorf("the service gave away what the living session holds: %v", err)
	}
	if _, err := alive.Mutex("other").TryLock(ctx); err != nil {
		t.Errorf("what the other one held is not free: %v", err)
	}
	for queue, want := range map[string]int64{"later": 1, "scheduled": 6} {
		if stats, err := c.Queue(queue).Stats(ctx); err != nil || stats.Ready != want {
			t.Errorf("queue %s: %+v, %v; want %d jobs", queue, stats, err, want)
		}
	}
}

// A worker keeps a job for as long as it lives, and new schedules start from the new time.
func TestElapseWithWork(t *testing.T) {
	srv := conclavetest.StartCluster(t, 3)
	c := srv.Client(t)
	ctx := within(t)
	if _, err := c.Queue("jobs").Enqueue(ctx, nil); err != nil {
		t.Fatal(err)
	}
	jobs, err := session(t, c).Worker("jobs").Claim(ctx, 1)
	if err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	srv.Elapse(t, 10*time.Minute)
	next, err := c.Schedule("hourly").Create(ctx, conclave.Schedule{Cron: "@every 1h", Queue: "scheduled"})
	if err != nil || next[0].Sub(began) < 70*time.Minute-time.Second {
		t.Errorf("ten minutes after %v, an hourly schedule begins at %v, %v", began, next, err)
	}
	if err := jobs[0].Ack(ctx); err != nil {
		t.Errorf("the job was lost: %v", err)
	}
}

// A worker gets the jobs of a schedule while time passes, and keeps them for as long as it
// lives, however long its session lasts without a renewal.
func TestWorkWhileTimePasses(t *testing.T) {
	srv := conclavetest.Start(t)
	c := srv.Client(t)
	ctx := within(t)
	if _, err := c.Schedule("often").Create(ctx, conclave.Schedule{Cron: "@every 10m", Queue: "scheduled"}); err != nil {
		t.Fatal(err)
	}
	worker := session(t, c, conclave.WithTTL(2*time.Hour)).Worker("scheduled")
	begun := make(chan *conclave.Job, 100)
	finish, ended := make(chan struct{}), make(chan error, 1)
	working, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		ended <- worker.Work(working, 20, func(ctx context.Context, job *conclave.Job) error {
			begun <- job
			select {
			case <-finish:
			case <-ctx.Done():
				t.Errorf("job %d was lost: %v", job.ID, context.Cause(ctx))
			}
			return nil
		})
	}()

	srv.Elapse(t, time.Hour)

	for range 6 {
		if job := <-begun; job.Attempt != 1 {
			t.Errorf("job %d was begun for the %dth time", job.ID, job.Attempt)
		}
	}
	close(finish)
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if stats, err := c.Queue("scheduled").Stats(ctx); err != nil || stats.Ready+stats.Claimed != 0 || len(begun) != 0 {
		t.Errorf("after the work: %+v, %v, and %d jobs were begun again", stats, err, len(begun))
	}
}

// A worker without jobs does not hold up time, although it asks again and again.
func TestIdleWorkTakesNoTime(t *testing.T) {
	srv := conclavetest.Start(t)
	working, stop := context.WithCancel(within(t))
	defer stop()
	worker, ended := session(t, srv.Client(t)).Worker("empty"), make(chan error, 1)
	go func() {
		ended <- worker.Work(working, 1, func(context.Context, *conclave.Job) error { return nil })
	}()
	began := time.Now()
	srv.Elapse(t, time.Hour)
	if took := time.Since(began); took > 20*time.Second {
		t.Errorf("an hour took %v", took)
	}
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// Sessions that begin while time passes, and what they get, last as long as they live.
func TestBeginWhileTimePasses(t *testing.T) {
	srv := conclavetest.Start(t)
	c := srv.Client(t)
	ctx := within(t)
	all := make(chan struct{})
	var holds []*conclave.Hold
	var jobs []*conclave.Job
	go func() {
		defer close(all)
		for i := range 20 {
			s, err := c.NewSession(ctx)
			if err != nil {
				t.Error(err)
				return
			}
			hold, err := s.Mutex(fmt.Sprint("m", i)).Lock(ctx)
			if err != nil {
				t.Error(err)
				return
			}
			if _, err := c.Queue("jobs").Enqueue(ctx, nil); err != nil {
				t.Error(err)
				return
			}
			claimed, err := s.Worker("jobs").Claim(ctx, 1)
			if err != nil {
				t.Error(err)
				return
			}
			holds, jobs = append(holds, hold), append(jobs, claimed...)
		}
	}()
	for passing := true; passing; {
		select {
		case <-all:
			passing = false
		default:
		}
		srv.Elapse(t, time.Minute)
	}
	for _, hold := range holds {
		if _, err := c.Put(ctx, "k", "v", hold.Guard()); err != nil || !hold.Held() {
			t.Errorf("a hold was lost: %v, %v", err, context.Cause(hold.Context()))
		}
	}
	for _, job := range jobs {
		if err := job.Ack(ctx); err != nil || job.Attempt != 1 {
			t.Errorf("attempt %d of job %d: %v", job.Attempt, job.ID, err)
		}
	}
}

// A client that is cut off loses its session by its own clock, before others can have what
// it held. Others go on, and so does the client when the line is whole again.
func TestLineIsCut(t *testing.T) {
	srv := conclavetest.Start(t)
	line := srv.Line(t)
	far, near := line.Client(t), srv.Client(t)
	ctx := within(t)

	lost, alive := session(t, far, conclave.WithTTL(time.Minute)), session(t, near)
	hold, err := lost.Mutex("db").Lock(ctx)
	if err != nil {
		t.Fatal(err)
	}
	line.Cut()
	srv.Elapse(t, 40*time.Second)
	if !hold.Held() {
		t.Error("the hold was lost before its time")
	}
	if _, err := alive.Mutex("db").TryLock(ctx); !errors.Is(err, conclave.ErrHeld) {
		t.Errorf("the mutex was given away before its time: %v", err)
	}
	srv.Elapse(t, 21*time.Second)
	if cause := context.Cause(hold.Context()); !errors.Is(cause, conclave.ErrSessionExpired) {
		t.Errorf("the hold ended with %v", cause)
	}
	if _, err := alive.Mutex("db").TryLock(ctx); err != nil {
		t.Errorf("the mutex is not free: %v", err)
	}
	brief, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	if _, err := far.Get(brief, "k"); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("over a line that is cut: %v", err)
	}
	line.Heal()
	if _, err := far.Put(ctx, "k", "v"); err != nil {
		t.Errorf("over the line that is whole again: %v", err)
	}
}

func session(t *testing.T, c *conclave.Client, opts ...conclave.SessionOption) *conclave.Session {
	t.Helper()
	s, err := c.NewSession(within(t), opts...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// A worker that waits for jobs gives up when the time for that has passed.
func TestElapseWhileClaiming(t *testing.T) {
	srv := conclavetest.Start(t)
	c := srv.Client(t)
	ctx := within(t)
	if _, err := c.Queue("jobs").Enqueue(ctx, nil, conclave.WithDelay(24*time.Hour)); err != nil {
		t.Fatal(err)
	}
	worker, claimed := session(t, c).Worker("jobs"), make(chan error, 1)
	go func() {
		_, err := worker.Claim(ctx, 1, conclave.WithWait(2*time.Minute))
		claimed <- err
	}()
	for {
		stats, err := c.Queue("jobs").Stats(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if stats.WaitingWorkers > 0 {
			break
		}
	}
	srv.Elapse(t, 2*time.Minute)
	if err := <-claimed; !errors.Is(err, conclave.ErrWaitTimeout) {
		t.Errorf("the claim ended with %v", err)
	}
}

func within(t *testing.T) context.Context { return testkit.Within(t, time.Minute) }
