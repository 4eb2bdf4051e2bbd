package journal

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"

	"github.com/conclavehq/conclave/internal/text/match"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// search is one query.
type search struct {
	*queryv1.GetHistory
	namespace uint32
	names     map[string]bool
	text      match.Text
	// excessMs is the time up to which the class excess has lost records.
	excessMs         int64
	found            results
	gaps, summarized periods
}

// Query answers a query about a namespace of a shard. present visits what is held there now.
func (j *Journal) Query(ctx context.Context, shard uint64, namespace uint32, q *queryv1.GetHistory,
	present func(visit func(*logv1.HistoryRecord)),
) (*queryv1.GetHistoryResult, error) {
	s := &search{GetHistory: q, namespace: namespace, names: make(map[string]bool), text: match.New(q.Contains), found: results{query: q}}
	for _, name := range q.Names {
		s.names[name] = true
	}
	nowMs := int64(math.MaxInt64 - 1)
	if j == nil || j.opts.Retention == 0 {
		s.gaps = periods{{ToMs: nowMs}}
	} else if err := j.search(ctx, shard, s); err != nil {
		return nil, err
	}
	if j != nil {
		nowMs = j.opts.Now().UnixMilli()
	}
	if q.Current {
		present(func(r *logv1.HistoryRecord) {
			var current record
			current.copy(r)
			if s.wantsResource(r.Thing, []byte(r.Name)) && s.wants(r) {
				s.found.add(&current.HistoryRecord)
			}
		})
	}
	asked := periods{{FromMs: q.SinceMs, ToMs: nowMs}}
	out := &queryv1.GetHistoryResult{NowMs: nowMs, Gaps: coarsen(intersection(union(s.gaps, nil), asked)), Summarized: coarsen(intersection(union(s.summarized, nil), asked))}
	out.Records, out.More = s.found.finish()
	return out, nil
}

// search reads the records in memory, and then the files.
func (j *Journal) search(ctx context.Context, shard uint64, s *search) error {
	select {
	case j.reading <- struct{}{}:
		defer func() { <-j.reading }()
	case <-ctx.Done():
		return ctx.Err()
	}
	stored, inMemory := j.snapshot(shard, s)
	oldestMs := j.opts.Now().Add(-j.opts.Retention).UnixMilli()
	s.gaps = append(s.gaps, &logv1.Period{ToMs: oldestMs})
	s.excessMs = stored.Classes[excess].EvictedMs
	s.lacks(summaries, stored.Unsummarized...)
	for _, class := range s.classes() {
		if evicted := stored.Classes[class].EvictedMs; evicted > 0 && class != excess { // the summaries say what that lacks
			s.lacks(class, &logv1.Period{ToMs: evicted})
		}
	}
	known := len(s.gaps)
	err := j.scan(ctx, s, stored, inMemory, oldestMs)
	if err == nil && s.Form == queryv1.GetHistory_FORM_CONTENTION && len(s.gaps) > known { // it has counted what is in a gap
		s.found = results{query: s.GetHistory}
		err = j.scan(ctx, s, stored, inMemory, oldestMs)
	}
	return err
}

// lacks notes periods in which a class misses records. Totals only count whole minutes outside of gaps, so that
// another replica can add the rest: it has the same holds, but may have summarized others.
func (s *search) lacks(c class, missing ...*logv1.Period) {
	for _, p := range missing {
		switch {
		case s.Form == queryv1.GetHistory_FORM_CONTENTION:
			s.gaps = append(s.gaps, &logv1.Period{FromMs: minuteOf(p.FromMs).FromMs, ToMs: minuteOf(p.ToMs).ToMs})
		case c == excess || c == summaries:
			s.summarized = append(s.summarized, p)
		default:
			s.gaps = append(s.gaps, p)
		}
	}
}

func (j *Journal) scan(ctx context.Context, s *search, stored *storagev1.JournalManifest, inMemory [classes][]batch, oldestMs int64) error {
	var buffer []byte
	visit := func(e encoded) {
		if e.namespace() == s.namespace && e.atMs() >= max(s.SinceMs, oldestMs) {
			s.visit(e)
		}
	}
	for _, class := range s.classes() {
		for _, records := range inMemory[class] {
			records.scan(visit)
		}
		for _, segment := range slices.Backward(stored.Classes[class].Segments) {
			if segment.Period.GetToMs() >= s.SinceMs && (class == summaries || s.mayAdd(segment.Period)) {
				s.lacks(class, j.read(segment, &buffer).scan(visit)...)
			}
			if ctx.Err() != nil {
				return ctx.Err()
			}
		}
	}
	return nil
}

// snapshot returns the manifest, and the records that it does not have yet. It gives s the gaps of a shard.
func (j *Journal) snapshot(shard uint64, s *search) (_ *storagev1.JournalManifest, inMemory [classes][]batch) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for class := range classes {
		inMemory[class] = []batch{j.pending[class], j.writing[class]}
	}
	var unfinished batch
	for key, summary := range j.sorter.tallies {
		if key.namespace == s.namespace && (key.name == "" || len(s.names) == 0 || s.names[key.name]) {
			unfinished.add(summary)
		}
	}
	inMemory[summaries] = append(inMemory[summaries], unfinished)
	s.lacks(losses, j.shard(shard).Gaps...)
	return j.stored, inMemory
}

