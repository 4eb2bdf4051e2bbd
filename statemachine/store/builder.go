package store

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/conclavehq/conclave/internal/format/keys"
)

const (
	// buildBatchBytes is how much a Builder collects before it writes.
	buildBatchBytes = 4 << 20
	// buildTableBytes is the size at which it ends a table.
	buildTableBytes = 32 << 20
)

// Builder creates a new store from the records of a snapshot. The directory must not be
// used before Finish has returned.
//
// It writes full batches directly to tables of the lowest level, so that they need no memtable and no
// compaction. Batches with large values are committed instead, because only Pebble writes blob files.
type Builder struct {
	dir   string
	opts  *pebble.Options
	db    *pebble.DB
	log   *logger
	disk  io.Closer
	batch *pebble.Batch
	// large counts the large values in batch.
	large []namespaceRun

	table   *sstable.Writer // nil between tables
	inTable int             // bytes
}

// NewBuilder begins a store in dir, which must not have one.
func NewBuilder(dir string, opts Options) (*Builder, error) {
	po, log, disk := opts.pebbleOptions()
	po.ErrorIfExists = true
	db, err := pebble.Open(dir, po)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("store: build %s: %w", dir, err), disk.Close())
	}
	po.EnsureDefaults()
	return &Builder{dir: dir, opts: po, db: db, log: log, disk: disk, batch: db.NewBatch()}, nil
}

// Add writes one record, and copies both slices. Keys must ascend.
func (b *Builder) Add(key, value []byte) error {
	err := b.batch.Set(key, value, nil)
	if len(value) >= separateBytes && len(key) >= keys.HeaderLen {
		b.large = countRecord(b.large, view(key), value)
	}
	switch {
	case err != nil, b.batch.Len() < buildBatchBytes:
	case len(b.large) > 0:
		err = b.commit()
	default:
		err = b.extendTable()
	}
	if err != nil {
		return fmt.Errorf("store: build: %w", err)
	}
	return nil
}

// Finish makes the store durable, its directory entry included, and closes it.
func (b *Builder) Finish() error {
	err := b.commit()
	if err == nil {
		err = b.log.awaitFlush(b.db)
	}
	if err == nil {
		err = b.syncEntry()
	}
	if err := errors.Join(err, b.Abort()); err != nil {
		return fmt.Errorf("store: build: %w", err)
	}
	return nil
}

// syncEntry makes the directory entry of the store durable.
func (b *Builder) syncEntry() error {
	parent, err := b.opts.FS.OpenDir(b.opts.FS.PathDir(b.dir))
	if err != nil {
		return err
	}
	return errors.Join(parent.Sync(), parent.Close())
}

// Abort closes the files; the caller removes the directory.
func (b *Builder) Abort() (err error) {
	if b.table != nil {
		err = b.table.Close()
	}
	return errors.Join(err, b.batch.Close(), b.db.Close(), b.disk.Close())
}

// commit passes the batch to Pebble, after the table with the keys before it.
func (b *Builder) commit() error {
	if err := b.endTable(); err != nil {
		return err
	}
	b.log.splits.isolation.wrote(b.large)
	if err := b.batch.Commit(pebble.NoSync); err != nil {
		return err
	}
	b.batch.Reset()
	b.large = b.large[:0]
	return nil
}

func (b *Builder) tablePath() string { return b.opts.FS.PathJoin(b.dir, ingestFile) }

// extendTable moves the batch's records to the current table.
func (b *Builder) extendTable() (err error) {
	if b.table == nil {
		if b.table, err = createTable(b.opts.FS, b.tablePath(), b.opts.MakeWriterOptions(0, b.db.TableFormat())); err != nil {
			return err
		}
	}
	for records := b.batch.Reader(); len(records) > 0; {
		_, key, value, _, err := records.Next()
		if err == nil {
			err = b.table.Set(key, value)
		}
		if err != nil {
			return err
		}
	}
	b.inTable += b.batch.Len()
	if b.batch.Reset(); b.inTable < buildTableBytes {
		return nil
	}
	return b.endTable()
}

// endTable syncs the current table, if there is one, and adds it to the DB.
func (b *Builder) endTable() error {
	table := b.table
	if table == nil {
		return nil
	}
	b.table, b.inTable = nil, 0
	if err := table.Close(); err != nil {
		return err
	}
	return b.db.Ingest(context.Background(), []string{b.tablePath()})
}
