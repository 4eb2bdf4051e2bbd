package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// silences are the times in which nobody's write was acknowledged for longer than
// Options.Outage, or Options.Fault, with their sum up to each, so that a part of them
// can be asked. A simulation also records when the cluster was serving, and those times are no silence.
type silences struct {
	from, to, sum []time.Duration
}

func (b *book) silences() *silences {
	var returns []time.Duration
	serving := new(silences)
	for i := range b.records {
		if r := &b.records[i]; r.Kind == history.Serving {
			serving.add(r.Call, r.Return)
		} else if acknowledged(r) {
			returns = append(returns, b.records[i].Return)
		}
	}
	slices.Sort(returns)
	returns = append(returns, b.last)
	s, faults := new(silences), b.faults()
	var before time.Duration
	for _, at := range returns {
		least := b.opt.Outage
		if faults.between(before, at) > 0 {
			least = min(least, b.opt.Fault)
		}
		if at-before > least {
			s.addExcept(before, at, serving)
		}
		before = at
	}
	return s
}

// add appends an interval that follows all others.
func (s *silences) add(from, to time.Duration) {
	sum := to - from
	if n := len(s.sum); n > 0 {
		sum += s.sum[n-1]
	}
	s.from, s.to, s.sum = append(s.from, from), append(s.to, to), append(s.sum, sum)
}

// addExcept adds the parts of an interval that are outside of except.
func (s *silences) addExcept(from, to time.Duration, except *silences) {
	for n, _ := slices.BinarySearch(except.to, from); n < len(except.to) && except.from[n] < to; n++ {
		if from < except.from[n] {
			s.add(from, except.from[n])
		}
		from = except.to[n]
	}
	if from < to {
		s.add(from, to)
	}
}

// faults are the times in which a fault was at work, in the same form.
func (b *book) faults() *silences {
	s := new(silences)
	var since time.Duration
	atWork := 0
	for _, i := range b.injections() {
		switch r := &b.records[i]; {
		case r.Kind == history.FaultBegun && atWork == 0:
			atWork, since = 1, r.Call
		case r.Kind == history.FaultBegun:
			atWork++
		case atWork == 1:
			atWork = 0
			s.add(since, max(since, r.Return))
		case atWork > 1:
			atWork--
		}
	}
	if atWork > 0 {
		s.add(since, max(since, b.last))
	}
	return s
}

// injections are the records of faults in order of time.
func (b *book) injections() []int {
	var records []int
	for i := range b.records {
		if k := b.records[i].Kind; k == history.FaultBegun || k == history.FaultEnded {
			records = append(records, i)
		}
	}
	slices.SortStableFunc(records, func(x, y int) int { return cmp.Compare(b.records[x].Return, b.records[y].Return) })
	return records
}

// before is how long it was silent before a moment.
func (s *silences) before(moment time.Duration) time.Duration {
	n, _ := slices.BinarySearch(s.to, moment) // the first that ends at or after it
	var sum time.Duration
	if n > 0 {
		sum = s.sum[n-1]
	}
	if n < len(s.from) && s.from[n] < moment {
		sum += moment - s.from[n]
	}
	return sum
}

// between is how long it was silent from one moment to another.
func (s *silences) between(from, to time.Duration) time.Duration {
	return s.before(to) - s.before(from)
}
