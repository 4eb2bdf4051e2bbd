package workload

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/script"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// trial is one run of a [Scenario]. Its checks and helpers end it on a failure, so only the scenario's own
// goroutine may call them.
type trial struct {
	script.Checks
	*client
	// name is that of the namespace, in which sdk has every permission.
	name string
	sdk  *conclave.Client
	// ctx is for all calls. Once it is canceled, no result counts.
	ctx     context.Context
	abandon context.CancelCauseFunc

	background sync.WaitGroup
	sessions   []*conclave.Session
	cleanups   []func(context.Context)
}

// must returns the result of a preparatory call.
func must[T any](result T, err error) T {
	script.Checks{}.OK(err)
	return result
}

// errOf returns only the error of a call.
func errOf[T any](_ T, err error) error { return err }

// collect returns all items of a list.
func collect[T any](list iter.Seq2[T, error]) (all []T) {
	for item, err := range list {
		all = append(all, must(item, err))
	}
	return all
}

// async starts a call that blocks. The returned function waits for its result.
func async[T any](t *trial, call func(context.Context) (T, error)) func() (T, error) {
	result := sync.OnceValues(func() (T, error) { return call(t.ctx) })
	t.background.Go(func() {
		if _, err := result(); t.excused(err) { // the scenario may be waiting for the call's effect
			t.abandon(err)
		}
	})
	return result
}

// subscribe reads a stream, which must end with t.ctx. The returned function waits for its next item.
func subscribe[T any](t *trial, stream iter.Seq2[T, error]) func() T {
	items := make(chan T, 4096)
	ended := async(t, func(ctx context.Context) (any, error) {
		defer close(items)
		for item, err := range stream {
			if err != nil {
				return nil, err
			}
			select {
			case items <- item:
			case <-ctx.Done():
			}
		}
		return nil, errors.New("the stream ended without an error")
	})
	return func() T {
		item, open := <-items
		if !open {
			must(ended())
		}
		return item
	}
}

// until polls for a condition.
func (t *trial) until(holds func() bool) {
	for wait := 20 * time.Millisecond; !holds(); wait = min(2*wait, time.Second) {
		t.sleep(wait)
	}
}

// eventually is until for a condition that a guarantee requires.
func (t *trial) eventually(guarantee, what string, holds func() bool) {
	t.Accepted(guarantee, "waiting for "+what, script.Run(func() { t.until(holds) }))
}

func (t *trial) sleep(d time.Duration) {
	pause.For(t.ctx, d)
	t.OK(t.ctx.Err())
}

// cause waits for the end of a grant's context, and returns the reason.
func (t *trial) cause(grant context.Context) error {
	select {
	case <-grant.Done():
	case <-t.ctx.Done():
		t.OK(t.ctx.Err())
	}
	return context.Cause(grant)
}

// session opens a session that outlasts ordinary faults. If its client gives it up, the trial is abandoned.
func (t *trial) session(identity string, opts ...conclave.SessionOption) *conclave.Session {
	s := must(t.sdk.NewSession(t.ctx, append([]conclave.SessionOption{conclave.WithTTL(time.Minute), conclave.WithIdentity(identity)}, opts...)...))
	t.sessions = append(t.sessions, s)
	t.background.Go(func() {
		select {
		case <-s.Context().Done():
			t.checkSession(s)
		case <-t.ctx.Done():
		}
	})
	return s
}

func (t *trial) checkSession(s *conclave.Session) {
	if cause := context.Cause(s.Context()); errors.Is(cause, conclave.ErrSessionExpired) {
		t.abandon(cause)
	}
}

// dialOptions draws the options of a client of the trial's namespace.
func (t *trial) dialOptions() []conclave.Option {
	all := []conclave.Option{conclave.WithNamespace(t.name), conclave.WithLogger(slog.New(slog.DiscardHandler)), conclave.WithRequestTimeout(time.Second)}
	if p := t.load.cfg.Profile; p != nil {
		all = append(all, conclave.WithTLS(cheap(must(p.UserTLS(profile.Root())))))
	}
	if t.chance(3) {
		all = append(all, conclave.WithoutPipeline())
	}
	if t.chance(2) { // with placement, a node without a replica then forwards the calls
		all = append(all, conclave.WithFixedEndpoints())
	}
	return all
}

// dial returns another client of the trial's namespace. Its certificate is that of root.
func (t *trial) dial(opts ...conclave.Option) *conclave.Client {
	first := t.rand.IntN(len(t.load.cfg.Endpoints))
	c := must(conclave.Dial(t.ctx, slices.Concat(t.load.cfg.Endpoints[first:], t.load.cfg.Endpoints[:first]), append(t.dialOptions(), opts...)...))
	t.cleanup(func(context.Context) { _ = c.Close() })
	return c
}

// newNamespace creates a namespace for the rest of the trial, and returns its client.
func (t *trial) newNamespace(name string) *conclave.Client {
	c := t.dial(conclave.WithNamespace(name))
	t.cleanup(func(ctx context.Context) { _ = c.DeleteNamespace(ctx, name) }) // only to keep the state small
	must(c.CreateNamespace(t.ctx, name))
	return c
}

// revision returns the namespace's current revision.
func (t *trial) revision() conclave.Revision {
	return must(t.sdk.Range(t.ctx, "absent")).Revision
}

// tryGuard commits a transaction that has only a guard and a write.
func (t *trial) tryGuard(g conclave.Guard) error {
	return errOf(t.sdk.Txn().If(g).Then(conclave.OpPut("guarded", "")).Commit(t.ctx))
}

// cleanup adds a step to the end of the trial. The last one runs first.
func (t *trial) cleanup(step func(context.Context)) { t.cleanups = append(t.cleanups, step) }

// end stops everything that the trial has started.
func (t *trial) end() {
	t.abandon(nil)
	for _, s := range t.sessions {
		s.Detach() // it ends with the namespace
	}
	ctx, cancel := context.WithTimeout(t.load.life, patience)
	defer cancel()
	for _, step := range slices.Backward(t.cleanups) {
		step(ctx)
	}
	t.background.Wait()
}
