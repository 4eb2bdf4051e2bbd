package journal

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"unicode"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// class is a part of the journal. Its number is stored.
type class int

const (
	// losses has the abnormal ends.
	losses class = iota
	// lasting has terms, instances, partitions, and holds of a minute or more. holds has the other holds.
	lasting
	holds
	// excess has the records beyond the allowances of those classes, and summaries their totals by the minute.
	excess
	summaries
	classes
)

const minuteMs = 60_000

// allowance is a number of records at once, and then in each minute.
type allowance struct{ burst, perMinute int }

// allowances limit what a family of names, and what a namespace, adds to a class.
var allowances = [...]struct{ family, namespace allowance }{
	losses:  {allowance{2000, 10}, allowance{10_000, 20}},
	lasting: {allowance{2000, 10}, allowance{10_000, 20}},
	holds:   {allowance{10, 1}, allowance{200, 20}},
}

const (
	// maxTracked limits the families, and the names that are summarized in one minute.
	maxTracked = 4096
	// namedSummaries is how many names of a namespace get a summary of their own in one minute.
	namedSummaries = 16
	// These limit the ordinary holds that the class excess takes in one minute: of a name, of a family, and of all.
	excessPerName   = 60
	excessPerFamily = 600
	excessHolds     = 12_000
)

// resource is a name, or with an empty one all others of its namespace.
type resource struct {
	namespace uint32
	thing     logv1.Thing
	name      string
}

// source is a family of names, or with the thing 0 a namespace, that adds to a class.
type source struct {
	resource
	class class
}

// usage is how much of its allowance a source has used, and how many of its holds the class excess has taken in this minute.
type usage struct{ used, kept int }

// sorter chooses the class of each record, and summarizes the excess. Its zero value is ready.
type sorter struct {
	// endMs is the end of the current minute. It follows the records, so that a replay sorts them as the other replicas have.
	endMs   int64
	used    map[source]*usage
	tallies map[resource]*record
	// kept counts the ordinary holds that the class excess has taken in this minute.
	kept int
}

// sort returns the class of a record, and whether to keep it. An excess is only kept if it fits.
func (s *sorter) sort(r *record, fits bool) (_ class, keep bool) {
	home := lasting
	if r.Lost {
		home = losses
	} else if r.Thing == logv1.Thing_THING_MUTEX && r.AtMs-r.card.SinceMs < minuteMs {
		home = holds
	}
	ofFamily, within := s.take(source{resource{r.namespace, r.Thing, family(r.Name)}, home}, allowances[home].family)
	if within {
		if _, within = s.take(source{resource{namespace: r.namespace}, home}, allowances[home].namespace); within {
			return home, true
		}
	}
	summary := s.summaryOf(r)
	if keep = fits; home == holds {
		if keep = fits && s.kept < excessHolds && ofFamily.kept < excessPerFamily && (summary.Name == "" || summary.Tally.Count < excessPerName); keep {
			s.kept++
			ofFamily.kept++
		}
	}
	if addRecord(&summary.HistoryRecord, &r.HistoryRecord); !keep {
		summary.Tally.Omitted++
	}
	return excess, keep
}

// family returns what a name has in common with those that differ in a number or an ID, such as "invoice/".
func family(name string) string {
	if i := strings.IndexAny(name, "0123456789"); i >= 0 {
		return strings.TrimRightFunc(name[:i], unicode.IsLetter)
	}
	return name
}

// take reports whether a record is within an allowance. Further holds also count, up to two minutes' worth, so that a
// family that is always busy leaves the class to others.
func (s *sorter) take(from source, a allowance) (u *usage, within bool) {
	if u = s.used[from]; u == nil {
		if u = new(usage); len(s.used) >= maxTracked && from.thing != 0 {
			return u, true // the namespace's allowance decides
		}
		if s.used == nil {
			s.used = make(map[source]*usage)
		}
		from.name = strings.Clone(from.name) // it may be a part of a large command
		s.used[from] = u
	}
	within, most := u.used < a.burst, a.burst
	if from.class == holds && from.thing != 0 {
		most += 2 * a.perMinute
	}
	u.used = min(u.used+1, most)
	return u, within
}

// summaryOf returns the summary to which a record is added.
func (s *sorter) summaryOf(r *record) *record {
	key := resource{r.namespace, r.Thing, r.Name}
	if summary := s.tallies[key]; summary != nil {
		return summary
	}
	if n := len(s.tallies); n >= 2*maxTracked || n >= maxTracked && r.card.WaitedMs == 0 {
		key = resource{namespace: r.namespace}
	}
	if s.tallies[key] == nil {
		if s.tallies == nil {
			s.tallies = make(map[resource]*record)
		}
		key.name = strings.Clone(key.name)
		s.tallies[key] = newSummary(key)
	}
	return s.tallies[key]
}

