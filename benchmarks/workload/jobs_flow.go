package workload

import (
	"context"
	"strconv"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	// runningLimit and limitedJob allow 400 jobs a second.
	runningLimit = 40
	limitedJob   = 100 * time.Millisecond
	// laneJobs is the backlog for any number of lanes.
	laneJobs = 200_000
)

// flowControl measures a limit on running jobs, and lanes.
func flowControl() []Workload {
	limited := func(name, library, peer string) Workload {
		return Workload{
			Name: name + "-limit", Title: "Limit of 40, jobs of 100 ms, TypeScript", Peer: peer, Against: library,
			Figures: []Figure{jobsPerSecond}, Run: workInNode(2000, 2*runningLimit, runningLimit, limitedJob),
		}
	}
	return []Workload{
		limited("bullmq", "BullMQ", "redis"),
		limited("pg-boss", "pg-boss", "postgres"),
		{
			Name: "lanes-many", Title: "Claim and ack with 100,000 lanes", Alone: true, Run: compareLanes,
			Figures: []Figure{extra("lanes_ratio", "node CPU time ÷ that with 10 lanes", "")},
		},
		{
			Name: "lanes-newcomer", Title: "A new lane behind 1,000,000 jobs", Alone: true,
			Run:     func(ctx context.Context, b *Bench) error { return withStage(ctx, b, newcomer) },
			Figures: []Figure{extra("jobs_ahead", "jobs claimed before its first", "")},
		},
	}
}

func (s *stage) enqueueInLanes(jobs, lanes int) error {
	return s.transact(jobs, func(i int) conclave.Op {
		return conclave.OpEnqueue(backlog, []byte(valueOf(100)), conclave.WithLane(strconv.Itoa(i%lanes)))
	})
}

func compareLanes(ctx context.Context, b *Bench) error {
	claims := scalingCase{calls: 500, prepare: func(s *stage, lanes int) (operation, error) {
		if err := s.enqueueInLanes(laneJobs, lanes); err != nil {
			return nil, err
		}
		session, err := s.session()
		return func() error { return s.finish(session, 100) }, err
	}}
	few, err := claims.measure(ctx, b, 10)
	if err != nil {
		return err
	}
	if err := b.Cluster.Reset(ctx); err != nil {
		return err
	}
	many, err := claims.measure(ctx, b, 100_000)
	b.Extra["lanes_ratio"] = float64(many) / float64(few)
	return err
}

// newcomer adds a job while one lane has all slots, and then frees them one at a time.
func newcomer(s *stage) error {
	queue := s.Queue(backlog)
	if err := queue.Set(s.ctx, conclave.MaxRunning(runningLimit)); err != nil {
		return err
	}
	if err := s.enqueueInLanes(1_000_000, 1); err != nil {
		return err
	}
	session, err := s.session()
	if err != nil {
		return err
	}
	running, err := s.claim(session, runningLimit)
	if err != nil {
		return err
	}
	id, err := queue.Enqueue(s.ctx, nil, conclave.WithLane("new"))
	if err != nil {
		return err
	}
	for ahead := 0; ; ahead++ {
		if err := running[0].Ack(s.ctx); err != nil {
			return err
		}
		if running, err = s.claim(session, 1); err != nil || running[0].ID == id {
			s.bench.Extra["jobs_ahead"] = float64(ahead)
			return err
		}
	}
}
