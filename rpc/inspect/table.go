package inspect

import (
	"cmp"
	"maps"
	"slices"
	"time"
	"unicode/utf8"
)

const (
	// MaxNamespaces is how many namespaces have their own rows.
	MaxNamespaces = 100
	// MaxNames is how many resources of one type have their own rows, in all namespaces together.
	MaxNames = 250
	// RememberFor is how long an election, a service or a group keeps its row after its last session has left,
	// when the state has no record of it any more.
	RememberFor = time.Hour
	// keepRankFor is how long a rank outlasts its cause, so that a busy queue keeps its row while it is briefly empty.
	keepRankFor = 5 * time.Minute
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

// The ranks order the resources that compete for rows.
const (
	rankUnused = iota
	rankIdle
	rankBusy
	rankFailing
)

// rankOf returns the rank of a resource that is in use.
func rankOf(failures int64) int {
	if failures > 0 {
		return rankFailing
	}
	return rankBusy
}

// names decides which resources of one type have their own rows. A resource keeps its row, so that its
// series have no gaps, until it no longer exists or one of a higher rank needs the row.
type names[R row[R]] struct {
	// vanished, if set, is the row of a resource that no longer exists.
	vanished *R
	// seen has the resources with a row.
	seen map[Key]holder[R]
	// waiting has the first resources of each rank that got no row in this sample.
	waiting [rankFailing + 1][]Key
}

// holder has the highest recent rank of a resource, when it last had that rank, and when it last existed.
type holder[R any] struct {
	rank            int
	ranked, existed time.Time
	// vanished, if set, replaces that of names.
	vanished *R
}

// put adds a resource to a table, at key or as a part of the row at rest.
func (n *names[R]) put(t Table[R], key, rest Key, r R, rank int, now time.Time) {
	h, has := n.seen[key]
	if valid := utf8.ValidString(key.Name); !has && (!valid || len(n.seen) >= MaxNames) {
		if t.add(rest, r); valid && len(n.waiting[rank]) < MaxNames {
			n.waiting[rank] = append(n.waiting[rank], key)
		}
		return
	}
	if n.seen == nil {
		n.seen = make(map[Key]holder[R])
	}
	if h.existed = now; rank >= h.rank || now.Sub(h.ranked) >= keepRankFor {
		h.rank, h.ranked = rank, now
	}
	t[key], n.seen[key] = r, h
}

// ifVanished sets the row that a resource has once it no longer exists.
func (n *names[R]) ifVanished(key Key, r R) {
	if h, has := n.seen[key]; has {
		h.vanished = &r
		n.seen[key] = h
	}
}

// finish handles the resources that are not in a table. read has the existing namespaces, and whether
// each was read completely.
func (n *names[R]) finish(t Table[R], read map[uint32]bool, now time.Time) {
	for key, h := range n.seen {
		complete, exists := read[key.NamespaceID]
		switch _, found := t[key]; {
		case found, exists && !complete:
		case exists && n.vanished != nil && now.Sub(h.existed) < RememberFor:
			t[key], n.seen[key] = *cmp.Or(h.vanished, n.vanished), holder[R]{rankFailing, now, h.existed, h.vanished}
		default:
			delete(n.seen, key)
		}
	}
	n.reassign(now)
}

// reassign gives the waiting resources the free rows of the next sample, and then those of lower ranks.
func (n *names[R]) reassign(now time.Time) {
	lowest := slices.SortedFunc(maps.Keys(n.seen), func(a, b Key) int { // all replicas should choose the same
		return cmp.Or(cmp.Compare(n.seen[a].rank, n.seen[b].rank), cmp.Compare(b.NamespaceID, a.NamespaceID), cmp.Compare(b.Name, a.Name))
	})
	for rank := rankFailing; rank >= rankUnused; rank-- {
		for _, key := range n.waiting[rank] {
			if len(n.seen) == MaxNames {
				if len(lowest) == 0 || n.seen[lowest[0]].rank >= rank {
					break
				}
				delete(n.seen, lowest[0])
				lowest = lowest[1:]
			}
			n.seen[key] = holder[R]{rank: rank, ranked: now, existed: now}
		}
		n.waiting[rank] = nil
	}
}
