package conclave

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Nodes that predate grant checks ignore them. This file gets the same result from the calls that
// those nodes have, with the permissions that it took to get each grant.

const (
	// legacyChecks is how many grants of one request are checked concurrently.
	legacyChecks = 128
	// legacyOwnsShown is where such a node truncates Lease.owns.
	legacyOwnsShown = 100
	// probeToken is never granted. A release with it changes nothing, and its rejection has the
	// current token, for which a read would need the read permission.
	probeToken Token = 1<<53 - 1
)

// checkLegacy returns the losses that it finds, and an error if it could not check every grant.
func (s *Session) checkLegacy(ctx context.Context, asked []belief, lease *conclavev1.Lease) ([]*conclavev1.Lost, error) {
	lost, errs := make([]*conclavev1.Lost, len(asked)), make([]error, len(asked))
	var checks sync.WaitGroup
	slots := make(chan struct{}, legacyChecks)
	for i, b := range asked {
		slots <- struct{}{}
		checks.Go(func() {
			defer func() { <-slots }()
			k := b.key
			loss := &conclavev1.Lost{Kind: k.kind, Name: k.name, Token: int64(k.token), JobId: uint64(k.job), Slot: k.slot}
			var held bool
			if held, errs[i] = s.holdsLegacy(ctx, k, lease, loss); errs[i] == nil && !held {
				lost[i] = loss
			}
		})
	}
	checks.Wait()
	return slices.DeleteFunc(lost, func(l *conclavev1.Lost) bool { return l == nil }), cmp.Or(errs...)
}

// holdsLegacy reports whether the session holds a grant. It adds to loss what it learns of a cause.
func (s *Session) holdsLegacy(ctx context.Context, key grantKey, lease *conclavev1.Lease, loss *conclavev1.Lost) (bool, error) {
	switch key.kind {
	case conclavev1.Lost_KIND_MUTEX:
		return s.holdsMutex(ctx, key, loss)
	case conclavev1.Lost_KIND_ELECTION:
		return s.holdsTerm(ctx, key, loss)
	case conclavev1.Lost_KIND_CLAIM:
		_, err := s.client.Txn().If(ClaimGuard(key.name, key.job, key.token)).Commit(ctx)
		if errors.Is(err, ErrGuardFailed) {
			return false, nil
		}
		return err == nil, err
	case conclavev1.Lost_KIND_BARRIER:
		return s.holdsRound(ctx, key, lease)
	case conclavev1.Lost_KIND_PARTITIONS:
		share, err := s.shareOf(ctx, key.name)
		if isReason(err, reasonNotHeld) {
			return false, nil
		}
		loss.Cause = "changed"
		return Token(share.GetRevision()) == key.token, err
	}
	return false, nil
}

func (s *Session) holdsMutex(ctx context.Context, key grantKey, loss *conclavev1.Lost) (bool, error) {
	if !s.readDenied.Load() {
		switch info, err := s.client.getMutex(ctx, key.name, 1); {
		case isReason(err, reasonPermissionDenied):
			s.readDenied.Store(true)
		case err != nil:
			return false, err
		default:
			if b := info.LastBreak; b != nil && b.Token == key.token {
				loss.Cause, loss.Reason, loss.Actor = "broken", b.Reason, b.Actor
			}
			held := info.Hold != nil && info.Hold.Token == key.token && info.Hold.Slot == int(key.slot)
			if held || info.Used == 0 { // otherwise Hold is only the first of several
				return held, nil
			}
		}
	}
	return probed(key, s.client.ReleaseHold(ctx, HoldRef{Name: key.name, Slot: int(key.slot), Token: probeToken}))
}

func (s *Session) holdsTerm(ctx context.Context, key grantKey, loss *conclavev1.Lost) (bool, error) {
	election := s.client.Election(key.name)
	if !s.readDenied.Load() {
		switch info, err := election.Info(ctx); {
		case isReason(err, reasonPermissionDenied):
			s.readDenied.Store(true)
		case err != nil:
			return false, err
		default:
			if info.HandOverReason != "" {
				loss.Cause, loss.Reason, loss.Actor = "handed over", info.HandOverReason, info.HandOverActor
			}
			return info.Leader != nil && info.Leader.Term == key.token, nil
		}
	}
	return probed(key, election.Resign(ctx, probeToken))
}

// probed interprets the result of a release with probeToken.
func probed(key grantKey, err error) (held bool, _ error) {
	var rejected *Error
	if errors.As(err, &rejected) && isReason(err, reasonStaleToken, reasonNotHeld, reasonNoLeader) {
		return rejected.Token == key.token, nil
	}
	return false, err
}

func (s *Session) holdsRound(ctx context.Context, key grantKey, lease *conclavev1.Lease) (bool, error) {
	// A session is in at most one round of a barrier.
	if owns := slices.Contains(lease.GetOwns(), "barrier/"+key.name); owns || len(lease.GetOwns()) < legacyOwnsShown {
		return owns, nil
	}
	barrier, err := s.client.getBarrier(ctx, key.name, 1)
	// Others can only end a round for all of its parties.
	return slices.ContainsFunc(barrier.GetRounds(), func(r *conclavev1.BarrierRound) bool { return Token(r.GetRound()) == key.token }), err
}
