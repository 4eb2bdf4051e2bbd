package recovery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/catalog"
	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/cluster/internal/peers"
	"github.com/conclavehq/conclave/internal/restored"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// replicaSkip is how many nodes the lost nodes may have added.
const replicaSkip = 1000

// Force applies --force-new-cluster to a data directory with an identity, and returns the identity
// that it has afterwards. With the flag, this node becomes a cluster of its own after a permanent
// quorum loss. The flag applies once, because it tends to stay in the configuration; a start
// without it arms it again. client has the identity id.
func Force(ctx context.Context, opts *Options, id datadir.Identity, client *peers.Client) (datadir.Identity, error) {
	switch {
	case opts.ForceNewCluster && id.Forced:
		opts.Log.Warn().Msg("--force-new-cluster has no effect, because it was already set at the last start: remove it")
		return id, nil
	case opts.ForceNewCluster:
	case id.Forced:
		id.Forced = false
		return id, opts.Dir.SaveIdentity(id)
	default:
		return id, nil
	}
	if !id.Complete {
		return id, fmt.Errorf("--force-new-cluster: the data directory %s is incomplete, so there is nothing to recover", opts.Dir)
	}
	if err := opts.Dir.CheckComplete(id); err != nil {
		return id, err
	}
	if err := opts.Dir.AdoptHostname(); err != nil {
		return id, err
	}
	loss, err := (&forcing{opts: opts, id: id, client: client}).stage(ctx)
	if err != nil {
		return id, err
	}
	if loss == "" {
		opts.Log.Warn().Msg("--force-new-cluster has no effect, because this node is the only member of its cluster: remove it")
		id.Forced = true
		return id, opts.Dir.SaveIdentity(id)
	}
	if err := opts.Dir.Exchange(ctx, opts.Log); err != nil {
		return id, err
	}
	next, err := opts.Dir.Identity()
	if err != nil {
		return id, err
	}
	opts.Log.Warn().Str("cluster", api.FormatID(next.ClusterID)).Msgf("this node is now a new cluster; %s. "+
		"Add the others with `conclave member add` and empty data directories. "+
		"The previous data is in %s: delete it once the recovery is verified", loss, opts.Dir.Replaced(id))
	return *next, nil
}

// forcing is one application of --force-new-cluster. id is the identity in the old cluster.
type forcing struct {
	opts   *Options
	id     datadir.Identity
	client *peers.Client
}

// stage builds the data of the new cluster in the staging directory, and returns what may be lost. If this node is
// the only one of its cluster, it returns nothing.
func (f *forcing) stage(ctx context.Context) (loss string, err error) {
	left, err := openRemains(f.opts, f.id)
	defer func() { err = errors.Join(err, left.close()) }()
	if err != nil {
		return "", err
	}
	shards, size := left.shards, int64(0)
	for _, r := range shards {
		size += r.SnapshotBytes()
	}
	if free, _, err := f.opts.Stat(string(f.opts.Dir)); err == nil && free < size {
		return "", fmt.Errorf("--force-new-cluster makes a copy of the state, which needs %d MiB, and the disk of %s has %d MiB free: free some space first",
			size>>20, f.opts.Dir, free>>20)
	}
	last, err := left.tables(ctx)
	if err != nil {
		return "", err
	}
	data := last.dataShards(f.id)
	if alone, err := f.checkLost(ctx, last); err != nil || alone {
		return "", err
	}

	if missing := slices.DeleteFunc(slices.Clone(data), func(id uint64) bool { return left.has(last, id) }); len(missing) > 0 {
		return "", fmt.Errorf("--force-new-cluster: this node lacks %s: "+
			"save the cluster from the directories of several stopped nodes with `conclave snapshot save --all --data-dir DIR --data-dir DIR2`, and restore it",
			last.describe(missing))
	}
	next := f.nextIdentity(last)
	founded := &founding{
		opts: f.opts, dir: f.opts.Dir.Staging(), id: next,
		nodes: []*logv1.Node{{
			Name: next.Name, Incarnation: next.Incarnation, Generation: next.Generation, ReplicaId: next.ReplicaID,
			PeerUrl: f.opts.AdvertisePeerURL, Format: last.format(),
		}},
	}
	now := time.Now()
	for _, id := range append([]uint64{api.SystemShard}, data...) {
		founded.floor, founded.skip = restored.Jump(shards[id].latest(), now)
		from, err := shards[id].origin(ctx)
		if err != nil {
			return "", err
		}
		if err := founded.make(ctx, id, from); err != nil {
			return "", err
		}
		if err := datadir.Step(ctx, f.opts.Log, "built a shard of the new cluster"); err != nil {
			return "", err
		}
	}
	loss = "writes, releases and grants that only the failed nodes had stored are lost"
	if at := shards[data[0]].latest(); !at.IsZero() {
		loss += ", from about " + at.UTC().Format("2006-01-02 15:04:05 MST") + " onward"
	}
	return loss, founded.dir.SaveIdentity(founded.id)
}

// format returns the command format of the new cluster. A recovery does not finalize an upgrade.
func (t tables) format() uint32 {
	format := uint32(entry.Format)
	for _, node := range t.nodes {
		if node.GetFormat() != 0 {
			format = min(format, node.GetFormat())
		}
	}
	return max(format, entry.AutomaticFormat)
}

// checkLost fails if a majority of the nodes, or of the other nodes of a placed shard, can still
// respond. alone reports whether there is no other node.
func (f *forcing) checkLost(ctx context.Context, last tables) (alone bool, err error) {
	urls, voters := make(map[string]string), make(map[string]bool)
	for _, name := range f.id.Members {
		urls[name], voters[name] = f.opts.configuredURL(name), true
	}
	for _, node := range last.nodes {
		name := node.GetName()
		urls[name] = node.GetPeerUrl()
		voters[name] = !catalog.IsLearner(node)
		if node.GetStage() == logv1.Node_STAGE_REMOVED {
			delete(urls, name)
			delete(voters, name)
		}
	}
	reached := []string{}
	votes, all := 0, 0
	for name, url := range urls {
		answer := &peerv1.IdentifyResponse{ClusterId: f.id.ClusterID, Name: name}
		if name != f.id.Name {
			answer = f.client.IdentifyAny(ctx, url, f.opts.configuredURL(name))
		}
		if answer.GetFormerClusterId() == f.id.ClusterID {
			return false, fmt.Errorf("--force-new-cluster: node %q has already created a new cluster from this one: "+
				"join that one with an empty data directory, using the flags that `conclave member add` prints", answer.GetName())
		}
		here := answer.GetClusterId() == f.id.ClusterID && answer.GetName() == name
		if here && name != f.id.Name {
			reached = append(reached, name)
		}
		if voters[name] {
			all++
			if here {
				votes++
			}
		}
	}
	slices.Sort(reached)
	if len(reached) > 0 && votes > all/2 {
		return false, fmt.Errorf("--force-new-cluster: %s can be reached, so the cluster has a quorum: start this node without the flag",
			strings.Join(reached, ", "))
	}
	for _, row := range last.rows {
		voters := votersOf(row)
		running := slices.DeleteFunc(slices.Clone(reached), func(name string) bool { return !slices.Contains(voters, name) })
		if len(running) > len(voters)/2 {
			return false, fmt.Errorf("--force-new-cluster: %s can be reached, and would continue to serve shard %d beside the new cluster: stop them first",
				strings.Join(running, ", "), row.GetId())
		}
	}
	return len(urls) == 1, nil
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
