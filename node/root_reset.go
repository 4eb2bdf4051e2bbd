package node

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/rootreset"
)

// serveRootResets carries out the requests of `conclave auth reset-root` until ctx is done.
func (n *Node) serveRootResets(ctx context.Context, dir string) {
	log := throttled(n.log)
	logged := "" // the problem of a file that stays in place is logged once
	for pause.For(ctx, rootreset.Interval) {
		hash, err := rootreset.Pending(dir, time.Now())
		if err == nil {
			logged = ""
		} else if err.Error() != logged {
			logged = err.Error()
			n.log.Warn().Err(err).Msg("ignoring a request to reset the password of root")
		}
		if hash == nil {
			continue
		}
		if err := n.rights.ResetRootPassword(ctx, hash); err != nil {
			if ctx.Err() == nil {
				log.Warn().Err(err).Msg("cannot reset the password of root; retrying")
			}
			continue
		}
		n.log.Warn().Msg("the password of root was reset through the data directory")
		if err := rootreset.Confirm(dir, hash); err != nil {
			// Continuing would undo every later change of the password.
			n.log.Error().Err(err).Msg("cannot remove the request to reset the password of root: remove the file and restart the node")
			return
		}
	}
}
