package store

// hotRecord is a record of a hot or derived table. It is in DB.hot while it has a
// value. Changing the value needs no second search.
type hotRecord struct {
	key   string
	value []byte
	// created is set if the record did not exist before the last batch that made it dirty.
	created bool
}

// findHot finds a hot or derived record. It checks the changed records first, because
// commands of one batch often change the same few. A record that the batch has deleted
// has no value.
func (b *Batch) findHot(key string) *hotRecord {
	if record := b.changed[key]; record != nil {
		return record
	}
	record, _ := b.db.hot.Get(key)
	return record
}

// hotIn returns the hot and derived records in a range.
func (b *Batch) hotIn(r keyRange) (found []*hotRecord) {
	b.db.hot.Ascend(r.from, func(key string, record *hotRecord) bool {
		if key >= r.to {
			return false
		}
		found = append(found, record)
		return true
	})
	return found
}

// setHot changes a record in memory; a nil value deletes it. If persist is set, Commit
// writes the change to disk.
func (b *Batch) setHot(record *hotRecord, value []byte, persist bool) {
	u := undo{kind: undoMemory, record: record, old: record.value}
	if persist && b.changed[record.key] == nil {
		if b.changed == nil {
			b.changed = make(map[string]*hotRecord)
		}
		b.changed[record.key] = record
		b.dirty = append(b.dirty, record)
		u.kind, record.created = undoHot, record.value == nil
	}
	b.replaceHot(record, value)
	b.pushUndo(u)
}

// replaceHot changes a record's value, and adds it to the map or removes it if needed.
func (b *Batch) replaceHot(record *hotRecord, value []byte) {
	b.db.lockHot()
	b.db.hotUse.add(record.key, hotSize(record.key, value)-hotSize(record.key, record.value))
	switch {
	case value == nil:
		b.db.hot.Delete(record.key)
	case record.value == nil:
		b.db.hot.Set(record.key, record)
	}
	record.value = value
}

// Unload frees the memory of the hot and derived tables. Afterwards, only views may be used.
func (d *DB) Unload() {
	d.lockHot()
	d.hot.Clear()
	d.hotUse.clear()
}
