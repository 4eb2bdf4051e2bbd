package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/pause"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

const (
	// identifyTimeout is how long a peer may take to answer Identify.
	identifyTimeout = time.Second
	// joinPause is how long a joining node waits before it asks again.
	joinPause = 500 * time.Millisecond
)

// identify determines this node's identity: that of its data directory or, if that is empty, the
// one that follows from the configuration and the peers (place.go).
func (c *Cluster) identify(ctx context.Context) error {
	release, err := openDir(c.cfg.Dir)
	if err != nil {
		return err
	}
	c.release = release
	if err := exchange(ctx, c.cfg.Dir, c.log); err != nil {
		return err
	}
	if err := c.found(ctx); err != nil {
		return err
	}
	stored, err := loadIdentity(c.cfg.Dir)
	if err != nil {
		return err
	}
	if stored != nil {
		if err := stored.check(&c.cfg); err != nil {
			return err
		}
		c.become(*stored)
		if err := c.placeLog(); err != nil {
			return err
		}
		if err := c.force(ctx); err != nil {
			return err
		}
		if err := c.checkPeers(ctx); err != nil {
			return err
		}
		return c.awaitClaims(ctx, c.id, false)
	}

	if c.cfg.ForceNewCluster {
		c.log.Warn().Msg("--force-new-cluster has no effect, because the data directory is empty: remove it")
	}
	c.become(newIdentity(&c.cfg))
	id, err := c.findPlace(ctx)
	if err != nil {
		return err
	}
	if err := c.awaitClaims(ctx, id, true); err != nil {
		return err
	}
	c.become(id)
	if err := id.save(c.cfg.Dir); err != nil {
		return err
	}
	return c.placeLog()
}

// findPlace asks the peers until it is clear what a node with an empty data directory becomes.
func (c *Cluster) findPlace(ctx context.Context) (identity, error) {
	waiting := c.log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 5 * time.Second})
	for {
		reports := c.survey(ctx, c.cfg.AdvertisePeerURL, nil)
		c.findEtcd(ctx, reports)
		id, err := place(&c.cfg, c.id, reports)
		if _, wait := errors.AsType[waitError](err); !wait {
			if urls := etcdURLs(reports); err == nil && urls != "" {
				c.log.Warn().Msgf("etcd is running at %s: %s", urls, migrateEtcd)
			}
			return id, err
		}
		waiting.Warn().Msg(err.Error())
		if !pause.For(ctx, joinPause) {
			return id, fmt.Errorf("stopped while %w", err)
		}
	}
}

// checkPeers returns an error if the data directory is evidently not the one for this
// configuration: most configured nodes are in one other cluster, which has a member with this
// node's name. The node must not announce itself to the directory's own cluster then.
func (c *Cluster) checkPeers(ctx context.Context) error {
	own := func(answer *peerv1.IdentifyResponse) bool { return answer.GetClusterId() == c.id.ClusterID }
	clusters := views(c.survey(ctx, "", own))
	if slices.ContainsFunc(clusters, func(v *view) bool { return own(v.IdentifyResponse) }) {
		return nil
	}
	for _, v := range clusters {
		forced := v.GetClusterId() == c.id.Former || v.GetFormerClusterId() == c.id.ClusterID // see deposed
		if len(v.nodes) > len(c.cfg.InitialCluster)/2 && (v.GetKnown() || v.GetAwaited()) && !forced {
			return c.foreignDir(v.label())
		}
	}
	return nil
}

// newIdentity returns the identity of an initial member.
func newIdentity(cfg *Config) identity {
	members := memberNames(cfg.InitialCluster)
	return identity{
		ClusterID:   clusterID(cfg.ClusterToken, members),
		Members:     members,
		Token:       cfg.ClusterToken,
		Name:        cfg.Name,
		Incarnation: max(1, rand.Uint64()),
		Generation:  1,
		ReplicaID:   uint64(slices.Index(members, cfg.Name) + 1),
		DataShards:  dataShards(cfg.DataShards),
		Forced:      cfg.ForceNewCluster, // there is nothing yet that it could save
	}
}

// become sets this node's identity, which every request to a peer carries.
func (c *Cluster) become(id identity) {
	c.id = id
	if c.client != nil {
		c.client.CloseIdleConnections()
	}
	c.client = newPeerClient(id, &c.cfg, &c.dialer)
}

// learnNodes asks the peers for the nodes of the cluster. A joining node needs them
// until it has the node table, because members may have been replaced. If no peer
// answers, it knows only the configured members.
func (c *Cluster) learnNodes(ctx context.Context) {
	latest := make(map[string]*logv1.Node)
	for _, r := range c.survey(ctx, "", nil) {
		answer := r.answer
		if answer.GetClusterId() != c.id.ClusterID {
			continue
		}
		for _, n := range answer.GetNodes() {
			known := latest[n.GetName()]
			if known == nil || n.GetGeneration() > known.GetGeneration() ||
				n.GetGeneration() == known.GetGeneration() && known.GetIncarnation() == 0 {
				latest[n.GetName()] = &logv1.Node{Name: n.GetName(), Generation: n.GetGeneration(),
					Incarnation: n.GetIncarnation(), PeerUrl: n.GetPeerUrl()}
			}
		}
	}
	c.directory.expect(latest)
}
