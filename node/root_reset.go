package node

import (
	"context"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/rootreset"
)

// serveRootResets carries out the requests of `conclave auth reset-root` until ctx is done.
func (n *Node) serveRootResets(ctx context.Context, dir string) {
	log := throttled(n.log)
	for pause.For(ctx, rootreset.Interval) {
		hash, err := rootreset.Pending(dir)
		if hash != nil {
			err = n.rights.ResetRootPassword(ctx, hash)
		}
		if err != nil && ctx.Err() == nil {
			log.Warn().Err(err).Msg("cannot reset the password of root; retrying")
		}
		if hash == nil || err != nil {
			continue
		}
		n.log.Warn().Msg("the password of root was reset through the data directory")
		if err := rootreset.Confirm(dir); err != nil {
			// Continuing would undo every later change of the password.
			n.log.Error().Err(err).Msg("cannot remove the request to reset the password of root: remove the file and restart the node")
			return
		}
	}
}
