package conclave

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"time"

	"github.com/tidwall/btree"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// maxViewLag is how many values a loop over a view can be behind before it skips to the newest.
const maxViewLag = 1000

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

// View is a copy of the keys with a prefix that follows their changes, a whole revision at a time. It recovers
// from outages, compactions and restores by itself. It is safe for concurrent use.
type View[T any] struct {
	stop    context.CancelFunc
	stopped chan struct{}

	mu    sync.Mutex // protects the fields below
	state State
	value T
	// rejected is the parser's error about the newest state, and failed why the view does not follow.
	rejected, failed error
	// heard is when the stream last showed that it is up to date. It is zero while there is none.
	heard time.Time
	loops map[chan T]struct{}
}

// View loads the keys with a prefix, and follows them until the view or the client is closed. ctx applies only to this call.
func (c *Client) View(ctx context.Context, prefix string) (*View[State], error) {
	return ParsedView(ctx, c, prefix, func(s State) (State, error) { return s, nil })
}

// ParsedView is Client.View with a function that turns each state into a value, such as a configuration. If parse
// fails, the view keeps the last accepted value, and logs the error. If it rejects the first state, ParsedView fails.
func ParsedView[T any](ctx context.Context, c *Client, prefix string, parse func(State) (T, error)) (*View[T], error) {
	life, stop := context.WithCancel(c.calls.Ctx)
	v := &View[T]{stop: stop, stopped: make(chan struct{}), loops: make(map[chan T]struct{})}
	u := newViewUpdater(v, c, prefix, parse)
	if !c.calls.Start(func() { defer close(v.stopped); u.run(life) }) {
		stop()
		return nil, withOp(context.Cause(c.calls.Ctx), "view %q", prefix)
	}
	var err error
	select {
	case err = <-u.loaded:
	case <-ctx.Done():
		err = call.Interrupted(ctx, nil, false)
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
	return v.state
}

// Current reports whether Value follows the cluster: the view is connected, and its newest state was accepted.
// It notices a silent connection within 6 s.
func (v *View[T]) Current() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.rejected == nil && time.Since(v.heard) < 3*viewProgress
}

// Err returns the error that keeps the view from following, such as ErrPermissionDenied, or else the parser's
// error about the newest state. An outage is no error.
func (v *View[T]) Err() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.failed != nil {
		return v.failed
	}
	return v.rejected
}

// Values yields the present value, and then that of each accepted revision, until ctx ends or the view is closed.
// A loop that is 1,000 values behind skips to the newest.
func (v *View[T]) Values(ctx context.Context) iter.Seq[T] {
	return func(yield func(T) bool) {
		values := make(chan T, maxViewLag)
		v.mu.Lock()
		values <- v.value
		v.loops[values] = struct{}{}
		v.mu.Unlock()
		defer func() {
			v.mu.Lock()
			defer v.mu.Unlock()
			delete(v.loops, values)
		}()
		for {
			select {
			case value := <-values:
				if !yield(value) {
					return
				}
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

func (v *View[T]) publish(state State, value T, rejected error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.rejected = rejected; rejected != nil {
		return
	}
	v.state, v.value = state, value
	for values := range v.loops {
		for full := len(values) == maxViewLag; full; {
			select {
			case <-values:
			default:
				full = false
			}
		}
		values <- value
	}
}

// report records the condition of the stream.
func (v *View[T]) report(heard time.Time, failed error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.heard, v.failed = heard, failed
}

// viewProgress is how often the idle stream of a view shows that it is alive.
const viewProgress = 2 * time.Second

// viewUpdater applies the events of Follow to its own copy of the keys, and publishes that at the end of each
// revision. Copies of the tree share their unchanged nodes. It belongs to one goroutine.
type viewUpdater[T any] struct {
	view   *View[T]
	source following
	parse  func(State) (T, error)
	// loaded gets the result of the first load.
	loaded    chan error
	hasLoaded bool

	keys btree.Map[string, KV]
	// changed is set if keys has changes that are not published. revision is that of the last one.
	changed  bool
	revision Revision
	// streams counts the streams since the last load, and messages those of the last one.
	streams, messages int
	retries           call.Backoff
}

func newViewUpdater[T any](v *View[T], c *Client, prefix string, parse func(State) (T, error)) *viewUpdater[T] {
	u := &viewUpdater[T]{view: v, parse: parse, loaded: make(chan error, 1), changed: true}
	u.source = following{client: c, prefix: prefix, known: make(map[string]Revision), watching: []WatchOption{
		WithProgress(viewProgress), watchOptionFunc(func(w *watch) { w.streams = u }),
	}}
	return u
}

func (u *viewUpdater[T]) run(ctx context.Context) {
	var failure error
	u.source.yield = func(event Event, err error) bool {
		if failure = err; err == nil {
			u.apply(event)
		}
		return err == nil
	}
	for logged := ""; ; {
		u.source.run(ctx)
		if !u.hasLoaded {
			u.loaded <- failure
			return
		}
		if ctx.Err() != nil || failure == nil {
			break
		}
		u.view.report(time.Time{}, failure)
		if text := failure.Error(); text != logged {
			logged = text
			u.source.client.calls.Warnings.Warn("conclave: a view cannot follow its keys; retrying", "prefix", u.source.prefix, "error", failure)
		}
		pause.For(ctx, u.retries.Next(0))
	}
	u.view.report(time.Time{}, nil)
}

func (u *viewUpdater[T]) apply(event Event) {
	if event.Type == EventProgress { // the end of a load
		u.revision, u.streams = event.Revision, 0
		u.publish()
		if u.view.report(time.Now(), nil); !u.hasLoaded {
			u.hasLoaded = true
			u.loaded <- u.view.Err()
		}
		return
	}
	if !u.source.loading && event.Revision > u.revision {
		u.publish()
	}
	if event.Type == EventDelete {
		u.keys.Delete(event.KV.Key)
	} else {
		u.keys.Set(event.KV.Key, event.KV)
	}
	u.changed, u.revision = true, event.Revision
}

func (u *viewUpdater[T]) opening() {
	if u.streams, u.messages = u.streams+1, 0; u.streams > 1 {
		u.view.report(time.Time{}, nil)
	}
}

func (u *viewUpdater[T]) reached(revision Revision) {
	if revision >= u.revision {
		u.publish()
	}
	if u.messages++; u.messages > 1 { // the first one precedes what the stream has to catch up on
		u.retries.Reset()
		u.view.report(time.Now(), nil)
	}
}

// publish passes the keys to the view if they have changed.
func (u *viewUpdater[T]) publish() {
	if !u.changed {
		return
	}
	u.changed = false
	state := State{Revision: u.revision, keys: u.keys.Copy()}
	value, rejected := u.parsed(state)
	u.view.publish(state, value, rejected)
	if rejected != nil && u.hasLoaded {
		u.source.client.calls.Warnings.Warn("conclave: a view keeps its last value, because the parser rejects the new one",
			"prefix", u.source.prefix, "revision", state.Revision, "error", rejected)
	}
}

// parsed calls the parser. A bad value must not crash every process that views it.
func (u *viewUpdater[T]) parsed(state State) (_ T, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v%s", cause, callers())
		}
	}()
	return u.parse(state)
}
