package conclave

import (
	"context"
	"time"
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
	return s.claims.Left(left)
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
	return s.claims.Renew(ctx)
}
