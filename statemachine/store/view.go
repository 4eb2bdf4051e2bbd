package store

import (
	"fmt"

	"github.com/cockroachdb/pebble/v2"
)

// View is the state after one commit, with hot and cold records but not derived ones.
// One goroutine at a time may use a View, while others apply and commit. It must be
// closed before the DB can close.
//
// If a read fails, Get returns nil and Scan stops. Err returns the error.
type View struct {
	db      *DB
	*moment // nil when closed, and in a hot view
	err     error
	// hot is set while a hot view is open, and hotReads counts its records. See hot_view.go.
	hot      bool
	hotReads int
}

// View opens a view of the last commit.
func (d *DB) View() (*View, error) {
	m, err := d.acquireMoment()
	if err != nil {
		return nil, err
	}
	return &View{db: d, moment: m}, nil
}

// Get returns the value of a record, nil if there is none. It stays valid and must not
// be changed.
func (v *View) Get(key []byte) []byte {
	if v.hot {
		return v.getHot(key)
	}
	kept := keptInRecent(view(key))
	if kept {
		if value, known := v.db.recent.get(view(key), v.at); known {
			return value
		}
	}
	value, err := get(v.snapshot, key)
	v.fail(err)
	if kept && err == nil {
		v.db.recent.offer(view(key), value, v.at)
	}
	return value
}

// Scan calls visit for the records in [from, to), in key order, until it returns false.
// Keys and values stay valid. A nil to means no upper bound.
func (v *View) Scan(from, to []byte, visit func(key, value []byte) bool) {
	if v.hot {
		v.scanHot(from, to, visit)
		return
	}
	v.Walk(from, to, keeping(visit))
}

// Walk is Scan without copies: keys and values are only valid until visit
// returns.
func (v *View) Walk(from, to []byte, visit func(key, value []byte) bool) {
	v.walk(from, to, func(iter *pebble.Iterator) bool {
		value, ok := v.value(iter)
		return ok && visit(iter.Key(), value)
	})
}

// WalkHeads is Walk, but it may cut values to HeadBytes, which saves reading them.
func (v *View) WalkHeads(from, to []byte, visit func(key, head []byte) bool) {
	var head [HeadBytes]byte
	v.walk(from, to, func(iter *pebble.Iterator) bool {
		lazy, key := iter.LazyValue(), iter.Key()
		cached := lazy.Fetcher != nil && keptInHeads(view(key), lazy.Len())
		if cached && v.db.heads.get(&head, view(key), v.at) {
			return visit(key, head[:])
		}
		value, ok := v.value(iter)
		if ok && cached {
			v.db.heads.offer(view(key), value, v.at)
		}
		return ok && visit(key, value)
	})
}

// WalkLazily is Walk, but reads a value only if visit calls value. That returns nil if the read fails.
func (v *View) WalkLazily(from, to []byte, visit func(key []byte, value func() []byte) bool) {
	var current *pebble.Iterator
	value := func() []byte {
		read, _ := v.value(current) // Err returns the error
		return read
	}
	v.walk(from, to, func(iter *pebble.Iterator) bool {
		current = iter
		return visit(iter.Key(), value)
	})
}

// Count returns the number of records in [from, to), without reading large values.
func (v *View) Count(from, to []byte) (n int64) {
	v.walk(from, to, func(*pebble.Iterator) bool {
		n++
		return true
	})
	return n
}

// walk calls visit at each record in [from, to), until it returns false.
func (v *View) walk(from, to []byte, visit func(*pebble.Iterator) bool) {
	if v.hot {
		v.err = ErrNotHot
		return
	}
	c, err := v.db.newCursor(v.snapshot, v.at, from, to)
	if err != nil {
		v.fail(fmt.Errorf("store: scan: %w", err))
		return
	}
	defer func() {
		if err := c.close(); err != nil {
			v.fail(fmt.Errorf("store: scan: %w", err))
		}
	}()
	for valid := c.first(); valid && visit(c.iter); {
		valid = c.next()
	}
}

// value reads the value at an iterator.
func (v *View) value(iter *pebble.Iterator) (_ []byte, ok bool) {
	value, err := valueAt(iter)
	if err != nil {
		v.fail(fmt.Errorf("store: scan: %w", err))
		return nil, false
	}
	return value, true
}

// ScanAll walks all persisted records of all namespaces in key order, for snapshots and
// hashes. Keys and values are only valid until visit returns.
func (v *View) ScanAll(visit func(key, value []byte) bool) { v.Walk(nil, nil, visit) }

// Err returns the first failure of a read, if there was one.
func (v *View) Err() error { return v.err }

// Close closes the view. Further calls do nothing.
func (v *View) Close() error {
	if v.hot {
		v.hot = false
		v.db.hotMu.RUnlock()
	}
	if v.moment == nil {
		return nil
	}
	err := v.db.releaseMoment(v.moment)
	v.moment = nil
	v.db.views.Done()
	return err
}

func (v *View) fail(err error) {
	if err != nil {
		v.db.log.checkDamage(err)
	}
	if v.err == nil {
		v.err = err
	}
}
