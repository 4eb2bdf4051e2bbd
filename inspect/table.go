package inspect

import (
	"time"
	"unicode/utf8"
)

const (
	// MaxNamespaces is how many namespaces have their own rows.
	MaxNamespaces = 100
	// MaxNames is how many resources of one type have their own rows, in all namespaces together.
	MaxNames = 250
	// RememberFor is how long an election or a service keeps its row after its last session has left,
	// when the state has no record of it any more.
	RememberFor = time.Hour
)

// Key identifies a row. Without a name, the row is for a namespace, or for its resources that have no
// row of their own. The zero Key is for all namespaces that have no rows of their own.
type Key struct {
	NamespaceID     uint32
	Namespace, Name string
}

// row is a description that can be combined with another.
type row[R any] interface{ Plus(R) R }

// Table has the rows of one resource type.
type Table[R row[R]] map[Key]R

// add combines a row with the one at a key.
func (t Table[R]) add(key Key, r R) { t[key] = t[key].Plus(r) }

// restrict returns a table in which the rows of hidden namespaces are combined at the zero Key.
func (t Table[R]) restrict(sees func(namespace uint32) bool) Table[R] {
	out := make(Table[R], len(t))
	for key, r := range t {
		if key == (Key{}) || !sees(key.NamespaceID) {
			out.add(Key{}, r)
		} else {
			out[key] = r
		}
	}
	return out
}

// names decides which resources of one type have their own rows. A resource keeps its row while it
// exists, so that its series have no gaps.
type names[R row[R]] struct {
	// vanished, if set, is the row of a resource that no longer exists.
	vanished *R
	// seen has the resources with a row, and when each last existed.
	seen map[Key]time.Time
}

// put adds a resource of a namespace to a table.
func (n *names[R]) put(t Table[R], namespace Key, name string, r R, now time.Time) {
	key := namespace
	key.Name = name
	if _, has := n.seen[key]; !has && (namespace == Key{} || !utf8.ValidString(name) || len(n.seen) >= MaxNames) {
		t.add(namespace, r)
		return
	}
	if n.seen == nil {
		n.seen = make(map[Key]time.Time)
	}
	t[key], n.seen[key] = r, now
}

// finish handles the resources that are not in a table. read has the existing namespaces, and whether
// each was read completely.
func (n *names[R]) finish(t Table[R], read map[uint32]bool, now time.Time) {
	for key, at := range n.seen {
		complete, exists := read[key.NamespaceID]
		switch _, found := t[key]; {
		case found, exists && !complete:
		case exists && n.vanished != nil && now.Sub(at) < RememberFor:
			t[key] = *n.vanished
		default:
			delete(n.seen, key)
		}
	}
}
