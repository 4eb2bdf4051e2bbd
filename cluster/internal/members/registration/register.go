package registration

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// register registers this node with its current addresses, and then waits until it finds
// itself there, for the default namespace, and for a leader of every shard. After that the node is
// part of the cluster and serves.
func (r *Registrar) register(ctx context.Context) {
	format, ok := r.firstFormat(ctx)
	if !ok {
		return
	}
	for {
		result, err := r.router.Propose(ctx, api.SystemShard, r.registration(format))
		if err == nil && result.GetRefusal() == nil {
			break
		}
		switch reason := result.GetRefusal().GetReason(); {
		case reason == logv1.Reason_REASON_UNSPECIFIED:
		case reason == logv1.Reason_REASON_WRONG_STATE && format < entry.Format:
			format++ // the cluster has finalized a newer one
			continue
		case reason == logv1.Reason_REASON_NODE_REPLACED:
			r.opts.Dir.WithdrawStart(r.history)
			r.opts.Fatal(datadir.Lost(r.id.Name, result.GetRefusal().GetDetail()))
			return
		default:
			r.opts.Fatal(errors.New("the cluster does not accept this node: " + result.GetRefusal().GetDetail()))
			return
		}
		r.log.Debug().Err(err).Msg("cannot register this node yet")
		if r.id.Join {
			r.LearnNodes(ctx) // some peers may have been down at the start
		}
		if !pause.For(ctx, retryPause) {
			return
		}
	}
	for {
		changed := r.catalog.Changed()
		// Before it knows its own record, it assumes that its own version is an old one.
		if r.catalog.Node(r.id.Name).GetFormat() >= format && r.catalog.Namespace(api.DefaultNamespace) != nil {
			break
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
	forbidden := r.forbidRollback()
	for _, s := range r.replicas.All() {
		if !r.awaitLeader(ctx, s) {
			return
		}
	}
	if r.opts.Locator.FindLeaders(ctx); ctx.Err() == nil {
		close(r.ready)
	}
	for !forbidden && ctx.Err() == nil {
		changed := r.catalog.Changed()
		if forbidden = r.forbidRollback(); !forbidden {
			pause.Unless(ctx, changed, time.Minute)
		}
	}
}

// forbidRollback closes the directory of a registered node to older binaries if they cannot use it any more: after an
// upgrade that has skipped a release, or is finalized. It reports whether the directory is closed.
func (r *Registrar) forbidRollback() bool {
	if !r.history.Skipped && r.catalog.Format() < entry.Format {
		return false
	}
	err := r.replicas.ForbidRollback()
	if err != nil {
		r.log.Warn().Err(err).Msg("cannot record that this node must not be rolled back; retrying")
	}
	return err == nil
}

// awaitLeader waits until a replica knows its leader, and returns false if ctx is done first. With
// placement it does not wait for a data shard, because one without a quorum must not keep a node from
// serving the others. A node that was down may learn of placement only during the wait.
func (r *Registrar) awaitLeader(ctx context.Context, s *replica.Replica) bool {
	for {
		changed := r.catalog.Changed()
		info, moved := s.Leadership()
		if info.Leader != 0 || s.Shard() != api.SystemShard && (r.catalog.Placed() || s.Quarantined() != nil) {
			return true
		}
		select {
		case <-changed:
		case <-moved:
		case <-ctx.Done():
			return false
		}
	}
}

// registration returns the command that registers this node with a format.
func (r *Registrar) registration(format uint32) *logv1.Command {
	return &logv1.Command{Body: &logv1.Command_RegisterNode{RegisterNode: &logv1.RegisterNode{Node: &logv1.Node{
		Name:        r.id.Name,
		Incarnation: r.id.Incarnation,
		Generation:  r.id.Generation,
		ReplicaId:   r.id.ReplicaID,
		PeerUrl:     r.catalog.PeerURL(),
		ClientUrls:  r.opts.ClientURLs,
		Version:     r.opts.Version,
		Zone:        r.opts.Zone,
		Format:      format,
		Starts:      r.history.Count,
		StartNonces: r.history.Nonces[:],
	}}}}
}

// LearnNodes asks the peers for the nodes of the cluster. A joining node needs them
// until it has the node table, because members may have been replaced. If no peer
// responds, it knows only the configured members.
func (r *Registrar) LearnNodes(ctx context.Context) {
	latest := make(map[string]*logv1.Node)
	for _, report := range r.opts.Client.Survey(ctx, "", nil) {
		response := report.Response
		if response.GetClusterId() != r.id.ClusterID {
			continue
		}
		for _, n := range response.GetNodes() {
			known := latest[n.GetName()]
			if known == nil || n.GetGeneration() > known.GetGeneration() ||
				n.GetGeneration() == known.GetGeneration() && known.GetIncarnation() == 0 {
				latest[n.GetName()] = &logv1.Node{Name: n.GetName(), Generation: n.GetGeneration(),
					Incarnation: n.GetIncarnation(), PeerUrl: n.GetPeerUrl()}
			}
		}
	}
	r.catalog.Expect(latest)
}
