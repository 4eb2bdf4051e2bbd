package mvcc

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Changes is a query for the changes of keys in a range of revisions.
type Changes struct {
	// From and To are the first and the last revision.
	From, To int64
	// Number skips the changes of the revision From before the one with that number.
	Number uint32
	// Key and RangeEnd are as in a range read.
	Key, RangeEnd []byte
	// Previous adds the previous versions.
	Previous bool
	// Passed, if set, is called with the revision of each change of another key that is
	// read on the way. If it returns false, the reading ends.
	Passed func(revision int64) bool
	// Before, if set, is called before a change in a range of keys is read. If it returns false,
	// the reading ends.
	Before func(revision int64, number uint32) bool
}

// History calls visit for the changes in the order in which they were made, until it
// returns false. It refuses if changes from q.From on are compacted, so that a watch
// never silently misses one (promise D4). Events omit previous versions that are
// compacted.
func (s Snapshot) History(q Changes, visit func(revision int64, event *queryv1.KVEvent) bool) *logv1.Refusal {
	first := s.Watchable()
	if q.From < first {
		return &logv1.Refusal{
			Reason:   logv1.Reason_REASON_COMPACTED,
			Detail:   fmt.Sprintf("changes before revision %d are forgotten", first),
			Revision: first,
		}
	}
	// Who has seen the last revision before a gap goes on after it.
	if last, next, ok := s.lost(q.From); ok && q.From > last+1 {
		return refuseLost(q.From, next)
	}
	sp := spanOf(q.Key, q.RangeEnd)
	if sp.single && q.From > first && s.historyOfKey(q, visit) {
		return nil
	}
	from, to := revisionKey(s.ns, max(q.From, 0), q.Number), revisionKey(s.ns, q.To+1, 0)
	if bytes.Compare(from, to) >= 0 {
		return nil
	}
	compacted := s.Compacted()
	s.r.Walk(from, to, func(at, record []byte) bool {
		c := mustChange(record)
		revision, rest, err := keys.ReadU64(at[keys.HeaderLen:])
		check(err)
		if !sp.contains(c.key) {
			return q.Passed == nil || q.Passed(int64(revision))
		}
		if q.Before != nil && !q.Before(int64(revision), binary.BigEndian.Uint32(rest)) {
			return false
		}
		c.key = bytes.Clone(c.key)
		event := s.event(int64(revision), c, q.Previous && int64(revision) > compacted)
		return event != nil && visit(int64(revision), event)
	})
	return nil
}

// event returns the event of a change, nil if a read failed.
func (s Snapshot) event(revision int64, c change, previous bool) *queryv1.KVEvent {
	event := &queryv1.KVEvent{Type: c.kind, Kv: &logv1.KeyValue{Key: c.key, ModRevision: revision}}
	if c.kind == queryv1.KVEvent_TYPE_PUT {
		v, found := s.written(c.key, revision)
		if !found {
			if s.r.Err() == nil {
				panic(fmt.Sprintf("mvcc: damaged state: version %d of key %q is lost", revision, c.key))
			}
			return nil
		}
		event.Kv = v.keyValue(c.key)
	}
	if previous && c.previous != 0 {
		if v, found := s.ended(c.key, c.previous); found {
			event.Previous = v.keyValue(c.key)
		}
	}
	return event
}

// written returns the version that was written at a revision.
func (s Snapshot) written(key []byte, revision int64) (version, bool) {
	if record := s.r.Get(latestKey(s.ns, key)); record != nil {
		if v := mustLatest(record); v.mod == revision {
			return v, true
		}
	}
	return s.ended(key, revision)
}

// ended returns the version that was written at a revision, if it has ended.
func (s Snapshot) ended(key []byte, revision int64) (version, bool) {
	record := s.r.Get(historyKey(s.ns, key, revision))
	if record == nil {
		return version{}, false
	}
	_, v := mustEnded(record)
	return v, true
}
