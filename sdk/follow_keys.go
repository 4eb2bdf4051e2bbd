package conclave

import (
	"context"
	"errors"
	"iter"
)

// Follow yields all keys with a prefix as puts, and then each change, without end. After all
// keys there is an EventProgress. Unlike Watch, it starts over by itself when its revision was
// compacted, and then yields what has changed meanwhile, deletions included. So a program that
// applies each event to a map always has the current keys. It ends with the error of ctx, or
// with ErrClusterReplaced.
func (c *Client) Follow(ctx context.Context, prefix string) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		f := following{client: c, prefix: prefix, known: make(map[string]Revision), yield: yield}
		for f.load(ctx) && f.watch(ctx) {
		}
	}
}

// following is the state of one Follow.
type following struct {
	client *Client
	prefix string
	from   lineage
	known  map[string]Revision // the version of each key that was yielded
	at     Revision            // all changes up to it were yielded
	yield  func(Event, error) bool
}

// load yields how the keys differ from the known ones. It reports whether to go on.
func (f *following) load(ctx context.Context) bool {
	if err := f.from.check(ctx, f.client); err != nil {
		return f.failed(withOp(err, "follow %q", f.prefix))
	}
	head, err := f.client.Range(ctx, f.prefix, WithPrefix(), WithLimit(1), KeysOnly(), withoutCount())
	if err != nil {
		return f.failed(err)
	}
	gone := f.known
	f.known = make(map[string]Revision, len(gone))
	for kv, err := range f.client.All(ctx, f.prefix, WithPrefix(), AtRevision(head.Revision)) {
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
		if !f.yield(Event{Type: EventDelete, Revision: head.Revision, KV: KV{Key: key, Modified: head.Revision}}, nil) {
			return false
		}
	}
	f.at = head.Revision
	return f.yield(Event{Type: EventProgress, Revision: f.at}, nil)
}

// watch yields changes until they are compacted. It reports whether to go on.
func (f *following) watch(ctx context.Context) bool {
	for event, err := range f.client.watchIn(ctx, &f.from, f.prefix, WithPrefix(), FromRevision(f.at+1)) {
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
	if errors.Is(err, ErrCompacted) {
		return true
	}
	f.yield(Event{}, err)
	return false
}
