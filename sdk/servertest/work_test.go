package servertest

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// What a handler returns is what becomes of its job.
func TestWork(t *testing.T) {
	c := alone(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	q := c.Queue("work")
	ids := map[string]conclave.JobID{}
	for _, body := range []string{"done", "fails", "panics", "dead", "dead, no reason", "later", "acked"} {
		id, err := q.Enqueue(ctx, []byte(body), conclave.WithRetain(time.Hour), conclave.WithMaxAttempts(2), conclave.WithBackoff(0, time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
		ids[body] = id
	}
	var seen, most, running atomic.Int64
	var postponed atomic.Bool
	err := open(t, c).Worker("work").Work(ctx, 3, func(ctx context.Context, job *conclave.Job) error {
		if now := running.Add(1); now > most.Load() {
			most.Store(now)
		}
		defer running.Add(-1)
		if seen.Add(1) == 10 { // seven jobs, of which three are tried twice
			cancel()
		}
		switch string(job.Body) {
		case "fails":
			return errors.New("bad input " + strings.Repeat("ä", 1000))
		case "panics":
			panic("nil map")
		case "dead":
			return conclave.Bury(errors.New("no such customer"))
		case "dead, no reason":
			return conclave.Bury(nil)
		case "later":
			if !postponed.Swap(true) {
				return conclave.Later(time.Millisecond, errors.New("the mail server is busy"))
			}
		case "acked":
			return job.Ack(ctx)
		}
		return nil
	})
	if err != nil || most.Load() > 3 {
		t.Errorf("it ended with %v, and ran %d at a time", err, most.Load())
	}
	for body, want := range map[string]struct {
		state    conclave.JobState
		attempts int
		reason   string
	}{
		"done":            {conclave.JobDone, 1, ""},
		"fails":           {conclave.JobDead, 2, "bad input ää"},
		"panics":          {conclave.JobDead, 2, "panic: nil map\nwork_test.go:"},
		"dead":            {conclave.JobDead, 1, "no such customer"},
		"later":           {conclave.JobDone, 1, ""},
		"dead, no reason": {conclave.JobDead, 1, "buried"},
		"acked":           {conclave.JobDone, 1, ""},
	} {
		job, err := q.Get(t.Context(), ids[body])
		if err != nil {
			t.Fatal(err)
		}
		last := job.History[len(job.History)-1]
		if job.State != want.state || last.Attempt != want.attempts || !strings.HasPrefix(last.Reason, want.reason) {
			t.Errorf("%s is %v after %+v", body, job.State, job.History)
		}
	}
}

// A worker that stops gives its handlers time, and then the jobs back, as if they had not been
// tried.
func TestWorkStops(t *testing.T) {
	c := alone(t)
	q := c.Queue("stops")
	for _, body := range []string{"quick", "slow"} {
		if _, err := q.Enqueue(t.Context(), []byte(body), conclave.WithRetain(time.Hour)); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var running atomic.Int64
	err := open(t, c).Worker("stops").Work(ctx, 2, func(jobCtx context.Context, job *conclave.Job) error {
		if running.Add(1) == 2 {
			cancel()
		}
		<-ctx.Done()
		if string(job.Body) == "quick" {
			return jobCtx.Err() // nil: it may go on
		}
		<-jobCtx.Done()
		return jobCtx.Err()
	}, conclave.FinishWithin(100*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	stats, err := q.Stats(t.Context())
	if err != nil || stats.Acked != 1 || stats.Ready != 1 || stats.Claimed != 0 {
		t.Errorf("%+v, %v", stats, err)
	}
	jobs, err := open(t, c).Worker("stops").Claim(t.Context(), 1)
	if err != nil || jobs[0].Attempt != 1 {
		t.Errorf("the job that was given back: %+v, %v", jobs, err)
	}
}

// A session that ends, ends its handlers and the work.
func TestWorkEndsWithItsSession(t *testing.T) {
	c := alone(t)
	if _, err := c.Queue("lost").Enqueue(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	s := open(t, c)
	err := s.Worker("lost").Work(t.Context(), 1, func(ctx context.Context, _ *conclave.Job) error {
		if _, err := c.RevokeLease(t.Context(), s.ID(), "a test"); err != nil {
			t.Error(err)
		}
		<-ctx.Done()
		if !errors.Is(context.Cause(ctx), conclave.ErrLost) {
			t.Errorf("the handler ended with %v", context.Cause(ctx))
		}
		return nil
	})
	if !errors.Is(err, conclave.ErrSessionLost) {
		t.Errorf("the work ended with %v", err)
	}
}
