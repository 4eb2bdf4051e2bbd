package recovery

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/format/restored"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// replicaSkip is how many nodes the lost nodes may have added.
const replicaSkip = 1000

// Force applies --force-new-cluster to a data directory with an identity, and returns the identity
// that it has afterwards. With the flag, this node becomes a cluster of its own after a permanent
// quorum loss. The flag applies once, also if it is rejected, because it tends to stay in the
// configuration; a start without it arms it again. client has the identity id.
func Force(ctx context.Context, opts *Options, id datadir.Identity, client *peers.Client) (datadir.Identity, error) {
	if !opts.ForceNewCluster {
		if err := opts.Dir.ForgetRejectedForce(); err != nil {
			return id, err
		}
	}
	switch {
	case opts.ForceNewCluster && id.Forced:
		opts.Log.Warn().Msg("--force-new-cluster has no effect, because it was already set at the last start: remove it. To apply it again, first start this node once without it")
		return id, nil
	case opts.ForceNewCluster:
	case id.Forced:
		id.Forced = false
		return id, opts.Dir.SaveIdentity(id)
	default:
		return id, nil
	}
	if !id.Complete {
		return id, rejectForce("--force-new-cluster: the data directory %s is incomplete, so there is nothing to recover", opts.Dir)
	}
	losses, err := (&forcing{opts: opts, id: id, client: client}).stageOnce(ctx)
	if err != nil {
		return id, err
	}
	if len(losses) == 0 {
		opts.Log.Warn().Msg("--force-new-cluster has no effect, because this node is the only member of its cluster: remove it")
		id.Forced = true
		return id, opts.Dir.SaveIdentity(id)
	}
	for _, loss := range losses { // before the exchange, which another start may finish
		opts.Log.Warn().Msg("the new cluster may lack writes to " + loss)
	}
	if err := opts.Dir.Exchange(ctx, opts.Log); err != nil {
		return id, err
	}
	next, err := opts.Dir.Identity()
	if err != nil {
		return id, err
	}
	opts.Log.Warn().Str("cluster", api.FormatID(next.ClusterID)).Msgf("this node is now a new cluster; "+
		"writes, releases and grants that only the failed nodes had stored are lost. "+
		"Add the others with `conclave member add` and empty data directories. "+
		"The previous data is in %s: delete it once the recovery is verified", opts.Dir.Replaced(id))
	return *next, nil
}

// forcing is one application of --force-new-cluster. id is the identity in the old cluster.
type forcing struct {
	opts   *Options
	id     datadir.Identity
	client *peers.Client
}

// stageOnce is stage, unless the same settings were rejected at the last start. They would otherwise take
// effect at some later start, such as after a power failure, when the other members are merely slower.
func (f *forcing) stageOnce(ctx context.Context) (losses []string, err error) {
	earlier, err := f.opts.Dir.RejectedForce()
	if err != nil {
		return nil, err
	}
	if earlier != nil && (earlier.AcceptDataLoss || !f.opts.AcceptDataLoss) {
		return nil, rejectForce("--force-new-cluster was rejected at the last start, and is not tried again by itself: remove it. "+
			"To try again, first start this node once without it. The reason was: %s", earlier.Reason)
	}
	losses, err = f.stage(ctx)
	if rejected, ok := errors.AsType[*api.ForceRejectedError](err); ok {
		return nil, errors.Join(rejectForce("%s. The flag applies again after one start without it", rejected.Reason), f.opts.Dir.SaveRejectedForce(datadir.RejectedForce{AcceptDataLoss: f.opts.AcceptDataLoss, Reason: rejected.Reason}))
	}
	return losses, err
}

