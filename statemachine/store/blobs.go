package store

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// separateBytes is the size from which Pebble keeps a value in a blob file, apart from its key. A scan
// that does not ask for such a value does not read it.
const separateBytes = 1 << 10

// separation returns Pebble's policy for blob files. Once opened is set, every compaction writes new
// ones, so that each belongs to one table: values stay in key order, and a deleted one is freed with its
// key. Pebble rejects that depth only when it opens a DB.
func separation(opened *atomic.Bool) func() pebble.ValueSeparationPolicy {
	return func() pebble.ValueSeparationPolicy {
		policy := pebble.ValueSeparationPolicy{
			Enabled: true, MinimumSize: separateBytes, MaxBlobReferenceDepth: 1,
			RewriteMinimumAge: time.Minute, TargetGarbageRatio: 0.2,
		}
		if opened.Load() {
			policy.MaxBlobReferenceDepth = 0
		}
		return policy
	}
}

var errBlobDamaged = errors.New("a blob file is missing")

// catchBlobDamage turns the panic with which Pebble v2.1 reports errBlobDamaged into that error. It must
// be deferred.
func catchBlobDamage(err *error) {
	switch r := recover(); r {
	case nil:
	case "unknown metadata type: <nil>":
		*err = errBlobDamaged
	default:
		panic(r)
	}
}

// valueAt reads the value at an iterator, which may be in a blob file.
func valueAt(iter *pebble.Iterator) (_ []byte, err error) {
	defer catchBlobDamage(&err)
	return iter.ValueAndErr()
}

// separateInline rewrites the tables that hold large values themselves, as earlier versions wrote them.
func (d *DB) separateInline(ctx context.Context) error {
	levels, err := d.pebble.SSTables(pebble.WithProperties())
	if err != nil {
		return err
	}
	for _, table := range slices.Concat(levels...) {
		if p := table.Properties; p.NumValuesInBlobFiles > 0 || p.RawValueSize < separateBytes {
			continue
		}
		from, to := table.Smallest.UserKey, slices.Concat(table.Largest.UserKey, []byte{0})
		found, err := d.hasInline(from, to)
		if found {
			err = d.rewrite(ctx, from, to)
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

// hasInline reports whether a large value in [from, to) is not in a blob file.
func (d *DB) hasInline(from, to []byte) (found bool, err error) {
	iter, err := d.pebble.NewIter(&pebble.IterOptions{LowerBound: from, UpperBound: to})
	if err != nil {
		return false, err
	}
	for valid := iter.First(); valid && !found; valid = iter.Next() {
		value := iter.LazyValue()
		found = value.Fetcher == nil && value.Len() >= separateBytes
	}
	if err := iter.Close(); err != nil {
		return false, err
	}
	return found, nil
}

// rewrite compacts the table with the bounds [from, to). Pebble would skip it if nothing overlapped it.
// The store has no range keys, so deleting one changes no record.
func (d *DB) rewrite(ctx context.Context, from, to []byte) error {
	if err := d.pebble.RangeKeyDelete(from, slices.Concat(from, []byte{0}), pebble.NoSync); err != nil {
		return err
	}
	return d.pebble.Compact(ctx, from, to, false)
}
