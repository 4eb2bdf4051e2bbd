package feed

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/conclavehq/conclave/internal/net/budget"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// shelf is an in-memory history.
type shelf struct {
	head, compacted int64
	events          []*queryv1.KVEvent
}

func (s *shelf) Head(uint32) (int64, error) { return s.head, nil }

func (s *shelf) Changes(_ WatchRequest, from int64) (Changes, error) {
	if from < s.compacted {
		return Changes{}, &CompactedError{Revision: s.compacted}
	}
	out := Changes{Through: s.head, Head: s.head}
	for _, event := range s.events {
		if event.GetKv().GetModRevision() >= from {
			out.Events = append(out.Events, event)
		}
	}
	return out, nil
}

// commit changes key "a" at the next revision.
func (s *shelf) commit(f *Feed) {
	s.head++
	event := kvEvent(1, s.head, "a")
	s.events = append(s.events, event.GetKv())
	f.Publish([]*queryv1.Event{event}, []Progress{{Namespace: 1, Revision: s.head}}, uint64(s.head))
}

func poll(t *testing.T, w *Watcher) (events int, revision int64, more bool) {
	t.Helper()
	batch, more, err := w.Poll()
	if err != nil {
		t.Fatal(err)
	}
	return len(batch.Events), batch.Revision, more
}

// Ready is called when a polled watcher has changes, and Poll returns its progress when
// it has none.
func TestPoll(t *testing.T) {
	f, s, woken := New(2), &shelf{head: 1}, 0
	s.commit(f)
	w, err := f.Watch(s, WatchRequest{Namespace: 1, Key: []byte("a"), StartRevision: 2, Ready: func() { woken++ }})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	check := func(what string, wantEvents int, wantRevision int64, wantMore bool) {
		t.Helper()
		if events, revision, more := poll(t, w); events != wantEvents || revision != wantRevision || more != wantMore {
			t.Errorf("%s: %d events up to %d, more %v", what, events, revision, more)
		}
	}
	if w.Following() || w.Began() != 2 || w.Wanted() != 2 || w.Seen() != 1 {
		t.Errorf("at the start: %v %d %d %d", w.Following(), w.Began(), w.Wanted(), w.Seen())
	}
	check("history", 1, 2, true)
	check("caught up", 0, 2, false)
	if woken != 0 {
		t.Errorf("woken %d times, and nothing happened", woken)
	}
	s.commit(f)
	if woken != 1 || !w.Following() {
		t.Errorf("woken %d times by a change, following %v", woken, w.Following())
	}
	check("a change", 1, 3, false)
	f.Publish(nil, []Progress{{Namespace: 1, Revision: 4}}, 4)
	s.head = 4
	check("elsewhere", 0, 4, false)
	for range 3 {
		s.commit(f)
	}
	check("lagging", 0, 4, true)
	check("from disk", 3, 7, true)
	check("caught up again", 0, 7, false)
	f.Close()
	if _, _, err := w.Poll(); !errors.Is(err, ErrClosed) {
		t.Errorf("closed: %v", err)
	}
}

// A watch without history to read follows the feed from the start.
func TestPollFromNow(t *testing.T) {
	f, s := New(0), &shelf{head: 5}
	for start, wanted := range map[int64]int64{0: 6, 6: 6, 9: 9} {
		w, err := f.Watch(s, WatchRequest{Namespace: 1, Key: []byte("a"), StartRevision: start})
		if err != nil || !w.Following() || w.Wanted() != wanted || w.Seen() != 5 || w.Began() != 5 {
			t.Errorf("from %d: %+v, %v", start, w, err)
		}
		w.Close()
	}
}

// Watchers that do not read keep few events in memory together, and read the dropped ones from disk.
func TestStalledWatchersAreSwept(t *testing.T) {
	const commits = 20
	f, s := NewSized(0, commits*kvEvent(1, 100, "a").SizeVT()), &shelf{head: 1} // the events fit in a subscription
	w, err := f.Watch(s, WatchRequest{Namespace: 1, Key: []byte("a")})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for range commits {
		s.commit(f)
	}
	if pending := w.sub.mu.count; pending > 0 {
		t.Errorf("%d events are pending", pending)
	}
	told, more := 0, true
	for polls := 0; more && polls < 100; polls++ {
		var events int
		events, _, more = poll(t, w)
		told += events
	}
	if told != commits || more {
		t.Fatalf("the watcher is told %d changes, and more: %v", told, more)
	}
}

// A subscriber takes events only when its account has memory for them, and none that arrive while it waits.
func TestChargedSubscription(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, s, shares := New(0), &shelf{head: 1}, budget.New(1<<20, 1)
		account, others := shares.Account(nil, 0), shares.Force(200<<10)
		sub := f.Subscribe(KV(1, []byte("a"), nil))
		sub.Charge(budget.WithAccount(t.Context(), account))
		for range 20 {
			s.commit(f)
		}
		batches := make(chan Batch, 2)
		go func() {
			for range 2 {
				batch, _ := sub.Next(t.Context())
				batches <- batch
			}
		}()
		if synctest.Wait(); len(batches) > 0 {
			t.Fatal("the events had no memory")
		}
		s.commit(f)
		others.Release()
		if first, second := <-batches, <-batches; len(first.Events) != 20 || first.Revision != 21 || len(second.Events) != 1 || second.Revision != 22 {
			t.Errorf("got %d events up to %d, and %d up to %d", len(first.Events), first.Revision, len(second.Events), second.Revision)
		}
	})
}

// A lagging watcher reads from the first dropped event. A compaction before that does
// not affect it, even if it had received no event. Promise D4
func TestLaggingBehindACompaction(t *testing.T) {
	for name, next := range map[string]func(*Watcher) (int, error){
		"polled": func(w *Watcher) (int, error) {
			for {
				if batch, more, err := w.Poll(); len(batch.Events) > 0 || !more || err != nil {
					return len(batch.Events), err
				}
			}
		},
		"waiting": func(w *Watcher) (int, error) {
			batch, err := w.Next(t.Context())
			return len(batch.Events), err
		},
		"asked how far it is": func(w *Watcher) (int, error) {
			w.Progress()
			batch, err := w.Next(t.Context())
			return len(batch.Events), err
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, s := New(1), &shelf{head: 1}
			w, err := f.Watch(s, WatchRequest{Namespace: 1, Key: []byte("a")})
			if err != nil {
				t.Fatal(err)
			}
			defer w.Close()
			s.head, s.compacted = 10, 8
			f.Publish(nil, []Progress{{Namespace: 1, Revision: s.head}}, uint64(s.head))
			s.commit(f)
			s.commit(f) // more than the feed keeps
			if events, err := next(w); events != 2 || err != nil {
				t.Errorf("%d of 2 changes, %v", events, err)
			}
		})
	}
}

// A watcher that lags behind a compaction gets an error.
func TestLaggingForTooLong(t *testing.T) {
	f, s := New(1), &shelf{head: 1}
	w, err := f.Watch(s, WatchRequest{Namespace: 1, Key: []byte("a")})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for range 5 {
		s.commit(f)
	}
	s.compacted = s.head
	compacted, ok := errors.AsType[*CompactedError](second(w.Next(t.Context())))
	if !ok || compacted.Revision != s.head {
		t.Errorf("got %v", compacted)
	}
}

func second[A any](_ A, err error) error { return err }
