package store

import (
	"cmp"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// Scan calls visit for the records of one table in [from, to), in key order,
// until it returns false. Keys and values stay valid and must not be changed.
// visit must not change records in the range.
func (b *Batch) Scan(from, to []byte, visit func(key, value []byte) bool) {
	if keys.Where(keys.TableOf(from)) == keys.Cold {
		b.walkCold(from, to, keeping(visit), visit)
		return
	}
	b.walkHot(from, to, visit)
}

// Walk is Scan without copies: keys and values are only valid until visit
// returns.
func (b *Batch) Walk(from, to []byte, visit func(key, value []byte) bool) {
	if keys.Where(keys.TableOf(from)) == keys.Cold {
		b.walkCold(from, to, visit, visit)
		return
	}
	b.walkHot(from, to, visit)
}

// keeping wraps visit so that it gets copies of its arguments.
func keeping(visit func(key, value []byte) bool) func(key, value []byte) bool {
	return func(key, value []byte) bool {
		both := append(append(make([]byte, 0, len(key)+len(value)), key...), value...)
		return visit(both[:len(key):len(key)], both[len(key):])
	}
}

// walkHot walks the map. If visit changed anything, it searches for its position again,
// because the map must not change during a walk.
func (b *Batch) walkHot(from, to []byte, visit func(key, value []byte) bool) {
	start, end := view(from), view(to)
	for again := true; again; {
		again = false
		seen := b.changes
		b.db.hot.Ascend(start, func(key string, record *hotRecord) bool {
			if to != nil && key >= end || !visit(bytesOf(key), record.value) {
				return false
			}
			if b.changes != seen {
				start, again = key+"\x00", true
			}
			return !again
		})
	}
}

// walkCold merges the pending changes with Pebble's records. It calls old for records
// of Pebble, which are only valid during the call, and fresh for pending ones.
func (b *Batch) walkCold(from, to []byte, old, fresh func(key, value []byte) bool) {
	if len(b.copies) > 0 {
		b.expand(keyRange{from: view(from), to: cmp.Or(view(to), view(keys.After(from[:keys.HeaderLen])))})
	}
	b.fail(b.db.settle())
	c, err := b.db.newCursor(b.db.pebble, b.db.commits.Load(), from, to)
	if err != nil {
		b.fail(err)
		return
	}
	defer func() { b.fail(c.close()) }()
	pending := b.changesOf(keys.TableOf(from))
	next := pending.first(view(from), to)
	for valid := c.first(); valid || next.found; {
		if next.found && (!valid || next.key <= view(c.iter.Key())) {
			if valid && next.key == view(c.iter.Key()) {
				valid = c.next()
			}
			if next.value != nil && !fresh(bytesOf(next.key), next.value) {
				return
			}
			next = pending.first(next.key+"\x00", to)
			continue
		}
		if !b.rangeDeleted(view(c.iter.Key())) {
			value, err := valueAt(c.iter)
			if err != nil {
				b.fail(err)
				return
			}
			seen := b.changes
			if !old(c.iter.Key(), value) {
				return
			}
			if b.changes != seen {
				next = pending.first(string(c.iter.Key())+"\x00", to)
			}
		}
		valid = c.next()
	}
}
