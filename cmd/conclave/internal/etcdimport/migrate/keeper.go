package migrate

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// leasesEvery is how often the leases of the origin are read.
const leasesEvery = 10 * time.Second

// keeper keeps the leases of the destination in step with those of the origin, in the
// background: it grants new ones, ends ended ones, and holds all others.
type keeper struct {
	origin      Origin
	destination *Destination
	// failed is called with the error if the keeper cannot go on.
	failed context.CancelCauseFunc

	once  sync.Once
	stop  context.CancelFunc
	tasks sync.WaitGroup
}

// start starts the keeper, unless it is running.
func (k *keeper) start(ctx context.Context) {
	k.once.Do(func() {
		ctx, k.stop = context.WithCancel(ctx)
		k.tasks.Go(func() {
			if err := k.run(ctx); err != nil && ctx.Err() == nil {
				k.failed(err)
			}
		})
	})
}

// begin holds the leases of an earlier run, and starts the keeper.
func (k *keeper) begin(ctx context.Context, d *Destination) error {
	leases, err := allLeases(ctx, k.origin.At(d.Revision()))
	if err != nil {
		return err
	}
	if err := d.HoldLeases(ctx, leases); err != nil {
		return err
	}
	k.start(ctx)
	return nil
}

// end stops the keeper and waits for it.
func (k *keeper) end() {
	if k.stop != nil {
		k.stop()
	}
	k.tasks.Wait()
}

func (k *keeper) run(ctx context.Context) error {
	look := time.NewTicker(leasesEvery)
	defer look.Stop()
	hold := time.NewTicker(k.destination.hold / 3)
	defer hold.Stop()
	for {
		select {
		case <-look.C:
			if err := k.look(ctx); err != nil {
				return err
			}
		case <-hold.C:
			if err := k.destination.HoldOn(ctx); err != nil {
				return err
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// look compares the leases of both sides.
func (k *keeper) look(ctx context.Context) error {
	ended, alive, err := leaseStates(ctx, k.origin, k.destination)
	if err != nil {
		return err
	}
	fresh := slices.DeleteFunc(alive, func(lease conclave.StoredLease) bool { return k.destination.holds(lease.ID) })
	if err := k.destination.HoldLeases(ctx, fresh); err != nil {
		return err
	}
	return k.destination.EndLeases(ctx, ended)
}

// leaseStates returns which leases of the destination have ended in the origin, and which
// leases are alive there. It reads only the TTLs of new ones.
func leaseStates(ctx context.Context, origin Origin, d *Destination) (ended []conclave.LeaseID, alive []conclave.StoredLease, err error) {
	held := make(map[conclave.LeaseID]time.Duration)
	for _, lease := range d.heldLeases() {
		held[lease.ID] = lease.TTL
	}
	ids, err := origin.LeaseIDs(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, number := range ids {
		id := conclave.LeaseID(number)
		ttl, found := held[id]
		delete(held, id)
		if !found {
			if ttl, err = origin.TTL(ctx, number); err != nil {
				return nil, nil, err
			}
		}
		if ttl > 0 { // otherwise it has just ended
			alive = append(alive, conclave.StoredLease{ID: id, TTL: ttl})
		}
	}
	return slices.Sorted(maps.Keys(held)), alive, nil
}
