package store

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A flush of the first and the last key must not produce a table that overlaps all large values.
func TestTablesDoNotSpanBlobFiles(t *testing.T) {
	const tables, records = 4, 10
	disk := vfs.NewMem()
	db, err := Open("db", Options{FS: disk})
	if err != nil {
		t.Fatal(err)
	}
	flush := func(size int, numbers ...int) {
		t.Helper()
		batch := db.NewBatch()
		for _, i := range numbers {
			batch.Set(coldKey(i), make([]byte, size))
		}
		commit(t, batch)
		if err := db.Sync(); err != nil {
			t.Fatal(err)
		}
	}
	for i := range tables {
		first, last := i*records, (i+1)*records-1
		flush(separateBytes, first, last)
		if err := db.pebble.Compact(t.Context(), coldKey(first), coldKey(last), false); err != nil {
			t.Fatal(err)
		}
	}
	for _, when := range []string{"after compactions", "after a restart"} {
		flush(1, 1, tables*records-2)
		levels, err := db.pebble.SSTables()
		if err != nil || len(levels[0]) == 0 {
			t.Fatalf("%s, level 0 has no tables: %v", when, err)
		}
		for _, table := range levels[0] {
			if from, to := string(table.Smallest.UserKey), string(table.Largest.UserKey); from <= string(coldKey(1)) && to >= string(coldKey(tables*records-2)) {
				t.Errorf("%s, table %s spans all keys", when, table.FileNum)
			}
		}
		if err := db.Close(); err != nil {
			t.Fatal(err)
		}
		if db, err = Open("db", Options{FS: disk}); err != nil {
			t.Fatal(err)
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}