func newSummary(of resource) *record {
	return &record{namespace: of.namespace, HistoryRecord: logv1.HistoryRecord{
		Type: logv1.HistoryRecord_TYPE_SUMMARY, Thing: of.thing, Name: of.name, Tally: &logv1.HistoryTally{},
	}}
}

// addRecord adds a record, which may be a summary, to a summary.
func addRecord(summary, r *logv1.HistoryRecord) {
	began := beganMs(r)
	if summary.Card == nil {
		summary.Card = &logv1.Card{Identity: strings.Clone(r.Card.GetIdentity()), SinceMs: began}
	}
	summary.Card.SinceMs, summary.AtMs = min(summary.Card.SinceMs, began), max(summary.AtMs, r.AtMs)
	summary.Tally.SeveralHolders = summary.Tally.SeveralHolders || summary.Card.Identity != r.Card.GetIdentity()
	addTally(summary.Tally, r)
}

// beganMs returns the beginning of the period that a record is about.
func beganMs(r *logv1.HistoryRecord) int64 {
	if r.Type == logv1.HistoryRecord_TYPE_STATUS {
		return r.AtMs
	}
	return min(r.Card.GetSinceMs(), r.AtMs)
}

func addTally(to *logv1.HistoryTally, r *logv1.HistoryRecord) {
	t := r.Tally
	if t == nil {
		waited := r.Card.GetWaitedMs()
		t = &logv1.HistoryTally{Count: 1, Lost: 1, Waits: min(waited, 1), WaitedMs: waited, LongestWaitMs: waited}
		if held := r.AtMs - beganMs(r); !r.Lost {
			t.Lost, t.HeldMs, t.LongestHoldMs = 0, held, held
		}
	}
	to.Count, to.Lost, to.Omitted, to.Waits = to.Count+t.Count, to.Lost+t.Lost, to.Omitted+t.Omitted, to.Waits+t.Waits
	to.HeldMs, to.LongestHoldMs = to.HeldMs+t.HeldMs, max(to.LongestHoldMs, t.LongestHoldMs)
	to.WaitedMs, to.LongestWaitMs = to.WaitedMs+t.WaitedMs, max(to.LongestWaitMs, t.LongestWaitMs)
	to.SeveralHolders = to.SeveralHolders || t.SeveralHolders
}

// unfinished returns the current minute if it has summaries, and otherwise nil.
func (s *sorter) unfinished() *logv1.Period {
	if len(s.tallies) == 0 {
		return nil
	}
	return minuteOf(s.endMs)
}

// summarize passes on the summaries so far. The names with the least time held and waited share one.
func (s *sorter) summarize(store func(*record)) {
	named, others := make(map[uint32]int), make(map[uint32]*record)
	for _, summary := range slices.SortedFunc(maps.Values(s.tallies), func(a, b *record) int {
		return cmp.Or(cmp.Compare(b.Tally.WaitedMs+b.Tally.HeldMs, a.Tally.WaitedMs+a.Tally.HeldMs), cmp.Compare(b.Tally.Count, a.Tally.Count), cmp.Compare(a.Name, b.Name))
	}) {
		if summary.Name != "" && named[summary.namespace] < namedSummaries {
			named[summary.namespace]++
			store(summary)
			continue
		}
		if others[summary.namespace] == nil {
			others[summary.namespace] = newSummary(resource{namespace: summary.namespace})
		}
		addRecord(&others[summary.namespace].HistoryRecord, &summary.HistoryRecord)
	}
	for _, summary := range others {
		store(summary)
	}
	s.tallies = nil
}

// beginMinute makes the minute of a time the current one, and refills the allowances.
func (s *sorter) beginMinute(ms int64, store func(*record)) {
	s.summarize(store)
	endMs := minuteOf(ms).ToMs
	minutes := int(min(max(endMs-s.endMs, 0)/minuteMs, 10_000))
	for from, u := range s.used {
		a := allowances[from.class].family
		if from.thing == 0 {
			a = allowances[from.class].namespace
		}
		if u.used, u.kept = u.used-minutes*a.perMinute, 0; u.used <= 0 {
			delete(s.used, from)
		}
	}
	s.endMs, s.kept = endMs, 0
}

func minuteOf(ms int64) *logv1.Period {
	from := ms - ms%minuteMs
	return &logv1.Period{FromMs: from, ToMs: from + minuteMs - 1}
}
