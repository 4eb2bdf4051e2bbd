package conclave

import (
	"context"
	"sync"
	"time"

	"github.com/conclavehq/conclave/internal/api/sessions"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// This file is test support: it lets package conclavetest advance the time of a session.

// elapsing is a session as sessions.Session: a test can make time pass for it.
type elapsing struct {
	session   *Session
	clusterID uint64
}

func (e elapsing) ClusterID() uint64   { return e.clusterID }
func (e elapsing) Endpoints() []string { return e.session.client.Endpoints() }

func (e elapsing) Left() time.Duration {
	s := e.session
	left := s.lease.Deadline.Left()
	if left == 0 {
		return 0
	}
	// The order matters: an awaited claim becomes a job before it is no longer awaited.
	left = s.awaited.left(left, s.lease.Deadline.Grace)
	for _, j := range s.claims.jobs() {
		if claim := j.deadline.Left(); claim > 0 {
			left = min(left, claim)
		}
	}
	return left
}

func (e elapsing) Look() { e.session.lease.CheckDeadlines() }

func (e elapsing) Renew(ctx context.Context) error {
	s := e.session
	sent := s.lease.Deadline.Now()
	renewed, err := s.client.renewLease(ctx, s.id)
	if err == nil {
		err = s.lease.Confirm(ctx, s.lease.Grants.Snapshot())
	}
	if err != nil {
		s.lease.Keeper.Check() // ends the session if the lease is gone
		return err
	}
	s.lease.Deadline.Extend(sent, renewed.ttl)
	s.claims.extendAll(s.claims.jobs())
	return s.settleClaimRequests(ctx)
}

// awaitedClaims are the requests for claims of a session that have no answer yet. Only
// a test that makes time pass has to know them: a claim may end before its answer is here.
type awaitedClaims struct {
	mu   sync.Mutex // protects the fields below
	open map[*awaitedClaim]struct{}
	// shortest is that of all claims so far, 0 if there was none. A worker is likely to ask
	// for the next one soon, and should get it when it is due.
	shortest time.Duration
}

type awaitedClaim struct {
	sent grant.Stamp
	// renewals since then. By the second one, at arrived, the service usually has the request:
	// before, it may have been in transit while much time passed.
	renewals int
	arrived  grant.Stamp
	claimFor time.Duration
	wait     time.Duration               // how long the service may take
	withdraw func(context.Context) error // cancels the wait; nil if the request does not wait
	answered chan struct{}
}

// awaitClaims notes a request for claims that is about to be sent. The caller calls answered
// when the claims of the answer are those of the session.
func (s *Session) awaitClaims(claimFor, wait time.Duration, withdraw func(context.Context) error) (answered func()) {
	answered = func() {}
	a := &s.awaited
	sessions.Between(s.lease.Deadline.Now().Cluster, func() {
		claim := &awaitedClaim{sent: s.lease.Deadline.Now(), claimFor: claimFor, wait: wait, withdraw: withdraw, answered: make(chan struct{})}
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
		if left > 0 { // else it would be given up
			limit = min(limit, left)
		}
	}
	return limit
}

// settleClaimRequests waits for the responses that are due. A request that arrived late is still
// waiting on the server, where only real time passes meanwhile, so its wait is canceled.
func (s *Session) settleClaimRequests(ctx context.Context) error {
	for _, claim := range s.awaited.overdue(s.lease.Deadline.Now()) {
		for delay := grant.UndoPause; pause.Unless(ctx, claim.answered, delay); delay = min(2*delay, call.BackoffLast) {
			if claim.withdraw == nil {
				continue
			}
			if err := claim.withdraw(ctx); err != nil {
				s.client.calls.Log.Debug("canceling an overdue wait for jobs", "error", err)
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
