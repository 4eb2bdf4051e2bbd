package store

import (
	"bytes"
	"context"
	"fmt"
	"slices"
)

// PendingBytes returns at most how many bytes are in memory to be written.
func (d *DB) PendingBytes() int64 {
	if d.acquire() != nil {
		return 0
	}
	defer d.views.Done()
	return int64(d.pebble.Metrics().MemTable.Size)
}

// Reclaim frees the disk space of deleted records, and returns how much that is. The files go one
// after the other, some later. Compactions also free it, but only as more is written. Reclaim
// compacts table by table, so that no step needs space for more than a few. It does nothing if
// DeletedBytes is below least; of large values among small ones, that finds only a part. If least
// is 0, it also separates the large values that earlier versions stored with their keys.
func (d *DB) Reclaim(ctx context.Context, least int64) (freed int64, err error) {
	if err := d.acquire(); err != nil {
		return 0, err
	}
	defer d.views.Done()
	before := d.tableBytes()
	if err := d.flush(); err != nil { // the latest deletes are in memory
		return 0, fmt.Errorf("store: reclaim: %w", err)
	}
	if d.DeletedBytes() < least {
		return 0, nil
	}
	before = max(before, d.tableBytes()) // a compaction may follow the flush at once
	bounds, err := d.bounds()
	if err != nil {
		return 0, fmt.Errorf("store: reclaim: %w", err)
	}
	if err := d.compactBetween(ctx, bounds); err != nil {
		return 0, err
	}
	if least == 0 {
		if err := d.separateInline(ctx); err != nil {
			return 0, fmt.Errorf("store: reclaim: %w", err)
		}
	}
	return max(0, before-d.tableBytes()), nil
}

// compactBetween compacts the spans between sorted bounds, one at a time.
func (d *DB) compactBetween(ctx context.Context, bounds [][]byte) error {
	for i := 1; i < len(bounds); i++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := d.pebble.Compact(ctx, bounds[i-1], bounds[i], false); err != nil {
			return fmt.Errorf("store: reclaim: %w", err)
		}
	}
	return nil
}

// tableBytes returns the size of the tables and blob files in use, without those that are being deleted.
func (d *DB) tableBytes() int64 {
	m := d.pebble.Metrics()
	return int64(m.Table.Local.LiveSize + m.BlobFiles.LiveSize)
}

// DeletedBytes estimates how much of the files are deleted records. New files count after a
// moment. Of a deleted range, it misses the large values in tables that the range covers only in part.
func (d *DB) DeletedBytes() int64 {
	if d.acquire() != nil {
		return 0
	}
	defer d.views.Done()
	deleted := d.pebble.Metrics().Table.Garbage
	return int64(deleted.PointDeletionsBytesEstimate + deleted.RangeDeletionsBytesEstimate)
}

// bounds returns the first keys of all tables and the bounds of all keys, in order. It
// includes all levels: recent deletes may have no tables in the lowest one, and would
// be compacted in a single step.
func (d *DB) bounds() ([][]byte, error) {
	levels, err := d.pebble.SSTables()
	if err != nil {
		return nil, err
	}
	var bounds [][]byte
	var first, last []byte
	for _, tables := range levels {
		for _, table := range tables {
			if from := table.Smallest.UserKey; first == nil || bytes.Compare(from, first) < 0 {
				first = from
			}
			if to := table.Largest.UserKey; bytes.Compare(to, last) > 0 {
				last = to
			}
			bounds = append(bounds, table.Smallest.UserKey)
		}
	}
	if first == nil {
		return nil, nil
	}
	bounds = append(bounds, first, append(bytes.Clone(last), 0))
	slices.SortFunc(bounds, bytes.Compare)
	return slices.CompactFunc(bounds, bytes.Equal), nil
}
