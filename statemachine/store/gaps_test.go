package store

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
)

type walker interface {
	Walk(from, to []byte, visit func(key, value []byte) bool)
}

func keysIn(w walker, from, to []byte) (found []string) {
	w.Walk(from, to, func(key, _ []byte) bool {
		found = append(found, string(key))
		return true
	})
	return found
}

func openView(t *testing.T, db *DB) *View {
	t.Helper()
	view, err := db.View()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { view.Close() })
	return view
}

// leaveTombstones writes and deletes the keys with the numbers in [0, n).
func leaveTombstones(t *testing.T, db *DB, key func(int) []byte, n int) {
	t.Helper()
	for _, change := range []func(*Batch, []byte){func(b *Batch, key []byte) { b.Set(key, nil) }, (*Batch).Delete} {
		batch := db.NewBatch()
		for i := range n {
			change(batch, key(i))
		}
		commit(t, batch)
	}
}

// Each round is a lock and an unlock under a prefix that many earlier ones have used.
func TestScansSkipDeletedRecords(t *testing.T) {
	const rounds = 100
	for name, test := range map[string]struct {
		key     func(int) []byte
		inApply bool
		number  func(round, size int) int
	}{
		"query of a hot table": {hotKey, false, func(round, size int) int { return size + round }},
		"query of keys":        {coldKey, false, func(round, size int) int { return size + round }},
		"new keys":             {coldKey, true, func(round, size int) int { return size + round }},
		"scattered keys":       {coldKey, true, func(round, size int) int { return round * 7919 % size }},
		"the same key":         {coldKey, true, func(_, size int) int { return size / 2 }},
	} {
		cost := func(size, warmUp int) int64 {
			db := openMem(t)
			leaveTombstones(t, db, test.key, size)
			from := test.key(0)[:keys.HeaderLen]
			scan := func(want int) {
				var w walker = db.NewBatch()
				if !test.inApply {
					view := openView(t, db)
					defer view.Close()
					w = view
				}
				if found := keysIn(w, from, keys.After(from)); len(found) != want {
					t.Fatalf("%s: found %q, want %d keys", name, found, want)
				}
			}
			for round := range warmUp + rounds {
				if round == warmUp {
					db.scanSteps.Store(0)
				}
				scan(0)
				batch := db.NewBatch()
				batch.Set(test.key(test.number(round, size)), nil)
				commit(t, batch)
				scan(1)
				batch = db.NewBatch()
				batch.Delete(test.key(test.number(round, size)))
				commit(t, batch)
			}
			return db.scanSteps.Load() / rounds
		}
		if small, large := cost(500, 50), cost(5000, 500); large > 2*small || large > 2*gapSteps {
			t.Errorf("%s: a round takes %d steps, and %d after ten times as many deletes", name, small, large)
		}
	}
}

func TestScansSkipReplacedValues(t *testing.T) {
	const records = 2 * maxGaps
	cost := func(versions int) int64 {
		db := openMem(t)
		for range versions {
			batch := db.NewBatch()
			for i := range records {
				batch.Set(coldKey(i), nil)
			}
			commit(t, batch)
			if err := db.settle(); err != nil { // or Pebble would get only the last version
				t.Fatal(err)
			}
		}
		if found := keysIn(openView(t, db), coldKey(0), coldKey(records)); len(found) != records {
			t.Fatalf("found %d of %d records", len(found), records)
		}
		return db.scanSteps.Load()
	}
	if small, large := cost(10), cost(100); large > 2*small {
		t.Errorf("a scan takes %d steps, and %d after ten times as many writes", small, large)
	}
}

