package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/conclavehq/conclave/examples/internal/cluster"
	conclave "github.com/conclavehq/conclave/sdk"
)

// lock is the name of the mutex that protects the file.
const lock = "filelock/counter"

// worker increments the counter.
type worker struct {
	name   string
	client *conclave.Client
	ttl    time.Duration
	file   journal
	left   int // increments left
	out    *log.Logger
}

func (w *worker) mutex() *conclave.Mutex {
	return w.client.Mutex(lock, conclave.WithTTL(w.ttl), conclave.WithIdentity(w.name), conclave.WithReleaseOnDisconnect(cluster.DisconnectGrace))
}

// run increments the counter, and continues if the worker loses the mutex.
func (w *worker) run(ctx context.Context) error {
	for w.left > 0 {
		if err := w.mutex().Do(ctx, w.increment); err != nil && !errors.Is(err, conclave.ErrLost) {
			return err
		}
	}
	return nil
}

func (w *worker) increment(_ context.Context, h *conclave.Hold) error {
	count, err := w.file.open(h.Token())
	if err != nil {
		return err
	}
	if err := w.file.write(h.Token(), count+1); err != nil {
		return err
	}
	w.left--
	w.out.Printf("%s holds token %d and counts to %d", w.name, h.Token(), count+1)
	return nil
}

// stall acts like a process that is paused while it holds the mutex: it has read
// the counter, no longer renews its session, and still writes when it resumes. By
// then the next in line have had their turns.
func (w *worker) stall(ctx context.Context) error {
	// Only an explicit session can be made to stop its renewals.
	paused, err := w.client.NewSession(ctx, conclave.WithTTL(w.ttl), conclave.WithIdentity(w.name), conclave.WithReleaseOnDisconnect(cluster.DisconnectGrace))
	if err != nil {
		return err
	}
	old, err := paused.Mutex(lock).Lock(ctx)
	if err != nil {
		return err
	}
	count, err := w.file.open(old.Token())
	if err != nil {
		return err
	}
	paused.Detach() // the lease stays, without renewals
	w.out.Printf("%s stalls while it holds token %d", w.name, old.Token())

	return w.mutex().Do(ctx, func(_ context.Context, h *conclave.Hold) error {
		if _, err := w.file.open(h.Token()); err != nil {
			return err
		}
		err := w.file.write(old.Token(), count+1)
		if !errors.Is(err, errStale) {
			return fmt.Errorf("the late write was not rejected as stale: %v", err)
		}
		w.out.Printf("%s wakes up and writes with token %d: %v", w.name, old.Token(), err)
		return nil
	})
}
