package feed

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// Admit may outlast the interval of progress messages. Its error must not pass for a quiet interval,
// after which the watch would continue without the change. Promise D4.
func TestSlowRejectionLeavesNoGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, s, rejection := New(8), &shelf{head: 1}, errors.New("stale rights")
		next := rejection
		w, err := f.Watch(s, WatchRequest{Namespace: 1, Key: []byte("a"), Admit: func() (err error) {
			<-time.After(2 * time.Second)
			err, next = next, nil
			return err
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Close()
		s.commit(f)
		if _, quiet, err := w.NextWithin(t.Context(), time.Second); quiet || !errors.Is(err, rejection) {
			t.Errorf("quiet %v, error %v", quiet, err)
		}
		s.commit(f)
		if progress := w.Progress(); progress != 1 {
			t.Errorf("progress %d, although revision 2 was not delivered", progress)
		}
		if batch, err := w.Next(t.Context()); err == nil && len(batch.Events) != 2 {
			t.Errorf("the watch continues with %v", batch.Events)
		}
	})
}
