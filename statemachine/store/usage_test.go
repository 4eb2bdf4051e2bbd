package store

import (
	"math/rand/v2"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// A namespace is charged for its own records, in memory and in files that it shares.
func TestUsedBytes(t *testing.T) {
	db := openMem(t)
	random := rand.NewChaCha8([32]byte{})
	// Namespace 2 has values in blob files, between two namespaces with many small ones.
	sizes := map[keys.Namespace]struct{ records, size int }{1: {4000, 200}, 2: {100, 64 << 10}, 3: {4000, 200}}
	batch := db.NewBatch()
	for ns, s := range sizes {
		for i := range s.records {
			value := make([]byte, s.size)
			_, _ = random.Read(value)
			batch.Set(keys.U32(keys.Prefix(ns, keys.Latest), uint32(i)), value)
		}
	}
	commit(t, batch)
	check := func(when string) {
		t.Helper()
		if err := db.settle(); err != nil {
			t.Fatal(err)
		}
		view, err := db.View()
		if err != nil {
			t.Fatal(err)
		}
		defer view.Close()
		for ns := keys.Namespace(1); ns <= 4; ns++ {
			want := int64(sizes[ns].records * sizes[ns].size)
			if got := view.UsedBytes(ns); got < want*9/10 || got > want*11/10+64<<10 {
				t.Errorf("%s: namespace %d uses %d bytes, want about %d", when, ns, got, want)
			}
		}
	}
	check("in memory")
	if err := db.Sync(); err != nil {
		t.Fatal(err)
	}
	check("flushed")
	if err := db.ReclaimNamespace(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	check("compacted")

	batch = db.NewBatch()
	batch.DeletePrefix(keys.Prefix(2, keys.Latest))
	commit(t, batch)
	delete(sizes, 2)
	if err := db.ReclaimNamespace(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	check("reclaimed")
}
