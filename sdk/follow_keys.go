package conclave

import (
	"context"
	"errors"
	"iter"
	"time"
)

// Follow yields all keys with a prefix as puts, and then each change. An EventProgress marks the end
// of the initial keys. Unlike Watch, it resynchronizes when its revision was compacted, and then
// yields what has changed meanwhile, deletions included. So a program that applies each event to a map
// always has the current keys. In a recreated or restored cluster, it yields all keys again, and
// revisions may decrease. It ends with the error of ctx. To see only whole transactions, use View.
func (c *Client) Follow(ctx context.Context, prefix string) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		f := following{client: c, prefix: prefix, known: make(map[string]Revision), yield: yield}
		f.run(ctx)
	}
}

// following is the state of one Follow.
type following struct {
	client  *Client
	prefix  string
	history historyID
	known   map[string]Revision // the version of each key that was yielded
	at      Revision            // all changes up to it were yielded
	yield   func(Event, error) bool
	// watching has further options of the watch.
	watching []WatchOption
	// loading is set from the start of a load until it has yielded its EventProgress.
	loading bool
}

// run yields events until yield says to stop, or gets an error. It can be called again after an error.
func (f *following) run(ctx context.Context) {
	for f.identify(ctx) && f.load(ctx) && f.watch(ctx) {
	}
}

// identify learns the history before any key is read, so that the watch detects every later
// replacement. It reports whether to go on.
func (f *following) identify(ctx context.Context) bool {
	var now historyID
	f.loading = true
	for _, err := range f.client.watchIn(ctx, &now, f.prefix, WithPrefix(), WithProgress(time.Minute)) {
		if err != nil {
			return f.failed(err)
		}
		break
	}
	if f.history.check(now) != nil {
		f.history = now
		for key := range f.known {
			f.known[key] = 0 // equal revisions of two histories need not have equal values
		}
	}
	return true
}

// head reads the current revision.
func (f *following) head(ctx context.Context) (Revision, error) {
	page, err := f.client.Range(ctx, f.prefix, WithPrefix(), WithLimit(1), KeysOnly(), withoutCount())
	if err != nil {
		return 0, err
	}
	return page.Revision, nil
}

// load yields how the keys differ from the known ones. It reports whether to go on.
func (f *following) load(ctx context.Context) bool {
	head, err := f.head(ctx)
	if err != nil {
		return f.failed(err)
	}
	gone := f.known
	f.known = make(map[string]Revision, len(gone))
	for kv, err := range f.client.All(ctx, f.prefix, WithPrefix(), AtRevision(head)) {
		if err != nil {
			for key, version := range gone { // not read yet
				f.known[key] = version
			}
			return f.failed(err)
		}
		if gone[kv.Key] != kv.Modified && !f.yield(Event{Type: EventPut, Revision: kv.Modified, KV: kv}, nil) {
			return false
		}
		f.known[kv.Key] = kv.Modified
		delete(gone, kv.Key)
	}
	for key := range gone {
		if !f.yield(Event{Type: EventDelete, Revision: head, KV: KV{Key: key, Modified: head}}, nil) {
			return false
		}
	}
	f.at, f.loading = head, false
	return f.yield(Event{Type: EventProgress, Revision: f.at}, nil)
}

// watch yields changes until they are compacted or the cluster is replaced. It reports whether to go on.
func (f *following) watch(ctx context.Context) bool {
	for event, err := range f.client.watchIn(ctx, &f.history, f.prefix, append([]WatchOption{WithPrefix(), FromRevision(f.at + 1)}, f.watching...)...) {
		if err != nil {
			return f.failed(err)
		}
		if event.Type == EventDelete {
			delete(f.known, event.KV.Key)
		} else {
			f.known[event.KV.Key] = event.Revision
		}
		if !f.yield(event, nil) {
			return false
		}
	}
	return false
}

// failed reports whether to start over, and yields any other error.
func (f *following) failed(err error) bool {
	// A revision that was read can lie in the future only in another cluster.
	if errors.Is(err, ErrCompacted) || errors.Is(err, ErrFutureRevision) || errors.Is(err, ErrClusterReplaced) {
		return true
	}
	f.yield(Event{}, err)
	return false
}
