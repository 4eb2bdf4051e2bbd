package store

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// ingestFile is next to Pebble's files while a table is written for Pebble to ingest.
const ingestFile = "INGEST"

// ingest commits a batch with copies. A Pebble batch would have to be in memory as a whole, so ingest
// writes all changes to one SSTable, which Pebble adopts atomically (promise S1). The earlier commits
// are flushed first, so that what survives a crash is still a prefix of the commits.
func (b *Batch) ingest(copies []*rangeCopy, commit uint64) error {
	d := b.db
	d.gaps.forget(commit)
	if _, err := d.pebble.AsyncFlush(); err != nil { // runs while the table is written
		return err
	}
	path := d.witness.fs.PathJoin(d.witness.dir, ingestFile)
	table, err := createTable(d.witness.fs, path, d.tables)
	if err != nil {
		return err
	}
	if err := errors.Join(b.writeTable(table, copies, commit), table.Close()); err != nil {
		return err
	}
	if err := d.flush(); err != nil {
		return err
	}
	if err := d.pebble.Ingest(context.Background(), []string{path}); err != nil {
		return err
	}
	d.log.manifestMoved.Store(true)
	return errors.Join(d.publish(commit), d.updateWitness())
}

// createTable creates an SSTable, which Close syncs.
func createTable(disk vfs.FS, path string, opts sstable.WriterOptions) (*sstable.Writer, error) {
	file, err := disk.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		return nil, err
	}
	// As for Pebble's own tables: the kernel writes along, so that the final fsync is short.
	file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: 1 << 20})
	return sstable.NewWriter(objstorageprovider.NewFileWritable(file), opts), nil
}

// removeIngestFile removes the table of a commit that a crash interrupted.
func removeIngestFile(disk vfs.FS, dir string) error {
	if err := disk.Remove(disk.PathJoin(dir, ingestFile)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// writeTable writes all changes in key order. The records of a table have one sequence number, so
// its range deletions do not apply to them.
func (b *Batch) writeTable(table *sstable.Writer, copies []*rangeCopy, commit uint64) error {
	for _, r := range disjoint(b.ranges) {
		if err := table.DeleteRange([]byte(r.from), []byte(r.to)); err != nil {
			return err
		}
	}
	records := b.sortedRecords()
	for _, record := range records {
		b.db.remember(record.key, record.value, commit)
	}
	writeNext := func() error {
		record := records[0]
		if records = records[1:]; record.value == nil {
			return table.Delete(bytesOf(record.key))
		}
		return table.Set(bytesOf(record.key), record.value)
	}
	for _, c := range copies {
		err := c.each(b.db.pebble, func(key, value []byte) error {
			for len(records) > 0 && records[0].key < view(key) {
				if err := writeNext(); err != nil {
					return err
				}
			}
			if len(records) > 0 && records[0].key == view(key) {
				records = records[1:] // it is older than the copy
			}
			return table.Set(key, value)
		})
		if err != nil {
			return err
		}
	}
	for len(records) > 0 {
		if err := writeNext(); err != nil {
			return err
		}
	}
	return nil
}

// sortedRecords returns the last change of each record, in key order.
func (b *Batch) sortedRecords() []coldRecord {
	var records []coldRecord
	for _, record := range b.dirty {
		records = append(records, coldRecord{key: record.key, value: record.value})
	}
	for i := range b.cold {
		b.cold[i].makeIndex() // marks the superseded changes
		for _, w := range b.cold[i].writes {
			if !w.superseded {
				records = append(records, coldRecord{key: w.key, value: w.value})
			}
		}
	}
	slices.SortFunc(records, func(a, b coldRecord) int { return strings.Compare(a.key, b.key) })
	return records
}

// disjoint returns the union of ranges, in key order.
func disjoint(ranges []keyRange) (union []keyRange) {
	for _, r := range slices.SortedFunc(slices.Values(ranges), compareRanges) {
		if last := len(union) - 1; last >= 0 && r.from <= union[last].to {
			union[last].to = max(union[last].to, r.to)
		} else {
			union = append(union, r)
		}
	}
	return union
}

func compareRanges(a, b keyRange) int { return strings.Compare(a.from, b.from) }
