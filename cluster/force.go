package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lni/dragonboat/v4"
	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/cluster/seed"
	"github.com/conclavehq/conclave/cluster/transport"
	"github.com/conclavehq/conclave/internal/restored"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// replicaSkip is how many nodes the lost nodes may have added.
const replicaSkip = 1000

// force makes a cluster of this node alone, if the configuration says so: the others are lost,
// and with them the majority. The flag counts once, because it tends to stay where it was
// written; a start without it makes it count again.
func (c *Cluster) force(ctx context.Context) error {
	switch {
	case c.cfg.ForceNewCluster && c.id.Forced:
		c.log.Warn().Msg("--force-new-cluster has no effect, because it was there at the last start already: remove it")
		return nil
	case c.cfg.ForceNewCluster:
	case c.id.Forced:
		c.id.Forced = false
		return c.id.save(c.cfg.Dir)
	default:
		return nil
	}
	if !c.id.Complete {
		return fmt.Errorf("--force-new-cluster: the data directory %s is not complete, so there is nothing to go on from", c.cfg.Dir)
	}
	if err := checkComplete(c.cfg.Dir, &c.id); err != nil {
		return err
	}
	if err := adoptHostname(c.cfg.Dir); err != nil {
		return err
	}
	loss, err := c.goOn(ctx)
	if err != nil {
		return err
	}
	if loss == "" {
		c.log.Warn().Msg("--force-new-cluster has no effect, because this node is its whole cluster: remove it")
		c.id.Forced = true
		return c.id.save(c.cfg.Dir)
	}
	before := filepath.Join(c.cfg.Dir, beforeDir(&c.id))
	if err := exchange(ctx, c.cfg.Dir, c.log); err != nil {
		return err
	}
	next, err := loadIdentity(c.cfg.Dir)
	if err != nil {
		return err
	}
	c.become(*next)
	c.log.Warn().Str("cluster", formatID(next.ClusterID)).Msgf("this node is a new cluster now; %s. "+
		"Add the others with `conclave member add` and empty data directories. "+
		"The data as it was is in %s: delete it when you are sure", loss, before)
	return nil
}

// lastNodes returns all nodes that ever were in the cluster, by the end of the log.
func (c *Cluster) lastNodes(ctx context.Context, system *remains) (nodes []*logv1.Node, err error) {
	from, err := system.origin(ctx)
	if err != nil {
		return nil, err
	}
	scratch := filepath.Join(c.cfg.Dir, rebornDir)
	defer func() { err = errors.Join(err, from.state.Close(), os.RemoveAll(scratch)) }()
	var machine Machine
	_, err = seed.Grow(func() dbsm.IOnDiskStateMachine {
		machine = c.cfg.NewMachine(MachineConfig{
			Shard: systemShard, Dir: scratch, Results: func(uint64, []*logv1.Result) {}, Log: c.cfg.Log,
		})
		return machine
	}, from.state, func(dbsm.IOnDiskStateMachine) error {
		if err := from.replay(machine); err != nil {
			return err
		}
		answer, err := machine.Query(ctx, &queryv1.Query{Body: &queryv1.Query_ListNodes{ListNodes: &queryv1.ListNodes{Removed: true}}})
		nodes = answer.GetListNodes().GetNodes()
		return err
	})
	return nodes, err
}

// checkLost fails if a majority of the nodes can still answer. alone reports whether there is
// no other node.
func (c *Cluster) checkLost(ctx context.Context, nodes []*logv1.Node) (alone bool, err error) {
	urls, voters := make(map[string]string), make(map[string]bool)
	for _, name := range c.id.Members {
		urls[name], voters[name] = c.directory.configured[name], true
	}
	for _, node := range nodes {
		name := node.GetName()
		urls[name] = node.GetPeerUrl()
		voters[name] = !node.GetLearner() && !(node.GetJoinsAsLearner() && node.GetStage() == logv1.Node_STAGE_ADDING)
		if node.GetStage() == logv1.Node_STAGE_REMOVED {
			delete(urls, name)
			delete(voters, name)
		}
	}
	reached := []string{}
	votes, all := 0, 0
	for name, url := range urls {
		answer := &peerv1.IdentifyResponse{ClusterId: c.id.ClusterID, Name: name}
		if name != c.id.Name {
			answer = c.identifyAt(ctx, url, c.directory.configured[name])
		}
		if answer.GetFormerClusterId() == c.id.ClusterID {
			return false, fmt.Errorf("--force-new-cluster: node %q has made a new cluster from this one already: "+
				"join that one with an empty data directory, as `conclave member add` says", answer.GetName())
		}
		here := answer.GetClusterId() == c.id.ClusterID && answer.GetName() == name
		if here && name != c.id.Name {
			reached = append(reached, name)
		}
		if voters[name] {
			all++
			if here {
				votes++
			}
		}
	}
	if len(reached) > 0 && votes > all/2 {
		slices.Sort(reached)
		return false, fmt.Errorf("--force-new-cluster: %s can be reached, so a majority of the nodes is there: start this one without the flag",
			strings.Join(reached, ", "))
	}
	return len(urls) == 1, nil
}

