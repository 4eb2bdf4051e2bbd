package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

var errApplication = errors.New("the application has failed")

// block runs code under a grant.
func (o *operation) block() (_ fields, err error) {
	ctx, _ := signal.NotifyContext(o.ctx, syscall.SIGTERM) // for the rest of the process
	code := o.form()
	switch ttl := o.ttl(); o.Grant {
	case "lock":
		err = client.Mutex(o.Name, ttl).Do(ctx, func(ctx context.Context, _ *conclave.Hold) error { return code(ctx) })
	case "locks":
		err = client.Locks(client.Mutex(o.Name, ttl), client.Mutex(o.Name+"-2", conclave.WithTimeLimit(millis(o.Limit)))).Do(ctx, func(ctx context.Context, _ conclave.Holds) error { return code(ctx) })
	case "barrier":
		err = client.Barrier(o.Name).Do(ctx, 1, func(ctx context.Context, _ *conclave.Round) error { return code(ctx) }, conclave.BreakOnLoss, ttl)
	case "term":
		err = client.Election(o.Name).Run(ctx, "", func(ctx context.Context, _ *conclave.Term) error { return code(ctx) }, ttl)
	case "job":
		err = client.Queue(o.Name).Work(ctx, func(ctx context.Context, _ *conclave.Job) error { return code(ctx) },
			ttl, conclave.WithClaimFor(millis(o.TTL)), conclave.WithConcurrency(o.Concurrency), conclave.FinishWithin(millis(o.Grace)))
	case "partitions":
		err = client.Partitions(o.Name, 1, ttl).Do(ctx, func(ctx context.Context, _ conclave.Partitions) error { return code(ctx) })
	default:
		err = fmt.Errorf("unknown grant %q", o.Grant)
	}
	return fields{"ran": !errors.Is(err, conclave.ErrNotStarted), "completed": errors.Is(err, conclave.ErrLostAfterBlock)}, err
}

// form returns the application's code. A Go function returns only an error, so its lazy form is an iterator
// that it consumes itself.
func (o *operation) form() func(context.Context) error {
	switch o.Form {
	case "wrapped": // as by tracing
		return func(ctx context.Context) error {
			ctx, cancel := context.WithTimeout(ctx, time.Hour)
			defer cancel()
			if err := o.code(ctx); err != nil {
				return fmt.Errorf("span: %w", err)
			}
			return nil
		}
	case "lazy":
		return func(ctx context.Context) (err error) {
			for err = range func(yield func(error) bool) { yield(o.code(ctx)) } {
			}
			return err
		}
	case "busy":
		return func(ctx context.Context) error {
			for range 4 * runtime.GOMAXPROCS(0) {
				go func() { _, _ = os.ReadFile(o.Value) }() // it never returns
			}
			return o.code(ctx)
		}
	case "waiting", "late":
		return o.waiting
	case "elsewhere":
		return func(ctx context.Context) error {
			result := make(chan error)
			go func() { result <- o.code(ctx) }()
			return <-result
		}
	}
	return o.code
}

func (o *operation) code(ctx context.Context) error {
	o.emit(fields{"event": "enter"}, nil)
	defer o.emit(fields{"event": "exit"}, nil)
	select {
	case failure := <-o.finish:
		if failure != "" {
			return fmt.Errorf("%w: %s", errApplication, failure)
		}
		return nil
	case <-ctx.Done():
	}
	o.emit(fields{"event": "signaled"}, nil)
	if o.Form == "never" || o.Form == "blocking" {
		select {}
	}
	if time.Sleep(millis(o.Linger)); o.Form == "swallowing" {
		return nil
	}
	return context.Cause(ctx)
}

// waiting makes a wait within a second block. In the form "late", it does so after the signal.
func (o *operation) waiting(ctx context.Context) error {
	defer o.emit(fields{"event": "exit"}, nil)
	return client.Mutex("middle", o.ttl(), conclave.FinishWithin(time.Hour)).Do(ctx, func(ctx context.Context, _ *conclave.Hold) error {
		if o.emit(fields{"event": "enter"}, nil); o.Form == "late" {
			<-ctx.Done()
		}
		return o.wait(ctx)
	})
}

func (o *operation) wait(ctx context.Context) (err error) {
	const name = "inner"
	succeeded := func() error {
		o.emit(fields{"event": name}, nil)
		return nil
	}
	locked := func(context.Context, *conclave.Hold) error { return succeeded() }
	elected := func(context.Context, *conclave.Term) error { return succeeded() }
	switch o.Value {
	case "lock":
		return client.Mutex(name).Do(ctx, locked)
	case "semaphore":
		return client.Semaphore(name, 2).Do(ctx, locked)
	case "term":
		return client.Election(name).Lead(ctx, "", elected)
	case "loop":
		return client.Election(name).Run(ctx, "", elected)
	case "worker":
		return client.Queue(name).Work(ctx, func(context.Context, *conclave.Job) error { return succeeded() })
	case "rate":
		err = client.Rate(name, conclave.Per(time.Hour, 1)).Wait(ctx)
	case "job":
		_, err = client.Queue(name).WaitByDedup(ctx, name)
	default:
		err = fmt.Errorf("unknown wait %q", o.Value)
	}
	if err != nil {
		return err
	}
	return succeeded()
}