// classes returns those that can have a matching record.
func (s *search) classes() []class {
	switch {
	case s.Lost:
		return []class{losses, excess, summaries}
	case s.Form == queryv1.GetHistory_FORM_CONTENTION:
		return []class{losses, lasting, holds, summaries}
	case len(s.Things) > 0 && !slices.Contains(s.Things, logv1.Thing_THING_MUTEX):
		return []class{losses, lasting, excess, summaries}
	}
	return []class{losses, lasting, holds, excess, summaries}
}

// mayAdd reports whether the records of a period can change the result.
func (s *search) mayAdd(p *logv1.Period) bool {
	return (s.After == nil || p.FromMs <= s.After.AtMs) && (len(s.Within) == 0 || len(intersection(s.Within, periods{p})) > 0) && s.found.takes(p.ToMs)
}

func (s *search) visit(e encoded) {
	unnamed := len(e.name()) == 0
	if !unnamed && (!s.wantsResource(e.thing(), e.name()) || !s.found.takes(e.atMs()) || s.After != nil && e.atMs() > s.After.AtMs || s.found.hasEnough(e)) {
		return
	}
	r, err := e.decode()
	switch {
	case err != nil:
		s.gaps = append(s.gaps, widen(nil, e.atMs()))
	case !unnamed:
		if s.wants(r) {
			s.found.add(r)
		}
	case s.Form == queryv1.GetHistory_FORM_CONTENTION && r.Tally.GetWaits() > 0, s.Form == queryv1.GetHistory_FORM_UNSPECIFIED && s.needsSummary(r):
		s.summarized = append(s.summarized, &logv1.Period{FromMs: beganMs(r), ToMs: r.AtMs})
	}
}

func (s *search) wantsResource(thing logv1.Thing, name []byte) bool {
	if !s.wantsName(name) || len(s.Things) > 0 && !slices.Contains(s.Things, thing) || !s.text.In(name) {
		return false
	}
	visible, known := s.Visible[int32(thing)]
	return len(s.Visible) == 0 || known && core.IsVisible(visible, string(name))
}

func (s *search) wantsName(name []byte) bool {
	if len(s.Names) == 1 { // a lookup in the map would take a third of the query's time
		return s.Names[0] == string(name)
	}
	return len(s.Names) == 0 || s.names[string(name)]
}

// needsSummary reports whether some wanted records of a summary are not stored.
func (s *search) needsSummary(r *logv1.HistoryRecord) bool {
	return (r.Tally.GetOmitted() > 0 || beganMs(r) <= s.excessMs) && (!s.Lost || r.Tally.GetLost() > 0)
}

// wants applies the filters that need more than the name.
func (s *search) wants(r *logv1.HistoryRecord) bool {
	if s.UntilMs != 0 && beganMs(r) > s.UntilMs || len(s.Within) > 0 && !contains(s.Within, r.AtMs) || s.After != nil && newestFirst(r, s.After) <= 0 {
		return false
	}
	if s.Form == queryv1.GetHistory_FORM_CONTENTION && contains(s.gaps, r.AtMs) {
		return false
	}
	if r.Type == logv1.HistoryRecord_TYPE_SUMMARY {
		return s.Form != queryv1.GetHistory_FORM_UNSPECIFIED || s.needsSummary(r)
	}
	return (r.Lost || !s.Lost) && (s.Part == "" || s.Part == r.InstanceId || hasPartition(r, s.Part))
}

func hasPartition(r *logv1.HistoryRecord, text string) bool {
	n, err := strconv.ParseUint(text, 10, 32)
	return err == nil && slices.ContainsFunc(r.Partitions, func(p *logv1.PartitionRange) bool { return p.First <= uint32(n) && uint32(n) <= p.Last })
}

// newestFirst is a total order, in which the same record of two replicas is equal.
func newestFirst(a, b *logv1.HistoryRecord) int {
	return cmp.Or(cmp.Compare(b.AtMs, a.AtMs), cmp.Compare(b.Revision, a.Revision), cmp.Compare(b.Type, a.Type), compareSubjects(a, b))
}

// compareSubjects returns 0 if two records are about the same grant or instance.
func compareSubjects(a, b *logv1.HistoryRecord) int {
	return cmp.Or(cmp.Compare(a.Thing, b.Thing), cmp.Compare(a.Name, b.Name), cmp.Compare(b.Token, a.Token), cmp.Compare(a.GetSlot(), b.GetSlot()),
		cmp.Compare(a.InstanceId, b.InstanceId), cmp.Compare(firstPartition(a), firstPartition(b)))
}

func firstPartition(r *logv1.HistoryRecord) uint32 {
	if len(r.Partitions) == 0 {
		return 0
	}
	return r.Partitions[0].First
}

// Cursor returns the value of GetHistory.after for the page that follows a record.
func Cursor(r *logv1.HistoryRecord) *logv1.HistoryRecord {
	return &logv1.HistoryRecord{
		AtMs: r.AtMs, Revision: r.Revision, Type: r.Type, Thing: r.Thing, Name: r.Name, Token: r.Token, Slot: r.Slot, InstanceId: r.InstanceId,
		Partitions: r.Partitions[:min(len(r.Partitions), 1)],
	}
}
