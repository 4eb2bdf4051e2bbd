package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/tidwall/btree"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// ErrClosed is returned by a DB that is closed or closing.
var ErrClosed = errors.New("store: closed")

// DB is the storage of one shard replica. NewBatch belongs to the apply
// goroutine; View, Sync, Metrics and DiskBytes may be called from any.
type DB struct {
	pebble *pebble.DB
	log    *logger // for Pebble's events
	// disk ends the checks for a slow disk.
	disk io.Closer
	// tables are the options of the files that ingest writes.
	tables sstable.WriterOptions
	// files and reading are for Verify.
	files   vfs.FS
	reading sstable.ReaderOptions

	witnessing sync.Mutex // held while witness is updated
	witness    witness

	// hot has all records of hot and derived tables. Only the apply goroutine changes it. That holds hotMu
	// from the first change of a batch until its end, and hotLocked is set meanwhile.
	hot       btree.Map[string, *hotRecord]
	hotMu     sync.RWMutex
	hotLocked bool
	batch     *Batch
	// recent has recently written and read records, and heads the first bytes of large ones; commits is the number of the last
	// commit.
	recent  *recent
	heads   *heads
	commits atomic.Uint64
	gaps    gaps
	// scanSteps counts the entries that scans have read in Pebble, including dead ones.
	scanSteps atomic.Int64
	// merged has the commits that wait for Pebble, and underway is the last insertion, if there was one.
	// One with at least aside records has its own goroutine.
	merged   merged
	underway atomic.Pointer[insertion]
	aside    int
	// hotRecords is the size of hot after the last commit, for metrics.
	hotRecords atomic.Int64
	// hotUse estimates the memory that hot takes.
	hotUse hotUse

	// syncing is held while commits are made durable. unsynced is false if all of them
	// are.
	syncing  sync.Mutex
	unsynced atomic.Bool
	// unflushed is how many bytes were written to each cold table since the last call
	// of flush, by its index in coldTables.
	unflushed [len(coldTables)]atomic.Int64
	// runs is the buffer for the runs of an insertion, which ends before the next one begins.
	runs []namespaceRun

	mu struct {
		sync.Mutex
		closed bool
		// moment is the state for the next view, if one was opened since the last
		// commit.
		moment *moment
	}
	// views counts the open views. Add is only called under mu and before closed is
	// set, so Close can wait for it.
	views sync.WaitGroup
}

// Open opens the store in dir, or creates it, and loads the hot tables. Derived tables
// are empty; the owner rebuilds them. After a crash, the state is that of the last
// flush; the owner replays the rest.
func Open(dir string, opts Options) (_ *DB, err error) {
	po, log, disk := opts.pebbleOptions()
	defer func() { log.checkSync(err) }()
	w := witness{fs: po.FS, dir: dir}
	if err := w.check(); err != nil {
		return nil, errors.Join(fmt.Errorf("store: open %s: %w", dir, err), disk.Close())
	}
	db, err := pebble.Open(dir, po)
	if err != nil {
		return nil, errors.Join(fmt.Errorf("store: open %s: %w", dir, err), disk.Close())
	}
	log.opened.Store(true)
	cached := cmp.Or(opts.RecentBytes, DefaultRecentBytes)
	d := &DB{
		pebble: db, log: log, disk: disk, witness: w,
		aside:  cmp.Or(opts.aside, asideRecords),
		merged: merged{limit: min(maxMergedBytes, int64(po.MemTableSize)/memTableParts), index: make(map[string]int)},
		recent: newRecent(cached - cached/headsPart), heads: newHeads(cached / headsPart),
	}
	po.EnsureDefaults()
	d.tables = po.MakeWriterOptions(0, db.TableFormat())
	d.files, d.reading = cmp.Or(opts.FS, vfs.Default), po.MakeReaderOptions()
	err = errors.Join(removeIngestFile(po.FS, dir), w.update(), log.splits.opened(db), d.checkBlobFiles())
	if err == nil {
		err = d.loadHot()
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("store: load %s: %w", dir, err), db.Close(), disk.Close())
	}
	return d, nil
}

// Close waits until all Views are closed, makes all commits durable and closes the
// files. An open batch is lost. Closing twice is an error.
func (d *DB) Close() error {
	d.mu.Lock()
	closed := d.mu.closed
	d.mu.closed = true
	d.mu.Unlock()
	if closed {
		return ErrClosed
	}
	d.views.Wait()
	if b := d.batch; b != nil { // one that has failed may not have ended
		b.jobs.close()
		b.bodies.close()
	}
	if err := errors.Join(d.endMoment(), d.flush(), d.pebble.Close(), d.disk.Close()); err != nil {
		return fmt.Errorf("store: close: %w", err)
	}
	return nil
}

// Abandon closes the DB without making it durable, for files that will not be opened
// again.
func (d *DB) Abandon() error {
	_ = d.settle() // Close returns the error
	d.unsynced.Store(false)
	return d.Close()
}

// loadHot loads the hot tables into memory, skipping the cold ones.
func (d *DB) loadHot() error {
	iter, err := d.pebble.NewIter(nil)
	if err != nil {
		return err
	}
	for valid := iter.First(); valid; {
		key := iter.Key()
		if len(key) < keys.HeaderLen {
			return errors.Join(fmt.Errorf("key %x has no table", key), iter.Close())
		}
		if keys.Where(keys.TableOf(key)) != keys.Hot {
			valid = iter.SeekGE(keys.After(bytes.Clone(key[:keys.HeaderLen])))
			continue
		}
		value, err := valueAt(iter)
		if err != nil {
			return errors.Join(err, iter.Close())
		}
		name := string(key)
		value = clone(value)
		d.hot.Load(name, &hotRecord{key: name, value: value})
		d.hotUse.add(name, hotSize(name, value))
		valid = iter.Next()
	}
	d.hotRecords.Store(int64(d.hot.Len()))
	return errors.Join(iter.Error(), iter.Close())
}

// remember passes a record that the next commit writes to the caches.
func (d *DB) remember(key string, value []byte, commit uint64) {
	d.recent.put(key, value, commit)
	d.heads.put(key, value, commit)
}

// noBytes is the value of all empty records, so that it is not nil.
var noBytes = []byte{}

// clone returns a copy of a value, which is never nil.
func clone(value []byte) []byte {
	if len(value) == 0 {
		return noBytes
	}
	return append(make([]byte, 0, len(value)), value...)
}

// get reads a record from Pebble or a snapshot of it; nil if there is none.
func get(r pebble.Reader, key []byte) (_ []byte, err error) {
	defer catchBlobDamage(&err)
	value, closer, err := r.Get(key)
	if errors.Is(err, pebble.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("store: read %x: %w", key, err)
	}
	out := clone(value)
	if err := closer.Close(); err != nil { // Get drops the error of a value in a blob file
		return nil, fmt.Errorf("store: read %x: %w", key, err)
	}
	return out, nil
}
