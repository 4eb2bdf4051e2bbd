package inspect

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/stats"
)

const (
	// Step is the time between two points of a series.
	Step = 10 * time.Second
	// maxPoints is the number of points in an hour.
	maxPoints = int(time.Hour / Step)
)

// Line has the points of one figure, oldest first. NaN is a gap.
type Line struct {
	Name   string
	Points []float32
}

// Subject is what a series is about: the node if it is zero, or else a namespace or one of its queues.
type Subject struct {
	NamespaceID uint32
	Queue       string
}

// Series keeps an hour of some figures in memory. Only the resources with their own rows in a Sample
// have any, which bounds that memory. It is safe for concurrent use.
type Series struct {
	cluster Cluster
	sampler *Sampler

	mu     sync.Mutex // protects the fields below
	end    time.Time
	points int
	lines  map[Subject][]Line
}

// NewSeries returns series that stay empty before Run.
func NewSeries(c Cluster, from *Sampler) *Series {
	return &Series{cluster: c, sampler: from, lines: make(map[Subject][]Line)}
}

// Get returns the lines of some subjects, and the time of their last point.
func (s *Series) Get(subjects ...Subject) (lines []Line, end time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, of := range subjects {
		for _, line := range s.lines[of] {
			lines = append(lines, Line{line.Name, slices.Clone(line.Points)})
		}
	}
	return lines, s.end
}

// figure is the value of a line at one time.
type figure struct {
	name  string
	value float64
}

// counters are the node's totals at one time.
type counters struct {
	at time.Time
	// applied has the indexes of the open replicas, by shard.
	applied map[uint64]uint64
	latency stats.Counts
}

// Run adds points until ctx is done.
func (s *Series) Run(ctx context.Context) {
	ticker := time.NewTicker(Step)
	defer ticker.Stop()
	var before, latest *Sample
	for last := s.count(); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if sample := s.sampler.Latest(); sample != latest { // a large state is sampled less often
			before, latest = latest, sample
		}
		now, figures := s.count(), sampleFigures(before, latest)
		figures[Subject{}] = nodeFigures(last, now)
		if len(last.applied) == 0 { // the replicas were not open yet
			figures[Subject{}][0].value = math.NaN()
		}
		for range min(max(int(now.at.Sub(last.at).Round(Step)/Step)-1, 0), maxPoints) { // the process was paused
			s.add(now.at, nil)
		}
		s.add(now.at, figures)
		last = now
	}
}

func (s *Series) count() counters {
	c := counters{at: time.Now(), applied: make(map[uint64]uint64), latency: s.cluster.Stats().Proposals.Latency.Counts()}
	for _, shard := range s.cluster.Status().Shards {
		if shard.Applied > 0 {
			c.applied[shard.Shard] = shard.Applied
		}
	}
	return c
}

func nodeFigures(last, now counters) []figure {
	p99 := math.NaN()
	if d, ok := now.latency.Quantile(last.latency, 0.99); ok {
		p99 = d.Seconds()
	}
	var before, after uint64
	for shard, applied := range now.applied {
		if earlier, known := last.applied[shard]; known { // replicas come and go
			before, after = before+earlier, after+applied
		}
	}
	return []figure{{"commits_per_second", rate(int64(before), int64(after), now.at.Sub(last.at))}, {"commit_p99_seconds", p99}}
}

func sampleFigures(before, latest *Sample) map[Subject][]figure {
	figures := make(map[Subject][]figure)
	for key, row := range latest.Namespaces {
		if key.NamespaceID != 0 {
			figures[Subject{NamespaceID: key.NamespaceID}] = []figure{
				{"sessions", float64(row.Leases)}, {"locks", float64(row.Locks)}, {"lock_waiters", float64(row.LockWaiters)},
			}
		}
	}
	for key, row := range latest.Queues {
		if key.Name == "" {
			continue
		}
		var earlier Queue
		var elapsed time.Duration
		if found := false; before != nil {
			if earlier, found = before.Queues[key]; found {
				elapsed = latest.Taken.Sub(before.Taken)
			}
		}
		figures[Subject{key.NamespaceID, key.Name}] = []figure{
			{"enqueued_per_second", rate(earlier.Enqueued, row.Enqueued, elapsed)}, {"acked_per_second", rate(earlier.Acked, row.Acked, elapsed)},
			{"failed_per_second", rate(earlier.Failed, row.Failed, elapsed)}, {"oldest_ready_seconds", row.Oldest.Seconds()},
		}
	}
	return figures
}

// rate is NaN without an earlier total, and if the total was reset.
func rate(earlier, total int64, elapsed time.Duration) float64 {
	if elapsed <= 0 || total < earlier {
		return math.NaN()
	}
	return float64(total-earlier) / elapsed.Seconds()
}

// maxSubjects leaves room for subjects that are missing for a while, as during an election.
const maxSubjects = 2 * (1 + MaxNamespaces + MaxNames)

// add adds a point to all lines. A subject without figures gets a gap.
func (s *Series) add(now time.Time, figures map[Subject][]figure) {
	s.mu.Lock()
	defer s.mu.Unlock()
	gap := float32(math.NaN())
	for of, values := range figures {
		for i := len(s.lines[of]); i < len(values); i++ {
			s.lines[of] = append(s.lines[of], Line{values[i].name, slices.Repeat([]float32{gap}, s.points)})
		}
	}
	s.end, s.points = now, min(s.points+1, maxPoints)
	for of, lines := range s.lines {
		values := figures[of]
		for i := range lines {
			line, point := &lines[i], gap
			if values != nil {
				point = float32(values[i].value)
			}
			line.Points = append(slices.Delete(line.Points, 0, len(line.Points)+1-s.points), point)
		}
		if values == nil && len(s.lines) > maxSubjects {
			delete(s.lines, of)
		}
	}
}
