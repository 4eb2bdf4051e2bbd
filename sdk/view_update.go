package conclave

import (
	"context"
	"fmt"
	"time"

	"github.com/tidwall/btree"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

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
