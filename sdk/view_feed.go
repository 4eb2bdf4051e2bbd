package conclave

import (
	"context"
	"sync"
	"time"

	"github.com/tidwall/btree"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// viewProgress is how often the idle stream of a view shows that it is alive.
const viewProgress = 2 * time.Second

// viewRecheck is how often a view reads the head while events arrive, because they may have waited in a backlog.
const viewRecheck = time.Second

// viewVersion is a complete state of a view.
type viewVersion struct {
	state State
	// confirmed is a time at which the cluster had no newer state. The feed's mu protects it.
	confirmed time.Time
}

// viewFeed applies the events of Follow to its own copy of the keys, and offers that to the parser at the end of
// each revision. It never waits for the parser. Copies of the tree share their unchanged nodes.
type viewFeed struct {
	// unparsed has the newest version, unless the parser has taken it.
	unparsed chan *viewVersion

	// These belong to the goroutine that calls run.
	source following
	keys   btree.Map[string, KV]
	// changed is set if keys has changes that are not offered. revision is that of the last one.
	changed  bool
	revision Revision
	newest   *viewVersion
	// head is the cluster's revision at the time asked, or 0 until that is read.
	head  Revision
	asked time.Time
	// busy is set if events have arrived since then.
	busy bool
	// confirmed is the time of the last head that the stream has reached.
	confirmed time.Time
	// streams counts the streams since the last load, and messages those of the last one.
	streams, messages int
	retries           call.Backoff

	mu sync.Mutex // protects the fields below, which only run changes
	// following is set while the stream is open and has caught up.
	following bool
	failed    error
}

func newViewFeed(c *Client, prefix string) *viewFeed {
	f := &viewFeed{unparsed: make(chan *viewVersion, 1), changed: true}
	f.source = following{client: c, prefix: prefix, known: make(map[string]Revision), watching: []WatchOption{
		WithProgress(viewProgress), watchOptionFunc(func(w *watch) { w.streams = f }),
	}}
	return f
}

func (f *viewFeed) isFresh(version *viewVersion) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.following && time.Since(version.confirmed) < 3*viewProgress
}

// err returns why the keys cannot be read.
func (f *viewFeed) err() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failed
}

func (f *viewFeed) warn(message string, args ...any) {
	f.source.client.calls.Warnings.Warn(message, append([]any{"prefix", f.source.prefix}, args...)...)
}

// run follows the keys until ctx ends. It returns only an error of the first load.
func (f *viewFeed) run(ctx context.Context) error {
	defer f.interrupt(nil)
	var failure error
	f.source.yield = func(event Event, err error) bool {
		if failure = err; err == nil {
			f.apply(event)
		}
		return err == nil
	}
	for logged := ""; ; pause.For(ctx, f.retries.Next(0)) {
		if f.source.run(ctx); f.newest == nil {
			return failure
		}
		if ctx.Err() != nil || failure == nil {
			return nil
		}
		f.interrupt(failure)
		if text := failure.Error(); text != logged {
			logged = text
			f.warn("conclave: a view cannot follow its keys; retrying", "error", failure)
		}
	}
}

func (f *viewFeed) apply(event Event) {
	if event.Type == EventProgress { // the end of a load
		f.revision, f.head, f.streams = event.Revision, event.Revision, 0
		f.busy, f.confirmed = false, time.Now()
		f.asked = f.confirmed
		f.offer(true)
		return
	}
	if f.changed && !f.source.loading && event.Revision > f.revision {
		f.offer(f.following)
	}
	if event.Type == EventDelete {
		f.keys.Delete(event.KV.Key)
	} else {
		f.keys.Set(event.KV.Key, event.KV)
	}
	f.changed, f.busy, f.revision = true, true, event.Revision
}

func (f *viewFeed) opening() {
	if f.streams, f.messages = f.streams+1, 0; f.streams > 1 {
		f.head = 0
		f.interrupt(nil)
	}
}

func (f *viewFeed) reached(ctx context.Context, revision Revision) {
	if f.messages++; f.messages > 1 { // a stream can fail right after its first
		f.retries.Reset()
	}
	if f.head == 0 {
		f.readHead(ctx)
	}
	atHead := f.head != 0 && revision >= f.head
	if atHead {
		if !f.busy { // an idle stream has no backlog
			f.asked = time.Now()
		}
		f.confirmed = f.asked
	}
	if !f.changed || revision >= f.revision {
		f.offer(atHead || f.following)
	}
	if atHead && time.Since(f.asked) >= viewRecheck {
		f.readHead(ctx)
	}
}

func (f *viewFeed) readHead(ctx context.Context) {
	f.asked, f.busy = time.Now(), false
	f.head, _ = f.source.head(ctx) // after an error, the next message tries again
}

// offer replaces the unparsed version if the keys have changed. They must have no part of a revision.
func (f *viewFeed) offer(caughtUp bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.changed {
		f.changed, f.newest = false, &viewVersion{state: State{Revision: f.revision, keys: f.keys.Copy()}}
		select {
		case <-f.unparsed:
		default:
		}
		f.unparsed <- f.newest
	}
	if f.following, f.failed = caughtUp, nil; caughtUp {
		f.newest.confirmed = f.confirmed
	}
}

// interrupt records that there is no stream.
func (f *viewFeed) interrupt(failed error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.following, f.failed = false, failed
}
