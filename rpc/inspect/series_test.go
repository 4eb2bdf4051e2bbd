package inspect

import (
	"fmt"
	"testing"
	"time"
)

func TestSeriesHasGapsAndKeepsAnHour(t *testing.T) {
	s, queue, now := NewSeries(nil, nil), Subject{1, "q"}, time.Unix(1e9, 0)
	var before *Sample
	for _, enqueued := range []int64{-1, 10, 30, -1, 50, 5, 15} { // -1: not in the sample
		now = now.Add(Step)
		latest := &Sample{Taken: now, Queues: Table[Queue]{}}
		if enqueued >= 0 {
			latest.Queues[Key{1, "default", "q"}] = Queue{Enqueued: enqueued}
		}
		s.add(now, sampleFigures(before, latest))
		before = latest
	}
	lines, end := s.Get(queue)
	if got, want := fmt.Sprint(lines[0]), "{enqueued_per_second [NaN NaN 2 NaN NaN NaN 1]}"; got != want || !end.Equal(now) {
		t.Errorf("%s at %v, want %s", got, end, want)
	}
	for i := range 3 * maxSubjects {
		s.add(now, map[Subject][]figure{queue: {{"", float64(i)}, {}, {}, {}}, {2, fmt.Sprint(i)}: {{"short-lived", 1}}})
	}
	lines, _ = s.Get(queue)
	if points := lines[0].Points; len(points) != maxPoints || points[maxPoints-1] != 3*maxSubjects-1 || len(s.lines) > maxSubjects {
		t.Errorf("%d points up to %v, of %d subjects", len(points), points[len(points)-1], len(s.lines))
	}
}

func TestCommitRateIgnoresReplicasThatComeAndGo(t *testing.T) {
	last := counters{at: time.Unix(0, 0), applied: map[uint64]uint64{1: 10, 2: 5000}}
	now := counters{at: time.Unix(10, 0), applied: map[uint64]uint64{1: 30, 4: 9000}}
	if got := nodeFigures(last, now)[0].value; got != 2 {
		t.Errorf("%v commits per second, want 2", got)
	}
}
