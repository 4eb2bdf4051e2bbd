// Package model is a simple in-memory state for the rules of package recipes: a sorted
// slice of records and plain lists of versions.
//
// It is meant to be obviously correct, not fast. Tests of the rules run on it, and
// tests of the real store compare results with it.
package model

import (
	"bytes"
	"math"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes"
	"github.com/conclavehq/conclave/recipes/core"
)

// State is the state of one shard. Use New to create one.
type State struct {
	// Format is the command format of the following commands. New sets the newest.
	Format uint32

	records []Record // by key
	spaces  map[keys.Namespace]*space
	clock   core.Clock
	// floor is the revision of the rights of the last SetFloor; down, if users are off.
	floor uint64
	down  bool
}

// Record is one stored record.
type Record struct{ Key, Value []byte }

// New returns an empty state.
func New() *State {
	return &State{Format: math.MaxUint32, spaces: make(map[keys.Namespace]*space)}
}

// space returns the keys and revisions of a namespace. It creates them on first use.
func (s *State) space(ns keys.Namespace) *space {
	if s.spaces[ns] == nil {
		s.spaces[ns] = &space{revision: 1, compacted: -1, versions: make(map[string][]version)}
	}
	return s.spaces[ns]
}

// Clock returns the log clock of the last command.
func (s *State) Clock() core.Clock { return s.clock }

// Records returns the records of a table of a namespace, in order.
func (s *State) Records(ns keys.Namespace, table keys.Table) []Record {
	var found []Record
	prefix := keys.Prefix(ns, table)
	s.scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		found = append(found, Record{Key: key, Value: value})
		return true
	})
	return found
}

// Begin starts a command. Its changes take effect at once; Rollback undoes them. A Tx
// is also the Reader of a query at the state's clock.
func (s *State) Begin(ns keys.Namespace, clock core.Clock, wallMS int64) *Tx {
	s.clock = max(s.clock, clock)
	return &Tx{state: s, space: s.space(ns), ns: ns, wallMS: wallMS}
}

// Reader returns the Reader of a query.
func (s *State) Reader(ns keys.Namespace) core.Reader { return s.Begin(ns, s.clock, 0) }

// find returns the index of a key, or where it would be inserted.
func (s *State) find(key []byte) (int, bool) {
	return slices.BinarySearchFunc(s.records, key, func(rec Record, key []byte) int {
		return bytes.Compare(rec.Key, key)
	})
}

// scan visits [from, to), without an upper bound if to is nil. It searches for each
// next key again, so records outside the range may change meanwhile.
func (s *State) scan(from, to []byte, visit func(key, value []byte) bool) {
	for {
		i, _ := s.find(from)
		if i == len(s.records) || (to != nil && bytes.Compare(s.records[i].Key, to) >= 0) {
			return
		}
		rec := s.records[i]
		if !visit(rec.Key, rec.Value) {
			return
		}
		from = append(bytes.Clone(rec.Key), 0)
	}
}

// Tx runs one command.
type Tx struct {
	state  *State
	space  *space
	ns     keys.Namespace
	wallMS int64
	caller core.Caller
	taken  bool
	events []*queryv1.Event
	undo   []func()
}

var _ core.Tx = (*Tx)(nil)

// Namespace implements core.Reader.
func (tx *Tx) Namespace() keys.Namespace { return tx.ns }

// Clock implements core.Reader.
func (tx *Tx) Clock() core.Clock { return tx.state.clock }

// WallMS implements core.Tx.
func (tx *Tx) WallMS() int64 { return tx.wallMS }

// Format implements core.Tx.
func (tx *Tx) Format() uint32 { return tx.state.Format }

// Caller implements core.Reader.
func (tx *Tx) Caller() core.Caller { return tx.caller }

// Recipes implements core.Reader.
func (tx *Tx) Recipes() *core.Catalog { return recipes.Catalog }

// Floor implements core.Tx.
func (tx *Tx) Floor() uint64 {
	if tx.state.down {
		return 0
	}
	return tx.state.floor
}

// SetFloor implements core.Tx.
func (tx *Tx) SetFloor(revision uint64, off bool) {
	if revision > tx.state.floor || revision == tx.state.floor && tx.state.down && !off {
		tx.state.floor, tx.state.down = revision, off
	}
}

// Revision implements core.Reader.
func (tx *Tx) Revision() core.Revision { return tx.space.revision }

// NextRevision implements core.Tx.
func (tx *Tx) NextRevision() core.Revision {
	if !tx.taken {
		tx.taken = true
		tx.space.revision++
		tx.undo = append(tx.undo, func() {
			tx.taken = false
			tx.space.revision--
		})
	}
	return tx.space.revision
}

// Get implements core.Reader.
func (tx *Tx) Get(key []byte) []byte {
	if i, found := tx.state.find(key); found {
		return tx.state.records[i].Value
	}
	return nil
}

// Scan implements core.Reader.
func (tx *Tx) Scan(from, to []byte, visit func(key, value []byte) bool) {
	tx.state.scan(from, to, visit)
}

// Set implements core.Tx.
func (tx *Tx) Set(key, value []byte) {
	if value == nil {
		panic("model: Set of a nil value, which would read as no record")
	}
	i, found := tx.state.find(key)
	if found {
		before := tx.state.records[i].Value
		tx.state.records[i].Value = value
		tx.undo = append(tx.undo, func() { tx.put(key, before) })
		return
	}
	tx.state.records = slices.Insert(tx.state.records, i, Record{Key: key, Value: value})
	tx.undo = append(tx.undo, func() { tx.remove(key) })
}

// Delete implements core.Tx.
func (tx *Tx) Delete(key []byte) {
	i, found := tx.state.find(key)
	if !found {
		return
	}
	before := tx.state.records[i]
	tx.remove(key)
	tx.undo = append(tx.undo, func() { tx.put(before.Key, before.Value) })
}

// put and remove change a record without adding to undo.
func (tx *Tx) put(key, value []byte) {
	i, found := tx.state.find(key)
	if found {
		tx.state.records[i].Value = value
		return
	}
	tx.state.records = slices.Insert(tx.state.records, i, Record{Key: key, Value: value})
}

func (tx *Tx) remove(key []byte) {
	if i, found := tx.state.find(key); found {
		tx.state.records = slices.Delete(tx.state.records, i, i+1)
	}
}

// Emit implements core.Tx.
func (tx *Tx) Emit(event *queryv1.Event) {
	event.NamespaceId = uint32(tx.ns)
	event.Revision = int64(tx.space.revision)
	tx.events = append(tx.events, event)
	tx.undo = append(tx.undo, func() { tx.events = tx.events[:len(tx.events)-1] })
}

// Events returns the events that the command has emitted.
func (tx *Tx) Events() []*queryv1.Event { return tx.events }

// Mark implements core.Tx.
func (tx *Tx) Mark() int { return len(tx.undo) }

// Rollback implements core.Tx.
func (tx *Tx) Rollback(mark int) {
	for len(tx.undo) > mark {
		last := len(tx.undo) - 1
		tx.undo[last]()
		tx.undo = tx.undo[:last]
	}
}
