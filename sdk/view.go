package conclave

import (
	"context"
	"fmt"
	"iter"
	"sync"

	"github.com/tidwall/btree"

	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
)

// State is all keys with a prefix at one revision. It never changes, and is safe for concurrent use.
// Do not modify the values of its keys.
type State struct {
	// Revision is that of the last change, or of the read that loaded the keys.
	Revision Revision
	keys     *btree.Map[string, KV]
}

// Get returns a key by its full name.
func (s State) Get(key string) (kv KV, found bool) { return s.keys.Get(key) }

// Len returns the number of keys.
func (s State) Len() int { return s.keys.Len() }

// All yields the keys in order.
func (s State) All() iter.Seq2[string, KV] { return s.keys.Scan }

// View is a copy of the keys with a prefix that follows their changes, and never has a part of a revision. It
// recovers from outages, compactions and restores by itself. It is safe for concurrent use.
type View[T any] struct {
	feed    *viewFeed
	stop    context.CancelFunc
	stopped chan struct{}

	mu       sync.Mutex // protects the fields below
	accepted *viewVersion
	value    T
	// rejected is the parser's error about the last state that it got.
	rejected error
	// published is closed, and replaced, at each new value.
	published chan struct{}
}

// View loads the keys with a prefix, and follows them until the view or the client is closed. ctx applies only to this call.
func (c *Client) View(ctx context.Context, prefix string) (*View[State], error) {
	return ParsedView(ctx, c, prefix, func(s State) (State, error) { return s, nil })
}

// ParsedView is Client.View with a function that turns a state into a value, such as a configuration. It gets only the
// newest state, so a slow one skips revisions. If it fails, the view keeps the last accepted value, and logs the
// error. If it rejects the first state, ParsedView fails.
func ParsedView[T any](ctx context.Context, c *Client, prefix string, parse func(State) (T, error)) (*View[T], error) {
	life, stop := context.WithCancel(c.calls.Ctx)
	v := &View[T]{feed: newViewFeed(c, prefix), stop: stop, stopped: make(chan struct{}), published: make(chan struct{})}
	loaded := make(chan error, 2) // the first result counts
	started := c.calls.Start(func() {
		defer close(v.stopped)
		var parser sync.WaitGroup
		parser.Go(func() { v.parseNewest(life, parse, loaded) })
		if err := v.feed.run(life); err != nil {
			loaded <- err
		}
		stop()
		parser.Wait()
	})
	if !started {
		stop()
		return nil, withOp(context.Cause(c.calls.Ctx), "view %q", prefix)
	}
	var err error
	select {
	case err = <-loaded:
	case <-c.calls.Ctx.Done():
		err = context.Cause(c.calls.Ctx)
	case <-ctx.Done():
		err = call.ContextError(ctx)
	}
	if err != nil {
		stop()
		return nil, withOp(err, "view %q", prefix)
	}
	return v, nil
}

// Value returns the value of the last accepted state.
func (v *View[T]) Value() T {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.value
}

// State returns the last accepted state.
func (v *View[T]) State() State {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.accepted.state
}

// Current reports whether the view is connected, and State was the cluster's within the last 6 s. It is false while
// the newest state is rejected.
func (v *View[T]) Current() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.rejected == nil && v.feed.isFresh(v.accepted)
}

// Err returns the error that keeps the view from following, such as ErrPermissionDenied, or else the parser's
// error about the newest state. An outage is no error.
func (v *View[T]) Err() error {
	if err := v.feed.err(); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.rejected
}

// Values yields the present value, and then the newest one whenever it has changed, until ctx ends or the view is closed.
func (v *View[T]) Values(ctx context.Context) iter.Seq[T] {
	return func(yield func(T) bool) {
		for {
			v.mu.Lock()
			value, published := v.value, v.published
			v.mu.Unlock()
			if !yield(value) {
				return
			}
			select {
			case <-published:
			case <-ctx.Done():
				return
			case <-v.stopped:
				return
			}
		}
	}
}

// Close stops following. The last value stays readable.
func (v *View[T]) Close() {
	v.stop()
	<-v.stopped
}

// parseNewest passes the newest state to the parser whenever that is free. loaded gets the result of the first.
func (v *View[T]) parseNewest(ctx context.Context, parse func(State) (T, error), loaded chan<- error) {
	for first := true; ctx.Err() == nil; first = false {
		select {
		case version := <-v.feed.unparsed:
			value, rejected := parseState(parse, version.state)
			if v.publish(version, value, rejected); first {
				loaded <- rejected
			} else if rejected != nil {
				v.feed.warn("conclave: a view keeps its last value, because the parser rejects the new one",
					"revision", version.state.Revision, "error", rejected)
			}
		case <-ctx.Done():
		}
	}
}

func (v *View[T]) publish(version *viewVersion, value T, rejected error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.rejected = rejected; rejected != nil {
		return
	}
	v.accepted, v.value = version, value
	close(v.published)
	v.published = make(chan struct{})
}

// parseState calls the parser. A bad value must not crash every process that views it.
func parseState[T any](parse func(State) (T, error), state State) (_ T, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v%s", cause, fault.Callers())
		}
	}()
	return parse(state)
}
