package feed

import (
	"testing"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// The tests named TestRegression… would detect known bugs of etcd, its clients or Dragonboat.

// etcd #15220: progress was sent before the events up to it, so clients that resumed
// from it missed them. Here a watcher's bookmark stays before a committed change until
// the change is delivered, however it is read.
func TestRegressionEtcd15220ProgressIsNotAheadOfEvents(t *testing.T) {
	f, s := New(8), &shelf{head: 1}
	w, err := f.Watch(s, WatchRequest{Namespace: 1, Key: []byte("a")})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for revision := int64(2); revision < 20; revision++ {
		s.commit(f)
		for range 2 {
			if got := w.Seen(); got >= revision {
				t.Fatalf("%d is seen before the change of %d is delivered", got, revision)
			}
			if got := w.Progress(); got >= revision {
				t.Fatalf("progress %d before the change of %d is delivered", got, revision)
			}
		}
		batch, err := w.Next(t.Context())
		if err != nil || len(batch.Events) != 1 || batch.Revision != revision || w.Progress() != revision {
			t.Fatalf("%v to %d, progress %d: %v", batch.Events, batch.Revision, w.Progress(), err)
		}
	}
}

// etcd #17529: a watch that was behind while its stream was busy lost events. Here a
// watcher that does not read while many times its buffer is committed gets everything
// from the history, in order and without a gap, even if it falls behind again
// meanwhile.
func TestRegressionEtcd17529StarvedWatchMissesNothing(t *testing.T) {
	f, s := New(4), &shelf{head: 1}
	w, err := f.Watch(s, WatchRequest{Namespace: 1, Key: []byte("a")})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	next := int64(2)
	for _, starved := range []int{3, 50, 1, 5, 200, 4, 4} {
		for range starved {
			s.commit(f)
		}
		for next <= s.head {
			batch, err := w.Next(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, event := range batch.Events {
				if got := event.GetKv().GetModRevision(); got != next {
					t.Fatalf("revision %d is told after %d", got, next-1)
				}
				next++
			}
			if next == s.head {
				s.commit(f)
			}
		}
	}
}

// A change of another key moves the bookmark, but not past pending events: the same
// rule as #15220, with two keys.
func TestRegressionEtcd15220ProgressBesideOtherKeys(t *testing.T) {
	f, s := New(8), &shelf{head: 1}
	w, err := f.Watch(s, WatchRequest{Namespace: 1, Key: []byte("a")})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	s.commit(f)
	s.head++
	f.Publish([]*queryv1.Event{kvEvent(1, s.head, "b")}, []Progress{{Namespace: 1, Revision: s.head}}, uint64(s.head))
	if got := w.Progress(); got != 1 {
		t.Errorf("progress %d while the change of 2 is not delivered", got)
	}
	if batch, err := w.Next(t.Context()); err != nil || len(batch.Events) != 1 || w.Progress() != s.head {
		t.Errorf("%v, progress %d: %v", batch.Events, w.Progress(), err)
	}
}
