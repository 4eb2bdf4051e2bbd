package store

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// fillLarge writes records with random values of 3 kB, and flushes them.
func fillLarge(t *testing.T, db *DB, records int) {
	t.Helper()
	random, batch := rand.NewChaCha8([32]byte{1}), db.NewBatch()
	for i := range records {
		value := make([]byte, 3000)
		_, _ = random.Read(value)
		batch.Set(coldKey(i), value)
	}
	commit(t, batch)
	if err := db.Sync(); err != nil {
		t.Fatal(err)
	}
}

// blocksRead returns how many blocks a read of a new view asks for.
func blocksRead(t *testing.T, db *DB, read func(*View)) int64 {
	t.Helper()
	view, err := db.View()
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	before := db.Metrics()
	if read(view); view.Err() != nil {
		t.Fatal(view.Err())
	}
	after := db.Metrics()
	return after.CacheHits + after.CacheMisses - before.CacheHits - before.CacheMisses
}

func TestCountsAndHeadsReadNoValues(t *testing.T) {
	const records, valueBlocks = 2000, 2000 * 3000 / blockBytes
	disk := vfs.NewMem()
	db, err := Open("db", Options{FS: disk})
	if err != nil {
		t.Fatal(err)
	}
	fillLarge(t, db, records)
	count := func(v *View) {
		if n := v.Count(coldKey(0), coldKey(records)); n != records {
			t.Errorf("counted %d records", n)
		}
	}
	walkHeads := func(v *View) { v.WalkHeads(coldKey(0), coldKey(records), func(_, _ []byte) bool { return true }) }
	check := func(what string, read func(*View), readsValues bool) {
		t.Helper()
		if blocks := blocksRead(t, db, read); blocks > valueBlocks/10 != readsValues {
			t.Errorf("%s read %d blocks; the values have %d", what, blocks, valueBlocks)
		}
	}
	check("a count", count, false)
	check("a walk of heads", walkHeads, false)

	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	if db, err = Open("db", Options{FS: disk}); err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for what, size := range map[string]int64{"DiskBytes": db.DiskBytes(), "StateBytes": db.StateBytes(), "RecordBytes": db.RecordBytes() - db.PendingBytes()} {
		if size < records*3000 || size > records*3300 {
			t.Errorf("%s is %d for values of %d bytes", what, size, records*3000)
		}
	}
	check("a count after a restart", count, false)
	check("the first walk of heads after a restart", walkHeads, true)
	check("the second one", walkHeads, false)
}

func TestScansCauseNoCompaction(t *testing.T) {
	const records = 2000
	db, err := Open("db", Options{FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	compact := func() {
		if _, err := db.Reclaim(t.Context(), 0); err != nil {
			t.Fatal(err)
		}
	}
	fillLarge(t, db, records)
	compact()
	fillLarge(t, db, records)
	for range 300 {
		blocksRead(t, db, func(v *View) { v.Count(coldKey(0), coldKey(records)) })
	}
	compact() // waits for one in progress
	if n := db.pebble.Metrics().Compact.ReadCount; n > 0 {
		t.Errorf("counts caused %d compactions", n)
	}
}

// Earlier versions kept all values with their keys. Such a store opens, and Reclaim converts it, even if
// most values are small.
func TestInlineValuesAreSeparated(t *testing.T) {
	const records, valueBlocks = 10_000, 2000 * 3000 / blockBytes
	disk := vfs.NewMem()
	options, _, checks := Options{FS: disk}.pebbleOptions()
	options.Experimental.ValueSeparationPolicy = nil
	old, err := pebble.Open("db", options)
	if err != nil {
		t.Fatal(err)
	}
	random, values := rand.NewChaCha8([32]byte{2}), make([][]byte, records)
	for i := range values {
		if values[i] = make([]byte, 4); i%5 == 4 {
			values[i] = make([]byte, 3000)
		}
		_, _ = random.Read(values[i])
		if err := old.Set(coldKey(i), values[i], pebble.NoSync); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(old.Flush(), old.Compact(t.Context(), coldKey(0), coldKey(records), false), old.Close(), checks.Close()); err != nil {
		t.Fatal(err)
	}

	db, err := Open("db", Options{FS: disk})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	count := func(v *View) { v.Count(coldKey(0), coldKey(records)) }
	compare := func(v *View) {
		for i, want := range values {
			if !bytes.Equal(v.Get(coldKey(i)), want) {
				t.Fatalf("record %d differs", i)
			}
		}
	}
	if blocks := blocksRead(t, db, count); blocks < valueBlocks/2 {
		t.Fatalf("the old store has only %d blocks", blocks)
	}
	if _, err := db.Reclaim(t.Context(), 0); err != nil {
		t.Fatal(err)
	}
	if blocks := blocksRead(t, db, count); blocks > valueBlocks/10 {
		t.Errorf("a count reads %d blocks after the conversion", blocks)
	}
	blocksRead(t, db, compare)
}

// Views of any age get the heads of their own values, also from a cache that is too small.
func TestHeadsMatchValues(t *testing.T) {
	const records = 300
	for _, cacheBytes := range []int{64 << 10, 4 << 20} {
		db, err := Open("db", Options{FS: vfs.NewMem(), RecentBytes: cacheBytes})
		if err != nil {
			t.Fatal(err)
		}
		source := rand.NewChaCha8([32]byte{3})
		random := rand.New(source)
		var views []*View
		for range 150 {
			batch := db.NewBatch()
			for range random.IntN(60) {
				value := make([]byte, []int{10, separateBytes - 1, separateBytes, 2000}[random.IntN(4)])
				_, _ = source.Read(value)
				switch key := random.IntN(records); random.IntN(20) {
				case 0:
					batch.DeleteRange(coldKey(key), coldKey(key+3))
				case 1:
					batch.Delete(coldKey(key))
				default:
					batch.Set(coldKey(key), value)
				}
			}
			commit(t, batch)
			view, err := db.View()
			if err := errors.Join(err, db.Sync()); err != nil {
				t.Fatal(err)
			}
			if views = append(views, view); len(views) > 8 {
				_ = views[0].Close()
				views = views[1:]
			}
			view = views[random.IntN(len(views))]
			var heads [][]byte
			view.WalkHeads(coldKey(0), coldKey(records), func(_, head []byte) bool {
				heads = append(heads, bytes.Clone(head))
				return true
			})
			if n := view.Count(coldKey(0), coldKey(records)); n != int64(len(heads)) {
				t.Fatalf("counted %d of %d records", n, len(heads))
			}
			view.Walk(coldKey(0), coldKey(records), func(key, value []byte) bool {
				if len(heads[0]) < min(len(value), HeadBytes) || !bytes.HasPrefix(value, heads[0]) {
					t.Fatalf("record %x has the head of another value", key)
				}
				heads = heads[1:]
				return true
			})
		}
		for _, view := range views {
			_ = view.Close()
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
