package replica

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ErrHashUnknown means that a replica has no hash of an index: a snapshot skipped the
// index, or the hash is no longer kept.
var ErrHashUnknown = errors.New("this replica has no hash for that index")

// hashLag is how long a replica may take to apply the index of a hash.
const hashLag = 10 * time.Second

// Hash waits for this replica's hash at an index and returns it. With background, its computation stays throttled.
func (r *Replica) Hash(ctx context.Context, index uint64, background bool) (string, error) {
	if r.Quarantined() != nil {
		return "", ErrQuarantined
	}
	if r.Degraded() != nil {
		return "", errDegraded
	}
	applying, cancel := context.WithTimeout(ctx, hashLag)
	defer cancel()
	if err := r.machine.WaitApplied(applying, index); err != nil {
		return "", r.unavailable(applying, err)
	}
	hash, ok := r.machine.AwaitHash(ctx, index, background)
	switch {
	case r.Quarantined() != nil:
		return "", ErrQuarantined
	case !ok && ctx.Err() != nil:
		return "", fmt.Errorf("the hash is not complete: %w", ctx.Err())
	case !ok:
		return "", ErrHashUnknown
	}
	return hash, nil
}
