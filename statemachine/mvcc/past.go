package mvcc

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
)

const (
	// recentChanges is the number of changes since a revision up to which a read at that
	// revision finds the ended versions through keys.Revisions.
	recentChanges = 2048
	// seekAfter is the number of versions of one key that a read steps over before it seeks.
	seekAfter = 8
)

// walkAt calls visit for the versions in a span that were valid at a revision, in key order,
// until it returns false. present means that the revision is the current one. Keys and values
// are only valid until visit returns.
func (s Snapshot) walkAt(sp span, at int64, present bool, visit func(key []byte, v version) bool) {
	switch {
	case sp.empty():
	case sp.single:
		if v, ok := s.versionAt(sp.from, at, present); ok {
			visit(sp.from, v)
		}
	case present:
		s.walkLatest(sp, func(key []byte, v version) bool { return v.mod > at || visit(key, v) })
	default:
		s.walkPast(sp, at, visit)
	}
}

// walkLatest walks the current versions in a span.
func (s Snapshot) walkLatest(sp span, visit func(key []byte, v version) bool) {
	from, to := sp.latest(s.ns)
	decode := func(key, record []byte) bool { return visit(key[keys.HeaderLen:], mustLatest(record)) }
	if s.skimmer != nil {
		s.skimmer.WalkHeads(from, to, decode)
		return
	}
	s.r.Walk(from, to, decode)
}

// countAt returns the number of keys in a span at a revision; present is as for walkAt.
func (s Snapshot) countAt(sp span, at int64, present bool) (n int64) {
	s = s.withoutValues()
	// Before the first watchable revision, an import may have written keys of later ones.
	if s.skimmer != nil && present && !sp.single && !sp.empty() && at >= s.Watchable() {
		return s.skimmer.Count(sp.latest(s.ns))
	}
	s.walkAt(sp, at, present, func([]byte, version) bool {
		n++
		return true
	})
	return n
}

// walkPast merges the current versions with the ended ones. Neither walk runs ahead of the
// other by more than one key, so a page reads no further than its end.
func (s Snapshot) walkPast(sp span, at int64, visit func(key []byte, v version) bool) {
	ended, ok := s.endedRecently(sp, at)
	if !ok {
		ended = s.endedByKey(sp, at)
	}
	next, stop := iter.Pull2(ended)
	defer stop()
	endedKey, record, more := next()
	going := true
	// visitEnded visits the ended versions of the keys before one, or of all keys if it is nil.
	visitEnded := func(before []byte) {
		for going && more && (before == nil || bytes.Compare(endedKey, before) < 0) {
			if old, ok := load(record); ok && old.validAt(at) {
				going = visit(endedKey, old.version)
			}
			if going {
				endedKey, record, more = next()
			}
		}
	}
	s.walkLatest(sp, func(key []byte, v version) bool {
		visitEnded(key)
		if !going || v.mod > at {
			return going
		}
		for going = visit(key, v); going && more && bytes.Equal(endedKey, key); {
			endedKey, record, more = next() // it ended before the current version began
		}
		return going
	})
	visitEnded(nil)
}

// lazy reads a record of keys.History, until the walk that yielded it goes on. It is nil, or returns
// nil, if the record is of no use or the read failed.
type lazy = func() []byte

func load(record lazy) (old life, ok bool) {
	if record == nil {
		return old, false
	}
	stored := record()
	if stored == nil {
		return old, false
	}
	old.end, old.version = mustEnded(stored)
	return old, true
}

// walkLazily walks records without reading the large values that visit does not ask for.
func (s Snapshot) walkLazily(from, to []byte, visit func(key []byte, value lazy) bool) {
	if skimmer, ok := s.r.(Skimmer); ok {
		skimmer.WalkLazily(from, to, visit)
		return
	}
	var current []byte
	value := func() []byte { return current }
	s.r.Walk(from, to, func(key, record []byte) bool {
		current = record
		return visit(key, value)
	})
}

// validAt reports whether an ended version was valid at a revision.
func (l life) validAt(revision int64) bool { return l.mod <= revision && revision < l.end }

// endedRecently yields the versions in a span that were valid at a revision and have ended, in
// key order. It does not read older history. ok is false if too much has changed since.
func (s Snapshot) endedRecently(sp span, at int64) (_ iter.Seq2[[]byte, lazy], ok bool) {
	var (
		first []change // of each key, if it ended a version
		read  int
	)
	s.r.Walk(revisionKey(s.ns, at+1, 0), keys.After(keys.Prefix(s.ns, keys.Revisions)), func(_, record []byte) bool {
		if c := mustChange(record); c.previous != 0 && c.previous <= at && sp.contains(c.key) {
			c.key = bytes.Clone(c.key)
			first = append(first, c)
		}
		read++
		return read <= recentChanges
	})
	if read > recentChanges {
		return nil, false
	}
	slices.SortFunc(first, func(a, b change) int { return bytes.Compare(a.key, b.key) })
	return func(yield func([]byte, lazy) bool) {
		for _, c := range first {
			if !yield(c.key, func() []byte { return s.r.Get(historyKey(s.ns, c.key, c.previous)) }) {
				return
			}
		}
	}, true
}

// endedByKey yields ended versions in a span, in key order: at least one of each key that has
// any, and among them the one that was valid at a revision. It reads a bounded number of the
// versions of a key.
func (s Snapshot) endedByKey(sp span, at int64) iter.Seq2[[]byte, lazy] {
	return func(yield func([]byte, lazy) bool) {
		var (
			key, prefix []byte // of the last record; prefix is that of all its versions
			found       bool   // the key's newest version up to the revision was read
		)
		for from, to := sp.history(s.ns); from != nil; {
			var seek []byte
			steps := 0
			s.walkLazily(from, to, func(place []byte, record lazy) bool {
				if prefix == nil || !bytes.HasPrefix(place, prefix) {
					var rest []byte
					var err error
					key, rest, err = keys.Unescape(place[keys.HeaderLen:])
					check(err)
					prefix, found, steps = append(prefix[:0], place[:len(place)-len(rest)]...), false, 0
				}
				if !found {
					if found = int64(^binary.BigEndian.Uint64(place[len(prefix):])) <= at; !found {
						record = nil
					}
					if (found || steps == 0) && !yield(key, record) {
						return false
					}
				}
				switch steps++; {
				case steps < seekAfter:
					return true
				case found:
					seek = keys.After(prefix)
				default:
					seek = historyKey(s.ns, key, at)
				}
				return false
			})
			from = seek
		}
	}
}
