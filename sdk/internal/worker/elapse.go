package worker

import (
	"context"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/api/procedures"
	"github.com/conclavehq/conclave/internal/api/sessions"
	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// This file is test support: it lets package conclavetest advance the time of a session's claims.

// Left returns how long all claims last without an extension, at most limit. That includes the claims in transit.
func (s *Session) Left(limit time.Duration) time.Duration {
	// The order matters: an awaited claim becomes a job before it is no longer awaited.
	left := s.awaited.left(limit, s.lease.Deadline.Grace)
	for _, j := range s.keeper.jobs() {
		if claim := j.deadline.Left(); claim > 0 {
			left = min(left, claim)
		}
	}
	return left
}

// Renew extends all claims, and waits for the responses that are due.
func (s *Session) Renew(ctx context.Context) error {
	s.keeper.extendAll(s.keeper.jobs())
	return s.settleClaimRequests(ctx)
}

// awaitedClaims are the requests for claims of a session that have no response yet. Only
// a test that makes time pass has to know them: a claim may end before its response arrives.
type awaitedClaims struct {
	mu   sync.Mutex // protects the fields below
	open map[*awaitedClaim]struct{}
	// shortest is the least duration of all claims so far, or 0 before the first request. A worker is
	// likely to request its next claim soon, and should get a job when the job is due.
	shortest time.Duration
}

type awaitedClaim struct {
	sent grant.Stamp
	// renewals counts the renewals since sent, and arrived is the time of the second renewal. By then the service
	// usually has the request. Before, the request may have been in transit while much time passed.
	renewals int
	arrived  grant.Stamp
	claimFor time.Duration
	wait     time.Duration // how long the service may take
	queue    string
	answered chan struct{}
}

// awaitClaims notes a request for claims that is about to be sent. The caller calls answered
// when the session's keeper has the claims of the response.
func (s *Session) awaitClaims(queue string, claimFor, wait time.Duration) (answered func()) {
	answered = func() {}
	a := &s.awaited
	sessions.Between(s.lease.Deadline.Now().Cluster, func() {
		claim := &awaitedClaim{sent: s.lease.Deadline.Now(), claimFor: claimFor, wait: wait, queue: queue, answered: make(chan struct{})}
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.open == nil {
			a.open, a.shortest = make(map[*awaitedClaim]struct{}), claimFor
		}
		a.open[claim] = struct{}{}
		a.shortest = min(a.shortest, claimFor)
		answered = func() {
			a.mu.Lock()
			defer a.mu.Unlock()
			delete(a.open, claim)
			close(claim.answered)
		}
	})
	return answered
}

// left returns how long the claims last that may have been granted, at most limit.
func (a *awaitedClaims) left(limit, grace time.Duration) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.shortest > 0 {
		limit = min(limit, a.shortest-grant.Margin(a.shortest, grace))
	}
	for claim := range a.open {
		left := claim.claimFor - grant.Margin(claim.claimFor, grace) - claim.sent.Age()
		if left > 0 { // a claim that has expired in transit is given up
			limit = min(limit, left)
		}
	}
	return limit
}

// settleClaimRequests waits for the responses that are due. A request that arrived late is still
// waiting on the server, where only real time passes meanwhile, so its wait is ended. CancelRequest
// would also take back the jobs of a response in transit.
func (s *Session) settleClaimRequests(ctx context.Context) error {
	for _, claim := range s.awaited.overdue(s.lease.Deadline.Now()) {
		for delay := grant.UndoPause; pause.Unless(ctx, claim.answered, delay); delay = min(2*delay, call.BackoffLast) {
			if claim.wait == 0 {
				continue
			}
			req := &conclavev1.CancelClaimRequest{Namespace: s.calls.NamespaceAddress(), Queue: claim.queue, LeaseId: s.lease.ID()}
			if _, err := call.Mutate(ctx, s.calls, procedures.CancelClaim, req, &req.RequestId); err != nil {
				s.calls.Log.Debug("canceling an overdue wait for jobs", "error", err)
			}
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// overdue counts a renewal, and returns the requests that must have been answered by now.
func (a *awaitedClaims) overdue(now grant.Stamp) (claims []*awaitedClaim) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for claim := range a.open {
		if claim.renewals++; claim.renewals == 2 {
			claim.arrived = now
		}
		if claim.renewals >= 2 && claim.arrived.Age() >= claim.wait {
			claims = append(claims, claim)
		}
	}
	return claims
}