// identifyAt returns the first answer to Identify from one of some URLs, nil if there is none.
func (c *Cluster) identifyAt(ctx context.Context, urls ...string) *peerv1.IdentifyResponse {
	for _, url := range urls {
		if url == "" {
			continue
		}
		asking, cancel := context.WithTimeout(ctx, identifyTimeout)
		answer, err := peerService(c.client, url).Identify(asking, &peerv1.IdentifyRequest{ClusterId: c.id.ClusterID, Name: c.id.Name})
		cancel()
		if err == nil {
			return answer
		}
	}
	return nil
}

// goOn makes the data of the new cluster aside, and returns what may be lost. If this node is
// the only one of its cluster, it returns nothing.
func (c *Cluster) goOn(ctx context.Context) (loss string, err error) {
	shards := make(map[uint64]*remains)
	defer func() {
		for _, r := range shards {
			err = errors.Join(err, r.Machine.Close())
		}
	}()
	size := int64(0)
	for _, id := range c.id.shards() {
		r, err := openRemains(&c.cfg, &c.id, id)
		if err != nil {
			return "", err
		}
		shards[id] = r
		size += r.SnapshotBytes()
	}
	if free, _, err := c.cfg.DiskRoom(c.cfg.Dir); err == nil && free < size {
		return "", fmt.Errorf("--force-new-cluster makes a copy of the state, which needs %d MiB, and the disk of %s has %d MiB: make room first",
			size>>20, c.cfg.Dir, free>>20)
	}
	host, err := openHost(c.cfg.Dir, func() (*dragonboat.NodeHost, error) {
		config := hostConfig(&c.cfg, &c.id, c.cfg.Dir)
		config.Expert.TransportFactory, config.Expert.NodeRegistryFactory = quarantine{}, transport.NewRegistry()
		return dragonboat.NewNodeHost(config)
	})
	if err != nil {
		return "", err
	}
	defer host.Close()
	for _, id := range c.id.shards() {
		if err := shards[id].openLog(host, &c.id); err != nil {
			return "", err
		}
	}
	nodes, err := c.lastNodes(ctx, shards[systemShard])
	if err != nil {
		return "", err
	}
	if alone, err := c.checkLost(ctx, nodes); err != nil || alone {
		return "", err
	}

	next := c.reborn(nodes)
	f := &founding{
		cfg: &c.cfg, dir: filepath.Join(c.cfg.Dir, rebornDir), id: next,
		nodes: []*logv1.Node{{
			Name: next.Name, Incarnation: next.Incarnation, Generation: next.Generation, ReplicaId: next.ReplicaID,
			PeerUrl: c.cfg.AdvertisePeerURL, Format: c.format,
		}},
	}
	now := time.Now()
	for _, id := range c.id.shards() {
		f.floor, f.skip = restored.Jump(shards[id].latest(), now)
		from, err := shards[id].origin(ctx)
		if err != nil {
			return "", err
		}
		if err := f.make(ctx, id, from); err != nil {
			return "", err
		}
		if err := step(ctx, c.log, "made a shard of the new cluster"); err != nil {
			return "", err
		}
	}
	loss = "what only the lost nodes had is lost: the last writes, releases and grants"
	if at := shards[c.id.DataShards[0]].latest(); !at.IsZero() {
		loss += ", of about " + at.UTC().Format("2006-01-02 15:04:05 MST") + " and later"
	}
	return loss, next.save(f.dir)
}

// reborn returns this node's identity in a new cluster. No other cluster that is made of this
// one gets the same ID.
func (c *Cluster) reborn(nodes []*logv1.Node) identity {
	next := c.id
	next.ClusterID = max(1, rand.Uint64())
	next.Former, next.Seeded = c.id.ClusterID, true
	next.Members = []string{next.Name}
	next.Incarnation = max(1, rand.Uint64())
	next.Generation = 1
	next.ReplicaID = uint64(len(c.id.Members))
	for _, node := range nodes {
		next.ReplicaID = max(next.ReplicaID, node.GetReplicaId(), node.GetRemovedReplicaId())
	}
	next.ReplicaID += replicaSkip
	next.Join, next.Learner, next.Forced = false, false, true
	return next
}

// deposed raises the alarm that another cluster took the place of this one. This node goes on:
// the other cluster may have been made by mistake, while a majority of this one was well.
func (c *Cluster) deposed(by *peerv1.IdentifyResponse) {
	if c.successor.Swap(by.GetClusterId()) != by.GetClusterId() {
		c.log.Error().Msgf("node %q has made a new cluster, %s, from this one with --force-new-cluster, so there are two now: "+
			"stop the nodes of the one that you do not need, and join them to the other with empty data directories",
			by.GetName(), formatID(by.GetClusterId()))
	}
}
