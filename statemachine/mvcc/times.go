package mvcc

import (
	"encoding/binary"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// Period is a record of keys.RevisionTimes: the keys were as at Revision from the change at Since to
// the next one, at Until. Times are Unix milliseconds.
type Period struct{ Revision, Since, Until int64 }

func periodKey(ns keys.Namespace, revision int64) []byte {
	return keys.NewestFirst(keys.Prefix(ns, keys.RevisionTimes), revision)
}

// AddPeriod stores a period.
func (kv KV) AddPeriod(p Period) {
	kv.w.Set(periodKey(kv.ns, p.Revision), binary.AppendVarint(binary.AppendVarint([]byte{formatV1}, p.Since), p.Until-p.Since))
}

// DropPeriods removes the periods from the compacted revision up to, but excluding, another one. The
// ranges of successive compactions are disjoint, as in sweep.
func (kv KV) DropPeriods(before int64) {
	if first := max(kv.Compacted(), 1); first < before {
		kv.w.DeleteRange(periodKey(kv.ns, before-1), periodKey(kv.ns, first-1))
	}
}

// periodUpTo returns the last period at or below a revision, the zero Period if there is none.
func (s Snapshot) periodUpTo(revision int64) (p Period) {
	s.r.Walk(periodKey(s.ns, revision), keys.After(keys.Prefix(s.ns, keys.RevisionTimes)), func(key, record []byte) bool {
		inverted, _, err := keys.ReadU64(key[keys.HeaderLen:])
		check(err)
		f := fields{rest: record}
		f.format()
		p.Revision, p.Since = int64(^inverted), f.varint()
		p.Until = p.Since + f.varint()
		check(f.err)
		return false
	})
	return p
}

// PeriodBefore returns the last period that began before a time, with at most 128 seeks. It searches
// backward from the current revision, so that a clock that was wrong long ago does not mislead it.
func (s Snapshot) PeriodBefore(ms, current int64) (_ Period, found bool) {
	tooLate := func(revision int64) bool { return s.periodUpTo(revision).Since >= ms }
	low, high := current, current
	for step := int64(1); low > 0 && tooLate(low); step *= 2 {
		low, high = max(low-step, 0), low
	}
	for high-low > 1 {
		if middle := low + (high-low)/2; tooLate(middle) {
			high = middle
		} else {
			low = middle
		}
	}
	p := s.periodUpTo(low)
	return p, p.Revision != 0
}

// RevisionBefore returns the latest revision that is known to have been written before a time, or 0. That is
// a change that ended a period, because the other revisions, such as those of locks, have no stored time.
func (s Snapshot) RevisionBefore(ms, current int64) int64 {
	p, found := s.PeriodBefore(ms, current)
	if found && p.Until >= ms {
		p = s.periodUpTo(p.Revision - 1)
	}
	if p.Revision == 0 {
		return 0
	}
	return p.Revision + 1
}
