package journal

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

const (
	// maxTotals is how many resources a query adds up at once.
	maxTotals = 8192
	// recentRecords is how many of a resource's records FORM_TOTALS adds up.
	recentRecords = 8
)

// results collects the records of a query in its form, in memory that does not depend on their number.
type results struct {
	query   *queryv1.GetHistory
	records []*logv1.HistoryRecord
	totals  map[resource]*logv1.HistoryRecord
	// recent has the newest records of each resource, oldest first, until they are added up.
	recent map[resource][]*logv1.HistoryRecord
	// more is set once a record has been dropped. Older ones than oldestMs would be too.
	more     bool
	oldestMs int64
}

// takes reports whether a record of a time can be in the result.
func (r *results) takes(atMs int64) bool {
	if r.query.Form == queryv1.GetHistory_FORM_NAMES {
		return len(r.totals) <= int(r.query.Limit)
	}
	return atMs >= r.oldestMs
}

// hasEnough reports whether a record adds nothing to what was found of its resource.
func (r *results) hasEnough(e encoded) bool {
	switch r.query.Form {
	case queryv1.GetHistory_FORM_NAMES:
		return r.totals[resource{thing: e.thing(), name: string(e.name())}] != nil
	case queryv1.GetHistory_FORM_TOTALS:
		recent := r.recent[resource{thing: e.thing(), name: string(e.name())}]
		return len(recent) == recentRecords && e.atMs() < recent[0].AtMs
	}
	return false
}

func (r *results) add(record *logv1.HistoryRecord) {
	if r.query.Form == queryv1.GetHistory_FORM_UNSPECIFIED {
		if r.records = append(r.records, record); len(r.records) > 2*int(r.query.Limit)+64 {
			r.trim()
		}
		return
	}
	key := resource{thing: record.Thing, name: record.Name}
	if r.query.Form != queryv1.GetHistory_FORM_TOTALS {
		r.addToTotal(key, record)
		return
	}
	if r.recent == nil {
		r.recent = make(map[resource][]*logv1.HistoryRecord)
	}
	if recent := r.recent[key]; recent == nil && len(r.recent) >= int(r.query.Limit) {
		r.more = true
	} else {
		i, _ := slices.BinarySearchFunc(recent, record, func(a, b *logv1.HistoryRecord) int { return cmp.Or(cmp.Compare(a.AtMs, b.AtMs), -1) })
		recent = slices.Insert(recent, i, record)
		r.recent[key] = slices.Delete(recent, 0, max(0, len(recent)-recentRecords))
	}
}

func (r *results) addToTotal(key resource, record *logv1.HistoryRecord) {
	last := r.totals[key]
	if last == nil {
		if r.query.Form == queryv1.GetHistory_FORM_NAMES {
			record = &logv1.HistoryRecord{Thing: record.Thing, Name: record.Name}
		}
		r.makeSpace()
		last = &logv1.HistoryRecord{Tally: &logv1.HistoryTally{}}
	}
	tally := last.Tally
	if addTally(tally, record); record.AtMs >= last.AtMs {
		last = record
	}
	last.Tally, r.totals[key] = tally, last
}

// makeSpace drops the lesser half of the totals when there are too many.
func (r *results) makeSpace() {
	if r.totals == nil {
		r.totals = make(map[resource]*logv1.HistoryRecord)
	}
	if len(r.totals) >= maxTotals {
		for _, total := range r.sortedTotals()[maxTotals/2:] {
			r.more = r.more || r.query.Form != queryv1.GetHistory_FORM_CONTENTION || total.Tally.Waits > 0
			delete(r.totals, resource{thing: total.Thing, name: total.Name})
		}
	}
}

func (r *results) sortedTotals() []*logv1.HistoryRecord {
	return slices.SortedFunc(maps.Values(r.totals), func(a, b *logv1.HistoryRecord) int {
		return cmp.Or(cmp.Compare(b.Tally.WaitedMs, a.Tally.WaitedMs), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Thing, b.Thing))
	})
}

