package overview

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestTopIsTheBeginningOfTheSortedValues(t *testing.T) {
	for n := range 200 {
		values, first := rand.Perm(n), top[int]{limit: 1 + n%7, compare: cmp.Compare[int]}
		for _, v := range values {
			if first.add(v); len(first.values) > 2*first.limit {
				t.Fatalf("it keeps %d values", len(first.values))
			}
		}
		if got, want := first.sorted(), slices.Sorted(slices.Values(values))[:min(n, first.limit)]; !slices.Equal(got, want) || first.total != int64(n) {
			t.Fatalf("of %v: %v and a total of %d", values, got, first.total)
		}
	}
}