// Views of old commits, too, report and use gaps.
func TestGapsNeverHideRecords(t *testing.T) {
	const size = 600
	type opened struct {
		view *View
		live []string
	}
	for seed := range uint64(3) {
		rng := rand.New(rand.NewPCG(seed, 8))
		key := func(n int) []byte { return append(coldKey(n/3), "\x00\x00"[:n%3]...) } // with direct successors
		db, live := openMem(t), map[string]bool{}
		leaveTombstones(t, db, key, size)
		var views []opened
		compare := func(w walker, live []string) {
			first := rng.IntN(size)
			from, to := key(first), key(first+1+rng.IntN(size))
			want := slices.DeleteFunc(slices.Clone(live), func(k string) bool { return k < string(from) || k >= string(to) })
			if got := keysIn(w, from, to); !slices.Equal(got, want) {
				t.Fatalf("seed %d: [%x, %x) has %x, want %x", seed, from, to, got, want)
			}
		}
		for range 500 {
			batch := db.NewBatch()
			for range rng.IntN(4) {
				k := key(rng.IntN(size))
				if rng.IntN(2) == 0 && len(live) > 4 {
					k = []byte(slices.Sorted(maps.Keys(live))[rng.IntN(len(live))])
					batch.Delete(k)
					delete(live, string(k))
				} else if len(live) < 12 {
					batch.Set(k, nil)
					live[string(k)] = true
				}
			}
			now := slices.Sorted(maps.Keys(live))
			compare(batch, now)
			commit(t, batch)
			if views = append(views, opened{openView(t, db), now}); len(views) > 8 {
				views[0].view.Close()
				views = views[1:]
			}
			for range 3 {
				v := views[rng.IntN(len(views))]
				compare(v.view, v.live)
			}
		}
		if len(db.gaps.list) == 0 {
			t.Errorf("seed %d: no scan found a gap", seed)
		}
	}
}

// One record moves through a span of deleted ones while others scan it.
func TestGapsWithConcurrentScans(t *testing.T) {
	const size = 500
	db := openMem(t)
	leaveTombstones(t, db, coldKey, size)
	move := func(i int) {
		batch := db.NewBatch()
		batch.Delete(coldKey(i * 37 % size))
		batch.Set(coldKey((i+1)*37%size), nil)
		commit(t, batch)
	}
	move(0)
	var scans sync.WaitGroup
	defer scans.Wait()
	for range 3 {
		scans.Go(func() {
			for range 1000 {
				view, err := db.View()
				if err != nil {
					t.Error(err)
					return
				}
				found := keysIn(view, coldKey(0), coldKey(size))
				if err := view.Close(); err != nil || len(found) != 1 {
					t.Errorf("a scan found %x: %v", found, err)
					return
				}
			}
		})
	}
	for i := 1; i < 2000; i++ {
		move(i)
	}
}

func TestGapOfAViewOlderThanTheKeyLogIsDropped(t *testing.T) {
	for name, padding := range map[string]int{"many keys": 1000, "a long key": keyLogBytes} {
		db := openMem(t)
		leaveTombstones(t, db, coldKey, 100)
		old := openView(t, db)
		batch := db.NewBatch()
		batch.Set(append(coldKey(50), strings.Repeat("x", padding)...), nil)
		for i := range 3 * keyLogBytes / padding {
			batch.Set(append(coldKey(1000+i), strings.Repeat("x", padding)...), nil)
		}
		commit(t, batch)
		before := keysIn(old, coldKey(0), coldKey(100))
		if after := keysIn(openView(t, db), coldKey(0), coldKey(100)); len(before) != 0 || len(after) != 1 {
			t.Errorf("%s: %d records before the write and %d after it", name, len(before), len(after))
		}
	}
}

func TestCopyIntoAGap(t *testing.T) {
	db := openMem(t)
	target := func(n int) []byte { return keys.U32(keys.Prefix(1, keys.History), uint32(n)) }
	leaveTombstones(t, db, target, 100)
	old := openView(t, db)
	keysIn(old, target(0), target(50))
	batch := db.NewBatch()
	batch.Set(coldKey(0), nil)
	batch.Set(coldKey(1), nil)
	batch.CopyRange(coldKey(0), coldKey(2), target(0), target(100), func(i int, _, value []byte) (_, _ []byte) {
		return target(25 + 50*i), value
	})
	commit(t, batch)
	keysIn(old, target(50), target(100))
	if found := keysIn(openView(t, db), target(0), target(100)); len(found) != 2 {
		t.Errorf("found %x, want both copies", found)
	}
}

func TestOnlyTheLargestGapsAreKept(t *testing.T) {
	var list gapList
	for i := range 2 * maxGaps {
		list.add(gap{from: string(coldKey(2 * i)), to: string(coldKey(2*i + 1)), steps: gapSteps + i%2})
	}
	if len(list) != maxGaps || slices.ContainsFunc(list, func(g gap) bool { return g.steps == gapSteps }) {
		t.Errorf("%d gaps are kept: %v", len(list), list)
	}
}
