package servertest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
)

// A program goes on with a new session when its own is lost, and keeps what it returns.
func TestWithSession(t *testing.T) {
	testtier.Slow(t)
	c := alone(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	var ids []conclave.LeaseID
	done := errors.New("done")
	err := c.WithSession(ctx, func(ctx context.Context, s *conclave.Session) error {
		ids = append(ids, s.ID())
		instance := conclave.Instance{Service: "web", ID: "1", Address: "10.0.0.7:80"}
		if _, err := s.Register(ctx, instance); err != nil {
			return err
		}
		if len(ids) == 3 {
			return done
		}
		if _, err := c.RevokeLease(ctx, s.ID(), "a test"); err != nil {
			return err
		}
		<-ctx.Done()
		if len(ids) == 1 {
			return nil // it ended because of the loss, and not because all is done
		}
		return context.Cause(ctx)
	})
	if !errors.Is(err, done) || len(ids) != 3 || ids[0] == ids[2] {
		t.Errorf("%v after sessions %v", err, ids)
	}
	if _, err := c.GetLease(t.Context(), ids[2]); !errors.Is(err, conclave.ErrLeaseNotFound) {
		t.Errorf("the last session goes on: %v", err)
	}
}

// A worker goes on when its session is lost, with the job that it had, too.
func TestWorkGoesOnWithAnotherSession(t *testing.T) {
	c := alone(t)
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	if _, err := c.Queue("again").Enqueue(ctx, nil); err != nil {
		t.Fatal(err)
	}
	sessions, done := 0, false
	err := c.WithSession(ctx, func(ctx context.Context, s *conclave.Session) error {
		sessions++
		return s.Worker("again").Work(ctx, 1, func(ctx context.Context, _ *conclave.Job) error {
			if sessions > 1 {
				done = true
				cancel()
				return nil
			}
			if _, err := c.RevokeLease(t.Context(), s.ID(), "a test"); err != nil {
				t.Error(err)
			}
			<-ctx.Done()
			return context.Cause(ctx)
		})
	})
	if err != nil || !done {
		t.Errorf("after %d sessions: %v, done: %v", sessions, err, done)
	}
}

// Whoever is asked to stop can finish, but not if the term is lost.
func TestFinishWithin(t *testing.T) {
	c := alone(t)
	s := open(t, c)
	grace := conclave.FinishWithin(20 * time.Second)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for name, run := range map[string]func(fn func(context.Context) error) error{
		"Lead": func(fn func(context.Context) error) error {
			return s.Election("e").Lead(ctx, "", func(ctx context.Context, _ *conclave.Term) error { return fn(ctx) }, grace)
		},
		"Do": func(fn func(context.Context) error) error {
			return s.Mutex("m", grace).Do(ctx, func(ctx context.Context, _ *conclave.Hold) error { return fn(ctx) })
		},
	} {
		ctx, cancel = context.WithCancel(t.Context())
		err := run(func(inner context.Context) error {
			cancel()
			if inner.Err() != nil {
				t.Errorf("%s ended the function with its context", name)
			}
			return nil
		})
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
	ctx = t.Context()
	err := s.Mutex("m", grace).Do(ctx, func(inner context.Context, _ *conclave.Hold) error {
		if _, err := c.BreakMutex(ctx, "m", "a test", "ops"); err != nil {
			return err
		}
		<-inner.Done()
		return nil
	})
	if !errors.Is(err, conclave.ErrBroken) {
		t.Errorf("after a break: %v", err)
	}
}
