package migrate

import (
	"context"
	"errors"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// errReached ends a follower that has reached its last revision.
var errReached = errors.New("migrate: reached")

// follower applies the changes of the origin.
type follower struct {
	move Move
	// until is the revision to stop at, or 0 if that is not known yet.
	until int64
	stop  <-chan struct{}
	// through is the revision up to which everything is applied. It is above the
	// destination's if the last changes were outside of the span.
	through int64
}

// run follows the origin until the revision to stop at.
func (f *follower) run(ctx context.Context) error {
	f.through = f.move.Destination.Revision()
	if f.reached() {
		return f.catchUp(ctx)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stopping := make(chan int64, 1)
	if f.stop != nil {
		go f.awaitStop(ctx, stopping, cancel)
	}
	err := f.move.Origin.Changes(ctx, f.move.Destination.Revision(), func(progress Progress) error {
		select {
		case head := <-stopping:
			if f.until == 0 || head < f.until {
				f.until = head
			}
		default:
		}
		if err := f.apply(ctx, progress); err != nil {
			return err
		}
		if f.reached() {
			return errReached
		}
		return nil
	})
	if !errors.Is(err, errReached) {
		return cause(ctx, err)
	}
	return f.catchUp(context.WithoutCancel(ctx))
}

// awaitStop waits for the stop, and sends the origin's revision at that moment.
func (f *follower) awaitStop(ctx context.Context, stopping chan<- int64, failed context.CancelCauseFunc) {
	select {
	case <-f.stop:
	case <-ctx.Done():
		return
	}
	head, err := f.move.Origin.Head(ctx)
	if err != nil {
		failed(err)
		return
	}
	stopping <- head
}

// reached reports whether the follower has reached its last revision.
func (f *follower) reached() bool {
	return f.until > 0 && max(f.through, f.move.Destination.Revision()) >= f.until
}

// apply applies changes, up to the revision to stop at.
func (f *follower) apply(ctx context.Context, progress Progress) error {
	revisions := progress.Revisions
	for i, revision := range revisions {
		if f.until > 0 && int64(revision.Revision) > f.until {
			revisions, progress.Through = revisions[:i], f.until
			break
		}
	}
	leases, err := f.needed(ctx, revisions)
	if err != nil {
		return err
	}
	if err := f.move.Destination.Apply(ctx, revisions, leases); err != nil {
		return err
	}
	f.through = max(f.through, progress.Through, f.move.Destination.Revision())
	f.move.Report(Report{
		Stage: Following, Revision: f.through, Head: max(progress.Head, f.through),
	})
	return nil
}

// needed returns the leases that revisions need and the destination does not have.
func (f *follower) needed(ctx context.Context, revisions []conclave.ImportedRevision) ([]conclave.StoredLease, error) {
	var leases []conclave.StoredLease
	seen := make(map[conclave.LeaseID]bool)
	for _, revision := range revisions {
		for _, change := range revision.Changes {
			if change.Put == nil || change.Put.Lease == 0 || seen[change.Put.Lease] || f.move.Destination.holds(change.Put.Lease) {
				continue
			}
			id := change.Put.Lease
			seen[id] = true
			ttl, err := f.move.Origin.TTL(ctx, int64(id))
			if err != nil {
				return nil, err
			}
			if ttl == 0 { // it has ended since; a later revision deletes the key
				ttl = time.Second
			}
			leases = append(leases, conclave.StoredLease{ID: id, TTL: ttl})
		}
	}
	return leases, nil
}

// catchUp raises the destination's revision to the one to stop at, if the last revisions
// changed nothing in the span.
func (f *follower) catchUp(ctx context.Context) error {
	to := min(f.through, f.until)
	if to <= f.move.Destination.Revision() {
		return nil
	}
	return f.move.Destination.Apply(ctx, []conclave.ImportedRevision{{Revision: conclave.Revision(to)}}, nil)
}