// trim sorts the records, and keeps the newest.
func (r *results) trim() {
	slices.SortFunc(r.records, newestFirst)
	r.records = slices.CompactFunc(r.records, func(a, b *logv1.HistoryRecord) bool { return newestFirst(a, b) == 0 })
	if limit := int(r.query.Limit); len(r.records) > limit {
		r.more, r.oldestMs = true, r.records[limit].AtMs
		r.records = slices.Delete(r.records, limit, len(r.records))
	}
}

func (r *results) finish() (records []*logv1.HistoryRecord, more bool) {
	if r.query.Form == queryv1.GetHistory_FORM_UNSPECIFIED {
		r.trim()
		// The state was read before the journal, so something may be in both.
		return slices.DeleteFunc(slices.Clone(r.records), func(current *logv1.HistoryRecord) bool {
			return current.Type == logv1.HistoryRecord_TYPE_CURRENT && slices.ContainsFunc(r.records, func(ended *logv1.HistoryRecord) bool {
				return ended.Type == logv1.HistoryRecord_TYPE_ENDED && ended.AtMs >= current.AtMs && ended.Card.GetSinceMs() == current.AtMs &&
					ended.LeaseId == current.LeaseId && compareSubjects(ended, current) == 0
			})
		}), r.more
	}
	for key, recent := range r.recent {
		for _, record := range recent {
			r.addToTotal(key, record)
		}
	}
	records = r.sortedTotals()
	if r.query.Form == queryv1.GetHistory_FORM_CONTENTION {
		records = slices.DeleteFunc(records, func(total *logv1.HistoryRecord) bool { return total.Tally.Waits == 0 })
	}
	return records[:min(len(records), int(r.query.Limit))], r.more || len(records) > int(r.query.Limit)
}

// Missing returns the periods in which another replica may have what the result of a query lacks.
func Missing(q *queryv1.GetHistory, result *queryv1.GetHistoryResult) []*logv1.Period {
	if q.Form != queryv1.GetHistory_FORM_UNSPECIFIED {
		return result.Gaps
	}
	return union(result.Gaps, result.Summarized)
}

// Fill adds to the result of a query what another replica has returned for its missing periods.
func Fill(q *queryv1.GetHistory, result, other *queryv1.GetHistoryResult) {
	own := slices.DeleteFunc(result.Records, func(r *logv1.HistoryRecord) bool { // a minute has the summary of one replica
		return q.Form == queryv1.GetHistory_FORM_UNSPECIFIED && r.Type == logv1.HistoryRecord_TYPE_SUMMARY && slices.ContainsFunc(other.Records, func(o *logv1.HistoryRecord) bool {
			return o.Type == r.Type && o.Thing == r.Thing && o.Name == r.Name && o.AtMs/minuteMs == r.AtMs/minuteMs
		})
	})
	all := results{query: q, more: result.More || other.More}
	for _, record := range slices.Concat(own, other.Records) {
		all.add(record)
	}
	result.Records, result.More = all.finish()
	if q.Form == queryv1.GetHistory_FORM_UNSPECIFIED {
		result.Summarized = intersection(result.Summarized, Missing(q, other))
	}
	result.Summarized = coarsen(union(result.Summarized, intersection(result.Gaps, other.Summarized)))
	result.Gaps = coarsen(intersection(result.Gaps, other.Gaps))
}

// BeginAt makes the time before a namespace was created a gap. A restored namespace has had a past elsewhere.
func BeginAt(q *queryv1.GetHistory, result *queryv1.GetHistoryResult, createdMs int64) {
	if q.SinceMs < createdMs {
		result.Gaps = union(result.Gaps, periods{{FromMs: q.SinceMs, ToMs: createdMs - 1}})
	}
}

// FormatPartitions returns the partitions of a record, such as "0-3, 7".
func FormatPartitions(r *logv1.HistoryRecord) string {
	var ranges []string
	for _, p := range r.Partitions {
		text := strconv.Itoa(int(p.First))
		if p.Last > p.First {
			text += "-" + strconv.Itoa(int(p.Last))
		}
		ranges = append(ranges, text)
	}
	return strings.Join(ranges, ", ")
}
