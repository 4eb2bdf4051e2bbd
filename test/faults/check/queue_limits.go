package check

import (
	"cmp"
	"slices"
	"time"

	"github.com/conclavehq/conclave/test/faults/history"
)

// checkQueueLimits proves of the queue with limits:
//
//   - at no time do more handlers have a current claim than the queue or their lane allows, nor two for one job;
//   - between any two reads, no more jobs were claimed than the rate allows, and none within one pause.
//
// There is no tolerance: a handler counts only until its claim was last seen to be current.
func checkQueueLimits(b *book, t *tally) {
	var runs, counts []int
	for i := range b.records {
		switch b.records[i].Kind {
		case history.JobRan:
			runs = append(runs, i)
		case history.ClaimsCounted:
			counts = append(counts, i)
		}
	}
	checkRunning(b, t, runs)
	checkClaimCounts(b, t, counts)
}

func checkRunning(b *book, t *tally, runs []int) {
	slices.SortStableFunc(runs, func(x, y int) int { return cmp.Compare(b.records[x].Call, b.records[y].Call) })
	var running []int
	for _, i := range runs {
		t.checked(i)
		r, inLane := &b.records[i], 1
		running = slices.DeleteFunc(running, func(other int) bool { return b.records[other].Return <= r.Call })
		for _, other := range running {
			if b.records[other].Job == r.Job {
				t.violation([]int{i, other}, "T5: two handlers ran job %d at once", r.Job)
			}
			if r.Value != "" && b.records[other].Value == r.Value {
				inLane++
			}
		}
		if running = append(running, i); len(running) > history.MaxRunning {
			t.violation(slices.Clone(running), "Q16: %d jobs ran at a limit of %d", len(running), history.MaxRunning)
		}
		if inLane > history.MaxRunningPerLane {
			t.violation(slices.Clone(running), "Q16: %d jobs of lane %q ran at a limit of %d", inLane, r.Value, history.MaxRunningPerLane)
		}
	}
}

// checkClaimCounts compares the reads of one client. The count is cumulative, so no claim falls between them.
func checkClaimCounts(b *book, t *tally, counts []int) {
	// excess is how far a count is above the rate since the run began.
	excess := func(count int64, at time.Duration) float64 {
		return float64(count) - history.MaxRate*(at+drift(at)).Seconds()
	}
	lowest := -1
	for n, i := range counts {
		t.checked(i)
		r := &b.records[i]
		if n == 0 {
			lowest = i
			continue
		}
		if last := &b.records[counts[n-1]]; r.Value != "" && r.Value == last.Value && r.Token > last.Token {
			t.violation([]int{i, counts[n-1]}, "Q16: %d jobs were claimed during a pause", r.Token-last.Token)
		}
		// Claims can get their log clock before the first read and be committed after it, but only one for each slot.
		from := &b.records[lowest]
		if excess(r.Token, r.Return)-excess(from.Token, from.Call) > history.MaxBurst+history.MaxRunning {
			t.violation([]int{i, lowest}, "Q19: %d jobs were claimed in %v at a rate of %d per second", r.Token-from.Token, r.Return-from.Call, history.MaxRate)
		}
		if excess(r.Token, r.Call) < excess(from.Token, from.Call) {
			lowest = i
		}
	}
}
