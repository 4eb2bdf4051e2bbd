package reader

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// saveWait is how long Save looks for a replica that is up to date.
const saveWait = 10 * time.Second

// Save writes a snapshot of a shard, or of a namespace in it, with everything that was acknowledged
// before the call. It returns api.ErrNoLeader if no replica is up to date.
func (r *Reader) Save(ctx context.Context, req *peerv1.SaveRequest, out io.Writer) error {
	failure := api.ErrNoLeader
	for deadline := time.Now().Add(saveWait); ; {
		if local := r.locator.Serving(req.GetShardId()); local != nil {
			if !r.catalog.Placed() {
				if err := local.CatchUp(ctx); err != nil {
					return err
				}
				return saveFrom(ctx, local, req, out)
			}
			waiting, cancel := context.WithDeadline(ctx, deadline)
			err := local.CatchUp(waiting)
			cancel()
			if err == nil {
				return saveFrom(ctx, local, req, out)
			}
		}
		for _, p := range r.locator.Hosts(req.GetShardId()) {
			began, err := SaveRemote(ctx, p.Name(), p.Replicas(), req, out)
			if began || err == nil {
				return err
			}
			if errors.Is(err, errSaveFailed) {
				failure = err
			}
			r.retries.Debug().Err(err).Uint64("shard", req.GetShardId()).Msg("cannot save the node's replica")
		}
		if !pause.For(ctx, maxPause) {
			return context.Cause(ctx)
		}
		if time.Now().After(deadline) {
			return failure
		}
	}
}
