package store

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"

	"github.com/conclavehq/conclave/internal/format/keys"
)

const (
	// maxMergedBytes limits the commits that wait for Pebble, and so the delay of a view. They also take
	// at most one part in memTableParts of a memtable's size.
	maxMergedBytes, memTableParts = 1 << 20, 8
	// recordOverhead is about what a waiting record needs beside its key and value.
	recordOverhead = 64
	// asideRecords is the number of records from which a goroutine of its own inserts them into
	// Pebble, while apply continues. For fewer, waking a goroutine costs more than it saves.
	asideRecords = 256
)

// merged has the commits that Pebble does not have yet. The state has no write-ahead log, so only a view,
// a scan or a flush needs them there, and each of those calls settle. Until then, a record keeps only its
// last value, and a hot one that is created and deleted, such as an uncontended lock, never reaches Pebble.
//
// Commits that are merged share one number: for views, caches and crashes, they are one commit.
type merged struct {
	// bytes is the size of all changes since the last insertion. It reaches limit before they are inserted.
	bytes atomic.Int64
	limit int64

	mu      sync.Mutex // protects the fields below; locked before all other mutexes of the DB
	records []mergedRecord
	index   map[string]int
}

type mergedRecord struct {
	key   string
	value []byte // nil deletes
	// created is set if the record did not exist before the first of the commits.
	created bool
}

// addLocked adds a change.
func (m *merged) addLocked(r mergedRecord) {
	m.bytes.Add(int64(len(r.key) + len(r.value) + recordOverhead))
	if i, found := m.index[r.key]; found {
		m.records[i].value = r.value
		return
	}
	m.index[r.key] = len(m.records)
	m.records = append(m.records, r)
}

// takeLocked removes all records, and returns them.
func (m *merged) takeLocked() []mergedRecord {
	records := m.records
	if len(records) > keptChanges {
		m.records, m.index = nil, make(map[string]int)
		return records
	}
	for _, r := range records { // clear would cost as much as for the largest commit so far
		delete(m.index, r.key)
	}
	m.records = make([]mergedRecord, 0, len(records))
	return records
}

// get returns the value of a record, if a waiting commit has changed it.
func (m *merged) get(key string) (value []byte, changed bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i, found := m.index[key]; found {
		return m.records[i].value, true
	}
	return nil, false
}

// insertion is a merged commit on its way into Pebble.
type insertion struct {
	number uint64
	// done is closed when err is set and the commit is in Pebble.
	done chan struct{}
	err  error
}

// wait returns the error of an insertion when it has ended. The insertion may be nil.
func (in *insertion) wait() error {
	if in == nil {
		return nil
	}
	<-in.done
	return in.err
}

// nextCommit returns the number of the commits that wait, or of the next one.
func (d *DB) nextCommit() uint64 {
	if in := d.underway.Load(); in != nil {
		return max(in.number, d.commits.Load()) + 1
	}
	return d.commits.Load() + 1
}

// settle returns when Pebble has all commits. It waits for the disk only while all memtables are full. After an error, it always returns that one.
func (d *DB) settle() error {
	if d.merged.bytes.Load() > 0 {
		d.merged.mu.Lock()
		err := d.beginInsertLocked(nil)
		d.merged.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return d.underway.Load().wait()
}

// beginInsertLocked starts to insert range deletions and then the waiting commits. It returns an error
// if the previous insertion has failed, or a small one that it has completed.
func (d *DB) beginInsertLocked(ranges []keyRange) error {
	if err := d.underway.Load().wait(); err != nil || len(ranges)+len(d.merged.records) == 0 {
		return err
	}
	in, records := &insertion{number: d.nextCommit(), done: make(chan struct{})}, d.merged.takeLocked()
	d.underway.Store(in)
	d.merged.bytes.Store(0) // last, for settle
	insert := func() {
		defer close(in.done)
		in.err = d.insert(in.number, ranges, records)
	}
	if len(records) >= d.aside {
		go insert()
		return nil
	}
	insert()
	return in.err
}

// insert gives a commit to Pebble, and makes later views see it. It counts the bytes by cold table and
// by namespace.
func (d *DB) insert(number uint64, ranges []keyRange, records []mergedRecord) error {
	records = slices.DeleteFunc(records, func(r mergedRecord) bool { return r.created && r.value == nil })
	// Pebble finds a key's position faster if it is next to the previous one.
	slices.SortFunc(records, func(x, y mergedRecord) int { return strings.Compare(x.key, y.key) })
	out := d.pebble.NewBatch()
	if err := writeChanges(out, ranges, records); err != nil {
		return errors.Join(err, out.Close())
	}
	var written [len(coldTables)]int64
	d.runs = d.runs[:0]
	for _, r := range records {
		d.runs = countRecord(d.runs, r.key, r.value)
		if table := keys.TableOf(bytesOf(r.key)); keys.Where(table) == keys.Cold {
			written[coldIndex(table)] += int64(len(r.key) + len(r.value))
		}
	}
	d.log.memory.add(out.Len())
	d.log.namespaces.add(d.runs)
	d.log.splits.isolation.wrote(d.runs)
	if err := errors.Join(out.Commit(pebble.NoSync), out.Close()); err != nil {
		return err
	}
	for i, bytes := range written {
		d.unflushed[i].Add(bytes)
	}
	return d.publish(number)
}

// writeChanges adds range deletions and then records to a Pebble batch.
func writeChanges(out *pebble.Batch, ranges []keyRange, records []mergedRecord) (err error) {
	for _, r := range ranges {
		err = errors.Join(err, out.DeleteRange([]byte(r.from), []byte(r.to), nil))
	}
	for _, r := range records {
		if r.value == nil {
			err = errors.Join(err, out.Delete(bytesOf(r.key), nil))
		} else {
			err = errors.Join(err, out.Set(bytesOf(r.key), r.value, nil))
		}
	}
	return err
}

// publish makes later views see a commit that Pebble has.
func (d *DB) publish(commit uint64) error {
	d.commits.Store(commit)
	if err := d.endMoment(); err != nil {
		return err
	}
	d.unsynced.Store(true)
	return nil
}
