package store

import (
	"errors"
	"io/fs"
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

// checkDamage ends the process if a read failed because a file is damaged or missing. Pebble reports
// that by itself for tables, but not for blob files.
func (d *DB) checkDamage(err error) {
	if pebble.IsCorruptionError(err) || errors.Is(err, errBlobDamaged) || errors.Is(err, fs.ErrNotExist) {
		d.log.Fatalf("damaged data: %v", err)
	}
}

var errBlobDamaged = errors.New("a blob file is missing, or its footer is damaged")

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

// inlineTables returns the first keys of the tables whose values are large on average but not separated,
// as earlier versions wrote them.
func (d *DB) inlineTables() (map[string]bool, error) {
	levels, err := d.pebble.SSTables(pebble.WithProperties())
	if err != nil {
		return nil, err
	}
	first := make(map[string]bool)
	for _, tables := range levels {
		for _, table := range tables {
			if p := table.Properties; p.NumValuesInBlobFiles == 0 && p.RawValueSize > p.NumEntries*separateBytes {
				first[string(table.Smallest.UserKey)] = true
			}
		}
	}
	return first, nil
}

// forceRewrite makes the next manual compaction rewrite the tables with a key, which it would skip if
// nothing overlapped them. The store has no range keys, so deleting them changes no record.
func (d *DB) forceRewrite(key []byte) error {
	return d.pebble.RangeKeyDelete(key, slices.Concat(key, []byte{0}), pebble.NoSync)
}
