package store

import (
	"errors"
	"fmt"
	"sync"
	"testing"
)

func TestHotViewHasOnlyCommits(t *testing.T) {
	db := openMem(t)
	stop := make(chan struct{})
	var readers sync.WaitGroup
	for range 4 {
		readers.Go(func() {
			for {
				select {
				case <-stop:
					return
				default:
				}
				if view := db.HotView(); view != nil {
					if a, b := string(view.Get(hotKey(0))), string(view.Get(hotKey(1))); a != b || a == "discarded" {
						t.Errorf("a hot view shows %q and %q", a, b)
					}
					view.Close()
				}
			}
		})
	}
	for n := range 300 {
		batch := db.NewBatch()
		batch.Set(hotKey(0), []byte("discarded"))
		batch.Set(hotKey(1), []byte("discarded"))
		if db.HotView() != nil {
			t.Fatal("a hot view opens during a batch")
		}
		batch.Discard()
		batch = db.NewBatch()
		batch.Set(hotKey(0), fmt.Append(nil, n))
		batch.Set(hotKey(1), fmt.Append(nil, n))
		commit(t, batch)
	}
	close(stop)
	readers.Wait()
	view := db.HotView()
	if got := string(view.Get(hotKey(1))); got != "299" || view.Err() != nil {
		t.Errorf("got %q, %v; want the last commit", got, view.Err())
	}
	view.Close()
	if db.Unload(); db.HotView() != nil {
		t.Error("a hot view opens without the hot tables")
	}
}

func TestHotViewReadsFewHotRecords(t *testing.T) {
	db := openMem(t)
	batch := db.NewBatch()
	batch.Set(coldKey(0), []byte("v"))
	for n := range hotViewRecords {
		batch.Set(hotKey(n), []byte("v"))
	}
	commit(t, batch)
	scan := func(from, to []byte) func(*View) int {
		return func(v *View) (n int) {
			v.Scan(from, to, func(_, _ []byte) bool { n++; return true })
			return n
		}
	}
	for name, c := range map[string]struct {
		read func(*View) int
		want int
		err  error
	}{
		"a range":        {scan(hotKey(3), hotKey(8)), 5, nil},
		"a large range":  {scan(hotKey(0), hotKey(hotViewRecords)), hotViewRecords - 1, ErrNotHot},
		"a cold range":   {scan(coldKey(0), coldKey(1)), 0, ErrNotHot},
		"a cold record":  {func(v *View) int { return len(v.Get(coldKey(0))) }, 0, ErrNotHot},
		"a Pebble count": {func(v *View) int { return int(v.Count(hotKey(0), hotKey(1))) }, 0, ErrNotHot},
	} {
		view := db.HotView()
		if got := c.read(view); got != c.want || !errors.Is(view.Err(), c.err) {
			t.Errorf("%s: got %d, %v; want %d, %v", name, got, view.Err(), c.want, c.err)
		}
		view.Close()
	}
}
