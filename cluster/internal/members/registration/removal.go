package registration

import (
	"context"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// removalPause is how long a node that is being removed waits before it asks again whether it
// is out.
const removalPause = 100 * time.Millisecond

// awaitRemoval ends this node when it was removed. The other nodes say so, because it leaves
// the system shard before that is committed.
func (r *Registrar) awaitRemoval(ctx context.Context) {
	for {
		changed := r.catalog.Changed()
		if r.leaving() {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
	for pause.For(ctx, removalPause) {
		for _, name := range r.peers.Names() {
			r.probePeer(ctx, name)
		}
	}
}

// RemovalError returns the error of a node that finds in its own log that it is out of the cluster: it
// was removed, unless a member says that it was replaced.
func (r *Registrar) RemovalError(ctx context.Context) error {
	for _, p := range r.catalog.Configured() {
		if p.Name == r.id.Name {
			continue
		}
		response := r.opts.Client.IdentifyAny(ctx, p.URL)
		if response.GetClusterId() == r.id.ClusterID && response.GetKnown() {
			return datadir.Lost(r.id.Name, "the cluster has replaced this node")
		}
	}
	return &api.RemovedError{Name: r.id.Name}
}

// confirmsRemoval reports whether a member's response proves that this node was removed. A member
// that is behind may report the removal of an earlier node with the same name.
func (r *Registrar) confirmsRemoval(response *peerv1.IdentifyResponse) bool {
	return response.GetRemoved() && response.GetRemovedGeneration() >= r.id.Generation &&
		(r.leaving() || r.conclusive(response.GetName(), (&api.RemovedError{Name: r.id.Name}).Error()))
}

// leaving reports whether this node's own table says that it is being removed.
func (r *Registrar) leaving() bool {
	own := r.catalog.Node(r.id.Name)
	return own.GetStage() == logv1.Node_STAGE_REMOVING && own.GetReplicaId() == r.id.ReplicaID
}
