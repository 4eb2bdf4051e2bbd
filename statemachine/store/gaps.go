package store

import (
	"cmp"
	"slices"
	"sort"
	"sync"
)

const (
	// maxGaps is how many gaps a DB remembers.
	maxGaps = 256
	// gapSteps is the number of dead entries between two records from which a scan reports a gap.
	gapSteps = 32
	// seekSteps is about how many steps of an iterator cost as much as one seek.
	seekSteps = 4
	// maxGapKeyBytes is the largest size of a gap's bound.
	maxGapKeyBytes = 4 << 10
)

// gap is a span [from, to) without records, in the state of every commit from since on.
type gap struct {
	from, to string
	since    uint64
	// steps estimates the number of dead entries in it.
	steps int
}

// gaps remembers spans in which scans found only dead entries, so that later scans seek past
// them. Pebble keeps the tombstones and replaced values of records until it flushes and
// compacts them, which can take long on a quiet node, and an iterator steps over each one.
//
// Gaps change the cost of a scan, never its result. A commit splits the gaps that it writes to
// before Pebble has it. A gap that a scan found in an older state is first split by the keys
// that were written since. It is safe for concurrent use.
type gaps struct {
	mu   sync.Mutex // protects the fields below
	list gapList
	// commit is the last commit that has split the list.
	commit  uint64
	written keyLog
}

// beginCommit locks the gaps until endCommit, for the calls of write in between.
func (g *gaps) beginCommit(commit uint64) {
	g.mu.Lock()
	g.commit = commit
}

func (g *gaps) endCommit() { g.mu.Unlock() }

// write records a change of the commit; a nil value deletes.
func (g *gaps) write(key string, value []byte) {
	if value != nil {
		g.written.add(key, g.commit)
		g.list.split(key)
		return
	}
	// A gap that begins right after the key may hide many of its versions. Without a gap
	// of its own, a key that is written and deleted in turns would cost them all each time.
	if i := g.list.after(key); i < len(g.list) && follows(g.list[i].from, key) {
		next := g.list[i].from
		g.list.add(gap{from: next[:len(key)], to: next, since: g.commit, steps: gapSteps})
	}
}

// forget drops all gaps, for a commit that does not list its keys.
func (g *gaps) forget(commit uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.list, g.commit, g.written.dropped = nil, commit, commit
}

// follows reports whether next is the first possible key after key.
func follows(next, key string) bool {
	return len(next) == len(key)+1 && next[len(key)] == 0 && next[:len(key)] == key
}

// next returns the first gap that ends after a key and holds for a reader of a commit.
func (g *gaps) next(key string, at uint64) (_ gap, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, found := range g.list[g.list.after(key):] {
		if found.since <= at {
			return found, true
		}
	}
	return gap{}, false
}

// report adds the gaps that a scan found in the state of a commit, or of the one after it (see
// recent). It drops them if it no longer knows what was written since.
func (g *gaps) report(found gapList, at uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.written.since(at, found.split) {
		return
	}
	for _, one := range found {
		one.since = min(at+1, g.commit)
		g.list.add(one)
	}
}

// gapList has up to maxGaps gaps in key order. They do not overlap.
type gapList []gap

// after returns the index of the first gap that ends after a key.
func (l gapList) after(key string) int {
	return sort.Search(len(l), func(i int) bool { return l[i].to > key })
}

// add adds a gap, and merges it with those that it overlaps.
func (l *gapList) add(added gap) {
	if len(added.from) > maxGapKeyBytes || len(added.to) > maxGapKeyBytes {
		return
	}
	first := l.after(added.from)
	end := first
	for ; end < len(*l) && (*l)[end].from < added.to; end++ {
		old := (*l)[end]
		added = gap{
			from: min(added.from, old.from), to: max(added.to, old.to),
			since: max(added.since, old.since), steps: added.steps + old.steps,
		}
	}
	*l = slices.Replace(*l, first, end, added)
	if len(*l) > maxGaps {
		least := slices.Index(*l, slices.MinFunc(*l, func(a, b gap) int { return cmp.Compare(a.steps, b.steps) }))
		*l = slices.Delete(*l, least, least+1)
	}
}

// split takes a key out of the gap that has it. Each part gets half of the steps, so a span that
// fills up again soon has no gaps.
func (l *gapList) split(key string) {
	i := l.after(key)
	if i == len(*l) || (*l)[i].from > key {
		return
	}
	old := (*l)[i]
	*l = slices.Delete(*l, i, i+1)
	if old.steps /= 2; old.steps < seekSteps {
		return
	}
	next := key + "\x00" // a copy: key shares its memory with the value
	before, after := old, old
	before.to, after.from = next[:len(key)], next
	for _, part := range [...]gap{before, after} {
		if part.from < part.to {
			l.add(part)
		}
	}
}
