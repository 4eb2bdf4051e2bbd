package store

import (
	"math/rand/v2"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// The size of a span is estimated within a factor of two, before and after a flush.
func TestSpanBytes(t *testing.T) {
	db := openMem(t)
	random := rand.New(rand.NewPCG(1, 2))
	const records, size = 300, 64 << 10
	for i := range records {
		value := make([]byte, size)
		for at := range value {
			value[at] = byte(random.Uint32())
		}
		batch := db.NewBatch()
		batch.Set(coldKey(i), value)
		commit(t, batch)
	}
	view, err := db.View()
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	// want also holds of what is as large as several spans, in memory.
	want := func(from, to []byte, least, most int64) {
		t.Helper()
		if got := view.SpanBytes(from, to); got < least/2 || got > 2*most {
			t.Errorf("%x to %x: %d bytes, want %d to %d", from, to, got, least, most)
		}
	}
	all := keys.After(keys.Prefix(1, keys.Latest))
	want(coldKey(0), all, records*size, records*size)
	want(coldKey(100), coldKey(200), 100*size, records*size)
	history := keys.Prefix(1, keys.History)
	want(history, keys.After(history), 0, 0)
	for range 2 { // once more with nothing to write
		if err := db.Sync(); err != nil {
			t.Fatal(err)
		}
		want(coldKey(0), all, records*size, records*size)
		want(coldKey(0), coldKey(records), records*size, records*size)
		want(coldKey(100), coldKey(200), 100*size, 100*size)
		want(coldKey(records), all, 0, size)
		want(history, keys.After(history), 0, size)
	}
	want(coldKey(200), coldKey(200), 0, 0)
	want(coldKey(200), coldKey(100), 0, 0)

	batch := db.NewBatch()
	batch.Set(coldKey(records), make([]byte, size))
	commit(t, batch)
	view = openView(t, db)
	want(coldKey(100), coldKey(200), 100*size, 100*size)
	want(coldKey(records), all, size, 2*size)
}

// Large values count in full when they share a table with many small ones.
func TestSeparatedBytes(t *testing.T) {
	db := openMem(t)
	const small, large, size = 20_000, 2 * sampledRecords, 2 * separateBytes
	batch := db.NewBatch()
	for i := range small + large {
		value := []byte("small")
		if i < large {
			value = make([]byte, size)
		}
		batch.Set(coldKey(i), value)
	}
	commit(t, batch)
	if err := db.Sync(); err != nil {
		t.Fatal(err)
	}
	view, err := db.View()
	if err != nil {
		t.Fatal(err)
	}
	defer view.Close()
	for _, c := range []struct{ from, to, want int }{
		{10, 20, 10}, {large - 5, large + 100, 5}, {large, large + small, 0}, {0, large, sampledRecords}, {20, 10, 0},
	} {
		if got := view.SeparatedBytes(coldKey(c.from), coldKey(c.to)); got != int64(c.want*size) {
			t.Errorf("records %d to %d: %d bytes, want %d", c.from, c.to, got, c.want*size)
		}
	}
}
