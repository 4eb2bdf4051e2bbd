package conclave

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// This file returns jobs that the application never started, so that they keep their attempts.

// unstarted identifies a claim whose job was never started.
type unstarted struct {
	queue   string
	id      JobID
	receipt Token
}

func (j *Job) unstarted() unstarted { return unstarted{j.worker.name, j.ID, j.Receipt} }

// claimRequests tracks what a session still has to learn from the service, or report to it, about
// its claims.
type claimRequests struct {
	mu sync.Mutex // protects the fields below
	// delivered has the highest receipt of each queue that the application has seen.
	delivered map[string]Token
	open      map[*claimRequest]struct{} // the requests that may have unknown jobs
	reports   map[chan struct{}]struct{} // each is closed when its background request has ended
}

type claimRequest struct {
	queue string
	after Token // its jobs have higher receipts
}

// requesting records a claim request. If the session ends before resolved is called, the request
// stays open, and Close looks for its jobs.
func (s *Session) requesting(queue string) (resolved func()) {
	r := &s.claims.requests
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open == nil {
		r.open, r.delivered = make(map[*claimRequest]struct{}), make(map[string]Token)
	}
	request := &claimRequest{queue, r.delivered[queue]}
	r.open[request] = struct{}{}
	return func() {
		if s.lease.Err() == nil {
			r.mu.Lock()
			defer r.mu.Unlock()
			delete(r.open, request)
		}
	}
}

// delivering records that the application gets the jobs with a receipt, from an open request.
func (s *Session) delivering(queue string, receipt Token) {
	r := &s.claims.requests
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delivered[queue] = max(r.delivered[queue], receipt)
}

// report sends the outcome of a claim in the background. It continues for a while after the
// session was closed, and Close waits for it. The returned channel is closed when send has
// returned.
func (s *Session) report(send func(ctx context.Context)) <-chan struct{} {
	r, done := &s.claims.requests, make(chan struct{})
	r.mu.Lock()
	if r.reports == nil {
		r.reports = make(map[chan struct{}]struct{})
	}
	r.reports[done] = struct{}{}
	r.mu.Unlock()
	task := func() {
		ctx, stop := grant.Outlast(s.lease.Ctx, grant.ReleaseTimeout, errStopping)
		defer stop()
		ctx, leave := call.Joined(ctx, s.client.calls.Ctx)
		defer leave()
		send(ctx)
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.reports, done)
		close(done)
	}
	if !s.client.calls.Start(task) {
		task() // fails at once, because the client is closed
	}
	return done
}

// GiveBack returns jobs that the application did not get. It continues in the background if the
// service does not respond promptly.
func (s *Session) giveBack(jobs []*Job, reason string) {
	if len(jobs) == 0 {
		return
	}
	for _, j := range jobs {
		j.end()
	}
	select {
	case <-s.report(func(ctx context.Context) { s.returnClaims(ctx, each(jobs, (*Job).unstarted), reason) }):
	case <-time.After(grant.UndoTimeout):
	}
}

// returnClaims nacks claims without counting their attempts.
func (s *Session) returnClaims(ctx context.Context, claims []unstarted, reason string) {
	inParallel(claims, func(c unstarted) {
		_, err := s.client.Queue(c.queue).Nack(ctx, c.id, c.receipt, NotFailed(), WithReason(reason))
		if err != nil && !isGone(err) {
			s.client.warnOfJob("job: returning an unstarted job failed; the attempt may count", c.queue, c.id, err)
		}
	})
}

// settleClaims runs in Close, after the session has ended here and before its lease is revoked,
// which counts an attempt for each remaining claim. It keeps the claims among the busy grants.
func (s *Session) settleClaims(ctx context.Context, busy []*grant.Grant) {
	ctx, cancel := context.WithTimeout(ctx, grant.ReleaseTimeout)
	defer cancel()
	r := &s.claims.requests
	r.mu.Lock()
	reports, open := slices.Collect(maps.Keys(r.reports)), slices.Collect(maps.Keys(r.open))
	r.mu.Unlock()
	for _, done := range reports {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
	known := s.claims.jobs()
	claims := append(blameless(known), s.undelivered(ctx, open, known)...)
	for _, g := range busy {
		if key := g.CurrentKey(); key.Kind == conclavev1.Lost_KIND_CLAIM {
			claims = slices.DeleteFunc(claims, func(c unstarted) bool { return c == unstarted{key.Name, JobID(key.Job), Token(key.Token)} })
		}
	}
	s.returnClaims(ctx, claims, "the worker closed its session")
}

// blameless returns the claims that cannot be the reason why a session is closed. The others cost
// an attempt, so that a job that makes its worker exit is dead-lettered in the end.
//
// The SDK cannot see when the application starts a job of a batch. It assumes that of the first
// unfinished one, and knows it of those whose Context, Guard or Progress was called.
func blameless(jobs []*Job) (claims []unstarted) {
	type batch struct {
		queue   string
		receipt Token
	}
	slices.SortFunc(jobs, func(a, b *Job) int { return a.position - b.position })
	seen := make(map[batch]bool)
	for _, j := range jobs {
		in := batch{j.worker.name, j.Receipt}
		first := !seen[in]
		seen[in] = true
		started, work := j.progress()
		stopping := work != nil && work.Err() != nil && !errors.Is(context.Cause(work), ErrSessionClosed)
		if stopping || !started && !first {
			claims = append(claims, j.unstarted())
		}
	}
	return claims
}

// undelivered returns the claims of requests that were still open when the session ended. Later
// requests may have delivered their jobs, which are known.
func (s *Session) undelivered(ctx context.Context, open []*claimRequest, known []*Job) (claims []unstarted) {
	if len(open) == 0 {
		return nil
	}
	delivered := make(map[unstarted]bool, len(known))
	for _, j := range known {
		delivered[j.unstarted()] = true
	}
	grants, err := s.Grants(ctx)
	if err != nil {
		s.client.calls.Log.Warn("session: listing the claims failed; a job in transit may lose an attempt", "session", s.id, "error", err)
	}
	for _, g := range grants {
		claim, requested := unstarted{g.Name, g.Job, g.Token}, func(r *claimRequest) bool { return r.queue == g.Name && g.Token > r.after }
		if g.Kind == GrantClaim && !delivered[claim] && slices.ContainsFunc(open, requested) {
			claims = append(claims, claim)
		}
	}
	return claims
}

// warnOfJob logs a failure that no caller gets as an error. It never blocks, and uses
// slog.Default if the client has no logger.
func (c *Client) warnOfJob(message, queue string, id JobID, err error) {
	c.calls.Warnings.Warn(message, "queue", queue, "job", id, "error", err)
}
