package workload

import (
	"context"

	conclave "github.com/conclavehq/conclave/sdk"
)

const (
	backlog = "backlog"
	// claimBatch is the most jobs that one request claims.
	claimBatch = 1000
)

func (s *stage) enqueue(n int) error {
	return s.transact(n, func(int) conclave.Op { return conclave.OpEnqueue(backlog, []byte(valueOf(100))) })
}

// withBacklog enqueues n jobs, and returns a session to work on them.
func (s *stage) withBacklog(n int) (*conclave.Session, error) {
	if err := s.enqueue(n); err != nil {
		return nil, err
	}
	return s.session()
}

// claim claims n jobs.
func (s *stage) claim(session *conclave.Session, n int) (jobs []*conclave.Job, err error) {
	for len(jobs) < n && err == nil {
		var some []*conclave.Job
		some, err = session.Worker(backlog).Claim(s.ctx, min(n-len(jobs), claimBatch))
		jobs = append(jobs, some...)
	}
	return jobs, err
}

// finish claims and acknowledges n jobs.
func (s *stage) finish(session *conclave.Session, n int) error {
	jobs, err := s.claim(session, n)
	if err != nil {
		return err
	}
	return parallel(s.ctx, n, func(ctx context.Context, i int) error { return jobs[i].Ack(ctx) })
}

func enqueueBacklog(s *stage, n int) (operation, error) {
	return func() error { return s.enqueue(n) }, nil
}

func claimAndAck(s *stage, n int) (operation, error) {
	session, err := s.withBacklog(n)
	return func() error { return s.finish(session, 100) }, err
}

func claimAll(s *stage, n int) (operation, error) {
	session, err := s.withBacklog(n)
	return func() error {
		_, err := s.claim(session, n)
		return err
	}, err
}

func emptyQueueStats(s *stage, n int) (operation, error) {
	session, err := s.withBacklog(n)
	if err != nil {
		return nil, err
	}
	return func() error {
		stats, err := s.Queue(backlog).Stats(s.ctx)
		if err != nil {
			return err
		}
		return expect("ready jobs", int(stats.Ready), 0, nil)
	}, s.finish(session, n)
}

// endWithClaims lasts until all jobs are ready again.
func endWithClaims(s *stage, n int) (operation, error) {
	session, err := s.withBacklog(n)
	if err != nil {
		return nil, err
	}
	_, err = s.claim(session, n)
	return func() error {
		if _, err := s.RevokeLease(s.ctx, session.ID(), ""); err != nil {
			return err
		}
		return s.until(func() (bool, error) {
			stats, err := s.Queue(backlog).Stats(s.ctx)
			return err == nil && stats.Claimed == 0, err
		})
	}, err
}
