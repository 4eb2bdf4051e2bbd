package store

import (
	"testing"

	"github.com/conclavehq/conclave/internal/keys"
)

func TestIndexShrinksAndKeepsItsRecords(t *testing.T) {
	const all, kept = 4 * shrinkFrom, 10
	key := func(n int) string { return string(keys.I64(keys.Prefix(1, keys.Lease), int64(n))) }
	var x index
	for n := range all {
		x.add(&hotRecord{key: key(n)})
	}
	for n := kept; n < all; n++ {
		x.remove(key(n))
	}
	if len(x.records) != kept || x.peak >= shrinkFrom {
		t.Errorf("%d records in a map for %d", len(x.records), x.peak)
	}
	for n := range kept {
		if x.records[key(n)] == nil {
			t.Errorf("record %d is missing", n)
		}
	}
}
