package replica

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
)

// ErrHashUnknown means that a replica has no hash of an index: a snapshot skipped the
// index, or the hash is no longer kept.
var ErrHashUnknown = errors.New("this replica has no hash for that index")

// hashPause is how long to wait between checks whether a hash is ready: it is computed
// in the background.
const hashPause = 5 * time.Millisecond

// Hash waits for this replica's hash at an index and returns it.
func (r *Replica) Hash(ctx context.Context, index uint64) (string, error) {
	if err := r.machine.WaitApplied(ctx, index); err != nil {
		return "", r.unavailable(ctx, err)
	}
	for {
		if hash, ok := r.machine.Hash(index); ok {
			return hash, nil
		}
		if !pause.For(ctx, hashPause) {
			return "", ErrHashUnknown
		}
	}
}
