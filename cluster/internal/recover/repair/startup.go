package repair

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/text/names"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// Startup rebuilds the data without which a node cannot start.
type Startup struct {
	Local
	Identity datadir.Identity
	Peers    []api.Peer
	Damage   *datadir.DamageError
	// Since is when the start first found damage, and Tolerated reports whether it has tried to run degraded.
	Since     time.Time
	Tolerated bool
}

// Rebuild returns these errors if the caller should open the node's own files again.
var (
	ErrReadAgain = errors.New("the files may be readable now")
	ErrTolerate  = errors.New("the node should run degraded")
)

// tolerateAfter is how long a node tries to rebuild the system shard before it runs degraded.
const tolerateAfter = time.Second

// rescueAdvice names the command that saves the data of a node that cannot start.
func (l *Local) rescueAdvice() string {
	return fmt.Sprintf("save what is intact with `conclave snapshot save --data-dir %s FILE --all` (after damage to a state, with --namespace for each namespace instead), "+
		"and restore that file or a backup with `conclave snapshot restore FILE --data-dir NEW_DIR`", l.Dir)
}

// noPeers returns the error of a damaged node that is the only one.
func (l *Local) noPeers(name, why string) error {
	return fmt.Errorf("%s: the data of node %q was lost or this is the wrong data directory, and no other node is known to have a copy; "+
		"put back the files, or %s; "+
		"if the cluster has other nodes, list them in --initial-cluster, or run `conclave member replace %[2]s`", why, name, l.rescueAdvice())
}

// Rebuild waits until a peer approves, and returns the identity with which the node can start.
func (s *Startup) Rebuild(ctx context.Context) (datadir.Identity, error) {
	id, unreadable := s.Identity, datadir.Unreadable(s.Damage.Reason)
	if unreadable && time.Since(s.Since) < readGrace {
		return id, s.readAgain(ctx)
	}
	if len(s.Peers) == 0 {
		return id, s.noPeers(id.Name, s.Damage.Reason)
	}
	own := subject{id.Name, api.SystemShard}
	if s.Damage.Log {
		own.shard = datadir.AllShards
	}
	tolerable := !s.Damage.Log && !s.Damage.Diverged && !s.Tolerated
	if err := s.checkHistory(own); err != nil && tolerable {
		return id, ErrTolerate
	} else if err != nil {
		return id, fmt.Errorf("%s; %w", s.Damage.Reason, err)
	}
	s.Log.Error().Str("reason", s.Damage.Reason).Msg("this node is damaged and has been quarantined; it starts once it is rebuilt from the other nodes")
	for wait := minPause; ; wait = min(2*wait, maxPause) {
		approval, err := s.ask(ctx)
		if _, removed := errors.AsType[*api.RemovedError](err); removed {
			return id, err
		}
		if err == nil && s.Damage.Log {
			return s.rejoin(approval)
		}
		if err == nil {
			if err = s.copySystem(ctx, approval); err == nil {
				return id, nil
			}
		}
		if s.Damage.Log {
			err = fmt.Errorf("%w; if most nodes have lost their Raft logs, stop them all, %s; repeat --data-dir for each node when saving", err, s.rescueAdvice())
		}
		s.Log.Warn().Msgf("this node cannot be rebuilt yet, because %v", err)
		switch {
		case !pause.For(ctx, jitter(wait/2)):
			return id, fmt.Errorf("%s; this node was not rebuilt, because %v: %w", s.Damage.Reason, err, ctx.Err())
		case tolerable && time.Since(s.Since) >= tolerateAfter:
			return id, ErrTolerate
		case unreadable:
			return id, s.readAgain(ctx)
		}
	}
}

// readAgain returns ErrReadAgain after a pause.
func (s *Startup) readAgain(ctx context.Context) error {
	s.Log.Warn().Str("reason", s.Damage.Reason).Msg("cannot read this node's files; retrying")
	if !pause.For(ctx, jitter(readPause/2)) {
		return fmt.Errorf("%s: %w", s.Damage.Reason, ctx.Err())
	}
	return ErrReadAgain
}

// ask returns the first approval of a peer.
func (s *Startup) ask(ctx context.Context) (*peerv1.ApproveResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, hashTimeout)
	defer cancel()
	var rejected, failed error
	for _, p := range s.Peers {
		approval, err := s.Client.Repairs(p.URL).Approve(ctx, &peerv1.ApproveRequest{
			Replace: s.Damage.Log, Generation: s.Identity.Generation, AnySource: !s.Damage.Diverged, MinIndex: s.Damage.MinIndex,
		})
		if err == nil {
			return approval, nil
		}
		known, id := s.Client.IdentifyAny(ctx, p.URL), s.Identity
		if known.GetClusterId() == id.ClusterID && known.GetRemovedGeneration() >= id.Generation {
			return nil, &api.RemovedError{Name: id.Name}
		}
		if known.GetFormerClusterId() == id.ClusterID {
			rejected = fmt.Errorf("node %s has formed a new cluster: run `conclave member add %s --peer-urls URL` there, "+
				"and start this node with an empty directory and --initial-cluster-state existing", p.Name, id.Name)
		}
		if reason, ok := errors.AsType[*connect.Error](err); ok && reason.Code() == connect.CodeFailedPrecondition {
			rejected = errors.New(reason.Message())
		}
		failed = fmt.Errorf("no other node responds (%s: %w): start them or, if they have a quorum, run `conclave member replace %s` "+
			"and start this node with an empty directory and --initial-cluster-state existing", p.Name, err, s.Identity.Name)
	}
	return nil, cmp.Or(rejected, failed)
}

// rejoin makes the node its own replacement. Its new replicas have other IDs, so none has a vote or an entry
// to forget (promise S2).
func (s *Startup) rejoin(as *peerv1.ApproveResponse) (datadir.Identity, error) {
	id := s.Identity
	id.Incarnation, id.Generation, id.ReplicaID = max(1, rand.Uint64()), as.GetGeneration(), as.GetReplicaId()
	id.Join, id.Learner, id.Placed = true, as.GetJoinsAsLearner(), as.GetPlaced()
	id.Complete, id.Seeded, id.Replicas = false, false, nil
	if err := s.Dir.InstallIdentity(id); err != nil {
		return id, fmt.Errorf("cannot set the damaged files aside: %w", err)
	}
	s.Log.Warn().Str("damaged_files", s.Dir.Damaged()).Msg("this node rejoins its cluster with new replicas; check the disk")
	return id, nil
}

func (s *Startup) copySystem(ctx context.Context, approval *peerv1.ApproveResponse) error {
	sources := approval.GetSources()
	known := slices.DeleteFunc(slices.Clone(s.Peers), func(p api.Peer) bool { return !slices.Contains(sources, p.Name) })
	if len(known) == 0 {
		return fmt.Errorf("it does not know the addresses of %s: list them in --initial-cluster", names.List(sources))
	}
	index, err := s.copyState(ctx, api.SystemShard, known[rand.N(len(known))], approval.GetMinority())
	if err = cmp.Or(err, checkCopy(index, s.Damage.MinIndex)); err == nil {
		err = s.Dir.InstallCopy(s.Identity.Hosted()[0], index)
	}
	if err == nil {
		s.logRebuilt(api.SystemShard, !approval.GetMinority())
	}
	return err
}
