package worker

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// This file returns jobs that the application never started, so that they keep their attempts.

// unstarted identifies a claim whose job was never started.
type unstarted struct {
	queue   string
	id      uint64
	receipt int64
}

func (j *Job) unstarted() unstarted { return unstarted{j.worker.name, j.id, j.receipt} }

// claimRequests tracks what a session still has to learn from the service, or report to it, about
// its claims.
type claimRequests struct {
	mu sync.Mutex // protects the fields below
	// delivered has the highest receipt of each queue that the application has seen.
	delivered map[string]int64
	open      map[*claimRequest]struct{} // the requests that may have unknown jobs
	reports   map[chan struct{}]struct{} // each channel is closed when its background request has ended
}

type claimRequest struct {
	queue string
	after int64 // the request's jobs have higher receipts
}

// requesting records a claim request. If the session ends before resolved is called, the request
// stays open, and Settle looks for its jobs.
func (s *Session) requesting(queue string) (resolved func()) {
	r := &s.requests
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.open == nil {
		r.open, r.delivered = make(map[*claimRequest]struct{}), make(map[string]int64)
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
func (s *Session) delivering(queue string, receipt int64) {
	r := &s.requests
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delivered[queue] = max(r.delivered[queue], receipt)
}

// report sends the outcome of a claim in the background. The request continues for a while after the
// session was closed, and Settle waits for it. The returned channel is closed when send has
// returned.
func (s *Session) report(send func(ctx context.Context)) <-chan struct{} {
	r, done := &s.requests, make(chan struct{})
	r.mu.Lock()
	if r.reports == nil {
		r.reports = make(map[chan struct{}]struct{})
	}
	r.reports[done] = struct{}{}
	r.mu.Unlock()
	task := func() {
		ctx, stop := grant.Outlast(s.lease.Ctx, grant.ReleaseTimeout, s.stopping)
		defer stop()
		ctx, leave := call.Joined(ctx, s.calls.Ctx)
		defer leave()
		send(ctx)
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.reports, done)
		close(done)
	}
	if !s.calls.Start(task) {
		task() // fails at once, because the client is closed
	}
	return done
}

// giveBack returns jobs that the application did not get. It continues in the background if the
// service does not respond promptly.
func (s *Session) giveBack(jobs []*Job, reason string) {
	if len(jobs) == 0 {
		return
	}
	claims := make([]unstarted, len(jobs))
	for i, j := range jobs {
		j.end()
		claims[i] = j.unstarted()
	}
	select {
	case <-s.report(func(ctx context.Context) { s.returnClaims(ctx, claims, reason) }):
	case <-time.After(grant.UndoTimeout):
	}
}

// returnClaims nacks claims without counting their attempts.
func (s *Session) returnClaims(ctx context.Context, claims []unstarted, reason string) {
	call.InParallel(claims, func(c unstarted) {
		req := &conclavev1.NackJobRequest{
			Namespace: s.calls.NamespaceAddress(), Queue: c.queue, JobId: c.id, Receipt: c.receipt, NotFailed: true, Reason: reason,
		}
		_, err := call.Mutate(ctx, s.calls, procedures.NackJob, req, &req.RequestId)
		if err != nil && !isGone(err) {
			s.warnOfJob("job: returning an unstarted job failed; the attempt may count", c.queue, c.id, err)
		}
	})
}

// Settle returns the unstarted jobs of a closed session. It runs before the lease is revoked, because a
// revocation counts an attempt for each remaining claim. It keeps the claims among the busy grants.
func (s *Session) Settle(ctx context.Context, busy []*grant.Grant) {
	ctx, cancel := context.WithTimeout(ctx, grant.ReleaseTimeout)
	defer cancel()
	r := &s.requests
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
	known := s.keeper.jobs()
	claims := append(blameless(known), s.undelivered(ctx, open, known)...)
	for _, g := range busy {
		if key := g.CurrentKey(); key.Kind == conclavev1.Lost_KIND_CLAIM {
			claims = slices.DeleteFunc(claims, func(c unstarted) bool { return c == unstarted{key.Name, key.Job, key.Token} })
		}
	}
	s.returnClaims(ctx, claims, "the worker closed its session")
}

// blameless returns the claims that cannot be the reason why a session is closed. Each other claim costs
// an attempt, so that a job that makes its worker exit is dead-lettered in the end.
//
// The SDK cannot see when the application starts a job of a batch. It assumes that the first
// unfinished job has started, and knows that a job has started once its Context, Guard or Progress was called.
func blameless(jobs []*Job) (claims []unstarted) {
	type batch struct {
		queue   string
		receipt int64
	}
	slices.SortFunc(jobs, func(a, b *Job) int { return a.position - b.position })
	seen := make(map[batch]bool)
	for _, j := range jobs {
		in := batch{j.worker.name, j.receipt}
		first := !seen[in]
		seen[in] = true
		started, work := j.progress()
		stopping := work != nil && work.Err() != nil && !fault.Is(context.Cause(work), fault.SessionClosed, fault.Closed)
		if stopping || !started && !first {
			claims = append(claims, j.unstarted())
		}
	}
	return claims
}

// undelivered returns the claims of requests that were still open when the session ended. It
// omits the known jobs, which later requests have delivered.
func (s *Session) undelivered(ctx context.Context, open []*claimRequest, known []*Job) (claims []unstarted) {
	if len(open) == 0 {
		return nil
	}
	delivered := make(map[unstarted]bool, len(known))
	for _, j := range known {
		delivered[j.unstarted()] = true
	}
	grants, err := s.lease.ListGrants(ctx)
	if err != nil {
		s.calls.Log.Warn("session: listing the claims failed; a job in transit may lose an attempt", "session", s.lease.ID(), "error", err)
	}
	for _, g := range grants {
		claim, requested := unstarted{g.Name, g.Job, g.Token}, func(r *claimRequest) bool { return r.queue == g.Name && g.Token > r.after }
		if g.Kind == conclavev1.Lost_KIND_CLAIM && !delivered[claim] && slices.ContainsFunc(open, requested) {
			claims = append(claims, claim)
		}
	}
	return claims
}
