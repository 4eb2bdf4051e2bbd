package mvcc

import (
	"bytes"
	"iter"
	"slices"

	"github.com/conclavehq/conclave/internal/keys"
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
	endedKey, old, more := next()
	going := true
	// visitEnded visits the ended versions of the keys before one, or of all keys if it is nil.
	visitEnded := func(before []byte) {
		for going && more && (before == nil || bytes.Compare(endedKey, before) < 0) {
			if going = !old.validAt(at) || visit(endedKey, old.version); going {
				endedKey, old, more = next()
			}
		}
	}
	s.walkLatest(sp, func(key []byte, v version) bool {
		visitEnded(key)
		going = going && (v.mod > at || visit(key, v))
		return going
	})
	visitEnded(nil)
}

// validAt reports whether an ended version was valid at a revision.
func (l life) validAt(revision int64) bool { return l.mod <= revision && revision < l.end }

// endedRecently yields the versions in a span that were valid at a revision and have ended, in
// key order. It does not read older history. ok is false if too much has changed since.
func (s Snapshot) endedRecently(sp span, at int64) (_ iter.Seq2[[]byte, life], ok bool) {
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
	return func(yield func([]byte, life) bool) {
		for _, c := range first {
			record := s.r.Get(historyKey(s.ns, c.key, c.previous))
			if record == nil { // the read failed
				continue
			}
			if end, v := mustEnded(record); !yield(c.key, life{version: v, end: end}) {
				return
			}
		}
	}, true
}

// endedByKey yields ended versions in a span, in key order: at least one of each key that has
// any, and among them the one that was valid at a revision. It reads a bounded number of the
// versions of a key.
func (s Snapshot) endedByKey(sp span, at int64) iter.Seq2[[]byte, life] {
	return func(yield func([]byte, life) bool) {
		var (
			key, prefix []byte // of the last record; prefix is that of all its versions
			found       bool   // the key's newest version up to the revision was read
		)
		for from, to := sp.history(s.ns); from != nil; {
			var seek []byte
			steps := 0
			s.r.Walk(from, to, func(place, record []byte) bool {
				if prefix == nil || !bytes.HasPrefix(place, prefix) {
					var rest []byte
					var err error
					key, rest, err = keys.Unescape(place[keys.HeaderLen:])
					check(err)
					prefix, found, steps = append(prefix[:0], place[:len(place)-len(rest)]...), false, 0
				}
				if !found {
					end, v := mustEnded(record)
					found = v.mod <= at
					if (found || steps == 0) && !yield(key, life{version: v, end: end}) {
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
