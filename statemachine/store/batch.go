package store

import (
	"bytes"
	"fmt"
	"unsafe"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// Batch collects the changes of one Raft update. Reads see its own changes. It belongs
// to one goroutine and ends with Commit or Discard.
//
// If a read fails, Get returns nil and Scan stops. From then on, Err and Commit return
// the error.
type Batch struct {
	db *DB
	// cold has the changes of cold records, by the index of their table in coldTables.
	cold [len(coldTables)]coldChanges
	// dirty has the changed hot records, each once, and changed has them by key. A
	// deleted one has no value.
	dirty   []*hotRecord
	changed map[string]*hotRecord
	// ranges are deleted before anything else when the batch is committed.
	// A record in cold or in changed is newer than all of them.
	ranges []keyRange
	// copies are newer than all ranges that overlap their targets. expansions has those that
	// were expanded, in that order. See copy.go.
	copies, expansions []*rangeCopy
	// undo has an entry for each change, oldest first. A mark is a length of it.
	undo []undo
	// changes increases with every change, so that scans detect them.
	changes uint64
	// coldBytes is the size of the changes of cold records, including those rolled back.
	coldBytes int
	// lastRead is the last committed record that Get read. A transaction compares a key and then writes it.
	lastRead struct{ key, value []byte }
	// jobs and bodies read those tables.
	jobs, bodies seeker
	err          error
}

// keptChanges is the number of changes up to which a batch keeps its memory for the
// next one.
const keptChanges = 1 << 16

// keyRange is the keys in [from, to).
type keyRange struct{ from, to string }

// NewBatch begins the next batch. The previous one must have ended.
func (d *DB) NewBatch() *Batch {
	if d.batch == nil {
		d.batch = &Batch{db: d}
	}
	if d.batch.Len() > 0 {
		panic("store: a new batch begins while another one has changes")
	}
	d.batch.reset()
	return d.batch
}

// Get returns the value of a record, nil if there is none. It stays valid and must not
// be changed.
func (b *Batch) Get(key []byte) []byte {
	table := keys.TableOf(key)
	if keys.Where(table) != keys.Cold {
		if record := b.findHot(view(key)); record != nil {
			return record.value
		}
		return nil
	}
	if len(b.copies) > 0 {
		b.expand(keyRange{from: view(key), to: view(key) + "\x00"})
	}
	if value, ok := b.changesOf(table).get(view(key)); ok {
		return value
	}
	if b.rangeDeleted(view(key)) {
		return nil
	}
	if !bytes.Equal(key, b.lastRead.key) {
		b.lastRead.value = b.committed(key)
		b.lastRead.key = append(b.lastRead.key[:0], key...)
	}
	return b.lastRead.value
}

// committed returns the value of a cold record after the last commit.
func (b *Batch) committed(key []byte) []byte {
	if value, ok := b.db.recent.get(view(key), newest); ok {
		return value
	}
	if value, ok := b.db.merged.get(view(key)); ok {
		return value
	}
	// Waiting for every new key, such as the next record of a client's responses, would end the overlap with the insertion.
	if in := b.db.underway.Load(); in != nil && b.db.recent.mayLack(view(key), in.number) {
		b.fail(in.wait())
	}
	value, err := b.stored(key)
	b.fail(err)
	return value
}

// Set writes a record. Both slices belong to the store from then on.
func (b *Batch) Set(key, value []byte) {
	if value == nil {
		value = noBytes
	}
	table := keys.TableOf(key)
	where := keys.Where(table)
	if where == keys.Cold {
		b.setCold(table, view(key), value)
		return
	}
	record := b.findHot(view(key))
	if record == nil {
		// Keys have spare capacity, and this one is kept, so copy it.
		record = &hotRecord{key: string(key)}
	}
	if record.value == nil || !bytes.Equal(record.value, value) {
		b.setHot(record, value, where == keys.Hot)
	}
}

// Delete removes a record, if it exists.
func (b *Batch) Delete(key []byte) {
	table := keys.TableOf(key)
	where := keys.Where(table)
	if where == keys.Cold {
		b.setCold(table, view(key), nil)
		return
	}
	if record := b.findHot(view(key)); record != nil && record.value != nil {
		b.setHot(record, nil, where == keys.Hot)
	}
}

// DeletePrefix removes all records whose key starts with prefix: a table, or a
// namespace with all of its tables.
func (b *Batch) DeletePrefix(prefix []byte) { b.DeleteRange(prefix, keys.After(prefix)) }

// DeleteRange removes all records in [from, to), in any table. For cold records, the
// cost does not depend on their number.
func (b *Batch) DeleteRange(from, to []byte) {
	r := keyRange{from: string(from), to: string(to)}
	if r.from >= r.to {
		panic(fmt.Sprintf("store: range %x to %x is empty", from, to))
	}
	b.expand(r)
	for _, record := range b.hotIn(r) {
		b.setHot(record, nil, false) // the range deletes it on disk
	}
	b.db.hotUse.dropIfEmpty(from)
	for i := range b.cold {
		for _, key := range b.cold[i].keysIn(r) {
			b.setCold(coldTables[i], key, nil)
		}
	}
	b.ranges = append(b.ranges, r)
	b.pushUndo(undo{kind: undoRange})
}

// Err returns the first failure of a read, if there was one.
func (b *Batch) Err() error { return b.err }

// Len returns the number of changes, without those rolled back.
func (b *Batch) Len() int { return len(b.undo) }

// fullBytes is the size from which a batch gains nothing by growing.
const fullBytes = 4 << 20

// Full reports whether the caller should commit as soon as it can, to bound the batch's memory. A
// batch with a copy is full, because further commands might read the copy into memory.
func (b *Batch) Full() bool { return b.coldBytes >= fullBytes || len(b.copies) > 0 }

// Overfull reports whether the caller, which cannot commit yet, should write large records with
// CopyRecords or CopyRange.
func (b *Batch) Overfull() bool { return b.coldBytes >= 4*fullBytes }

// changesOf returns the changes of a cold table.
func (b *Batch) changesOf(table keys.Table) *coldChanges { return &b.cold[coldIndex(table)] }

// setCold changes a cold record; a nil value deletes it.
func (b *Batch) setCold(table keys.Table, key string, value []byte) {
	i := coldIndex(table)
	b.cold[i].add(key, value)
	b.coldBytes += len(key) + len(value)
	b.pushUndo(undo{kind: undoCold, table: uint8(i)})
}

// fail handles the error of a read. If it can, it does not return, because the caller would take the
// record for absent.
func (b *Batch) fail(err error) {
	if err == nil {
		return
	}
	if b.err == nil {
		b.err = err
	}
	if b.db.log.checkDamage(err) {
		panic(ErrDamaged)
	}
	if b.db.log.fatal != nil {
		b.db.log.Fatalf("I/O error: %v", err)
	}
}

// rangeDeleted reports whether the batch has deleted a range that contains key.
func (b *Batch) rangeDeleted(key string) bool { return inAny(b.ranges, key) }

func inAny(ranges []keyRange, key string) bool {
	for _, r := range ranges {
		if r.from <= key && key < r.to {
			return true
		}
	}
	return false
}

// view returns a key as a string without copying it. It is valid while the slice does
// not change.
func view(key []byte) string { return unsafe.String(unsafe.SliceData(key), len(key)) }

// bytesOf returns a string as bytes without copying it. They must not be changed.
func bytesOf(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }
