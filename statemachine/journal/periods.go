package journal

import (
	"cmp"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// maxPeriods is the length to which coarsen shortens a list.
const maxPeriods = 64

// periods is sorted, and has no overlaps. The functions of this file do not change their arguments.
type periods = []*logv1.Period

// widen returns a period that includes a time. p may be nil.
func widen(p *logv1.Period, ms int64) *logv1.Period {
	switch {
	case p == nil:
		return &logv1.Period{FromMs: ms, ToMs: ms}
	case ms < p.FromMs || ms > p.ToMs:
		return &logv1.Period{FromMs: min(p.FromMs, ms), ToMs: max(p.ToMs, ms)}
	}
	return p
}

// union returns the times that are in either list. These need not be sorted.
func union(a, b periods) (all periods) {
	for _, p := range slices.SortedFunc(slices.Values(slices.Concat(a, b)), func(a, b *logv1.Period) int { return cmp.Compare(a.FromMs, b.FromMs) }) {
		if last := len(all) - 1; last >= 0 && p.FromMs <= all[last].ToMs+1 {
			all[last] = widen(all[last], p.ToMs)
		} else {
			all = append(all, p)
		}
	}
	return all
}

func intersection(a, b periods) (both periods) {
	for _, p := range a {
		for _, q := range b {
			if from, to := max(p.FromMs, q.FromMs), min(p.ToMs, q.ToMs); from <= to {
				both = append(both, &logv1.Period{FromMs: from, ToMs: to})
			}
		}
	}
	return both
}

// coarsen joins the nearest periods of a long list.
func coarsen(all periods) periods {
	if len(all) <= maxPeriods {
		return all
	}
	distances := make([]int64, len(all)-1)
	for i := range distances {
		distances[i] = all[i+1].FromMs - all[i].ToMs
	}
	limit := slices.Sorted(slices.Values(distances))[len(all)-maxPeriods-1]
	joined := periods{all[0]}
	for i, p := range all[1:] {
		if distances[i] <= limit {
			joined[len(joined)-1] = widen(joined[len(joined)-1], p.ToMs)
		} else {
			joined = append(joined, p)
		}
	}
	return joined
}

// since omits the periods that end before a time.
func since(all periods, ms int64) periods {
	return slices.DeleteFunc(slices.Clone(all), func(p *logv1.Period) bool { return p.ToMs < ms })
}

func contains(all periods, ms int64) bool {
	return slices.ContainsFunc(all, func(p *logv1.Period) bool { return p.FromMs <= ms && ms <= p.ToMs })
}
