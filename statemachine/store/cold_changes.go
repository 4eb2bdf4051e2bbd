package store

import (
	"fmt"
	"slices"

	"github.com/tidwall/btree"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// coldTables are the cold tables in key order. A batch keeps the changes of each apart.
var coldTables = [...]keys.Table{
	keys.Latest, keys.History, keys.Revisions, keys.RevisionTimes, keys.Ticket, keys.ColdTimer,
	keys.Queue, keys.Job, keys.JobBody, keys.JobState, keys.JobDedup,
	keys.JobEnd, keys.JobEndOrder, keys.JobLastDedup, keys.JobCompletion, keys.JobDone, keys.JobLostResult,
	keys.DedupeClient, keys.DedupeLarge, keys.DedupeResults, keys.Counter,
}

// coldIndex returns the index of a cold table in coldTables.
func coldIndex(table keys.Table) int {
	i := slices.Index(coldTables[:], table)
	if i < 0 {
		panic(fmt.Sprintf("store: table %x is not cold", table))
	}
	return i
}

// coldChanges has a batch's changes of one cold table, in the order in which they were made.
// Most are never read before they are on disk, so the search structures are only built
// when needed: index covers the changes up to indexed, and order those up to ordered,
// which is never more.
type coldChanges struct {
	writes  []write
	index   map[string]int32
	indexed int
	order   btree.Map[string, int32]
	ordered int
}

// write is one change; a nil value deletes.
type write struct {
	key   string
	value []byte
	// previous is the index of the previous change of the same key, -1 if there is
	// none. superseded is set if there is a later one. Both are set once the writes are
	// in the index.
	previous   int32
	superseded bool
}

func (l *coldChanges) add(key string, value []byte) {
	l.writes = append(l.writes, write{key: key, value: value})
}

// removeLast removes the last change.
func (l *coldChanges) removeLast() {
	last := len(l.writes) - 1
	w := l.writes[last]
	if l.ordered > last {
		l.ordered = last
		if w.previous >= 0 {
			l.order.Set(w.key, w.previous)
		} else {
			l.order.Delete(w.key)
		}
	}
	if l.indexed > last {
		l.indexed = last
		if w.previous >= 0 {
			l.index[w.key] = w.previous
			l.writes[w.previous].superseded = false
		} else {
			delete(l.index, w.key)
		}
	}
	l.writes[last] = write{}
	l.writes = l.writes[:last]
}

// get returns the changed value of a key, if it was changed.
func (l *coldChanges) get(key string) (value []byte, changed bool) {
	// Consecutive commands mostly change the same queue and the same client, which then needs no index.
	if n := len(l.writes); n > 0 && l.writes[n-1].key == key {
		return l.writes[n-1].value, true
	}
	l.makeIndex()
	if i, ok := l.index[key]; ok {
		return l.writes[i].value, true
	}
	return nil, false
}

// changedSince reports whether a key was changed after the first length changes.
func (l *coldChanges) changedSince(key string, length int) bool {
	l.makeIndex()
	i, ok := l.index[key]
	return ok && int(i) >= length
}

// coldRecord is a change of a cold table.
type coldRecord struct {
	key   string
	value []byte
	found bool
}

// first returns the first changed key in [from, to).
func (l *coldChanges) first(from string, to []byte) (first coldRecord) {
	l.makeOrder()
	l.order.Ascend(from, func(key string, i int32) bool {
		if to == nil || key < view(to) {
			first = coldRecord{key: key, value: l.writes[i].value, found: true}
		}
		return false
	})
	return first
}

// keysIn returns the changed keys in a range.
func (l *coldChanges) keysIn(r keyRange) (found []string) {
	l.makeOrder()
	l.order.Ascend(r.from, func(key string, _ int32) bool {
		if key >= r.to {
			return false
		}
		found = append(found, key)
		return true
	})
	return found
}

// makeIndex adds the latest changes to the index.
func (l *coldChanges) makeIndex() {
	if l.index == nil && len(l.writes) > 0 {
		l.index = make(map[string]int32)
	}
	for ; l.indexed < len(l.writes); l.indexed++ {
		w := &l.writes[l.indexed]
		w.previous = -1
		if i, ok := l.index[w.key]; ok {
			w.previous = i
			l.writes[i].superseded = true
		}
		l.index[w.key] = int32(l.indexed)
	}
}

// makeOrder adds the latest changes to the order.
func (l *coldChanges) makeOrder() {
	l.makeIndex()
	for ; l.ordered < len(l.writes); l.ordered++ {
		l.order.Set(l.writes[l.ordered].key, int32(l.ordered))
	}
}

// each calls visit for the changes to write, in the order in which they were made. It skips changes
// known to be superseded.
func (l *coldChanges) each(visit func(w *write)) {
	if l.indexed > 0 { // a record that the batch has read is often changed again
		l.makeIndex()
	}
	for i := range l.writes {
		if l.writes[i].superseded || i+1 < len(l.writes) && l.writes[i+1].key == l.writes[i].key {
			continue
		}
		visit(&l.writes[i])
	}
}

// reset removes the changes and keeps their memory.
func (l *coldChanges) reset() {
	clear(l.writes)
	clear(l.index)
	l.order.Clear()
	if cap(l.writes) > keptChanges {
		l.writes, l.index = nil, nil
	}
	l.writes, l.indexed, l.ordered = l.writes[:0], 0, 0
}