// stage builds the data of the new cluster in the staging directory, and returns what each shard may have lost.
// If this node is intact and the only one of its cluster, it returns nothing.
func (f *forcing) stage(ctx context.Context) (losses []string, err error) {
	left, err := openStoppedNode(ctx, f.opts, f.id)
	defer func() { err = errors.Join(err, left.close()) }()
	if err != nil {
		return nil, err
	}
	states, logs := left.damage(f.id.Shards())
	if len(states) > 0 {
		return nil, rejectForce("--force-new-cluster: %s. Recover from another survivor, or %s", states[0], combineAdvice)
	}
	if len(logs) == 0 && f.opts.Dir.LogQuarantined() {
		logs = []string{"its Raft log is quarantined"}
	}
	size := int64(0)
	for _, r := range left.shards {
		size += r.SnapshotBytes()
	}
	if free, _, err := f.opts.Stat(string(f.opts.Dir)); err == nil && free < size {
		return nil, rejectForce("--force-new-cluster makes a copy of the state, which needs %d MiB, and the disk of %s has %d MiB free: free some space first",
			size>>20, f.opts.Dir, free>>20)
	}
	last, err := readTables(ctx, []*stoppedNode{left})
	if err != nil {
		return nil, err
	}
	reached, alone, err := f.checkLost(ctx, last)
	if err != nil || alone && len(logs) == 0 {
		return nil, err
	}
	shards := append([]uint64{api.SystemShard}, last.dataShards(f.id)...)
	sources, err := findSources([]*stoppedNode{left}, last, shards...)
	if err != nil {
		return nil, err
	}
	if missing := slices.DeleteFunc(slices.Clone(shards), func(id uint64) bool { return sources[id] != nil }); len(missing) > 0 {
		return nil, rejectForce("--force-new-cluster: this node lacks %s: %s", last.describe(missing), combineAdvice)
	}
	if err := f.checkLoss(slices.Concat(logs, f.moved(last), f.behind(ctx, reached, sources))); err != nil {
		return nil, err
	}
	for _, id := range shards {
		losses = append(losses, last.label(id)+" "+sources[id].lossBegins(id))
	}
	return losses, f.build(ctx, last, shards, sources)
}

// build makes the shards of the new cluster. The system shard comes first.
func (f *forcing) build(ctx context.Context, last tables, shards []uint64, sources map[uint64]*source) error {
	next := f.nextIdentity(last)
	founded := &founding{
		opts: f.opts, dir: f.opts.Dir.Staging(), id: next,
		nodes: []*logv1.Node{{
			Name: next.Name, Incarnation: next.Incarnation, Generation: next.Generation, ReplicaId: next.ReplicaID,
			PeerUrl: f.opts.AdvertisePeerURL, Format: last.format(sources),
		}},
	}
	now := time.Now()
	for _, id := range shards {
		founded.floor, founded.skip = restored.Jump(sources[id].complete, now)
		from, err := sources[id].origin(ctx)
		if err != nil {
			return err
		}
		if err := founded.make(ctx, id, from); err != nil {
			return err
		}
		if err := datadir.Step(ctx, f.opts.Log, "built a shard of the new cluster"); err != nil {
			return err
		}
	}
	return founded.dir.SaveIdentity(founded.id)
}

// nextIdentity returns this node's identity in a new cluster. No other cluster that is made of this
// one gets the same ID.
func (f *forcing) nextIdentity(last tables) datadir.Identity {
	next := f.id
	next.ClusterID = max(1, rand.Uint64())
	next.Former, next.Seeded = f.id.ClusterID, true
	next.Members = []string{next.Name}
	next.Incarnation = max(1, rand.Uint64())
	next.Generation = 1
	next.ReplicaID = uint64(len(f.id.Members))
	for _, node := range last.nodes {
		next.ReplicaID = max(next.ReplicaID, node.GetReplicaId(), node.GetRemovedReplicaId())
	}
	for _, row := range last.rows {
		for _, r := range row.GetReplicas() {
			next.ReplicaID = max(next.ReplicaID, r.GetId())
		}
	}
	next.ReplicaID += replicaSkip
	next.Join, next.Learner, next.Forced = false, false, true
	return next
}
