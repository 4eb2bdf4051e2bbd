package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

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

// identify determines this node's identity:
//
//	directory   peers say                    this node
//	─────────────────────────────────────────────────────────────────────
//	has one     (not asked)                  is that one
//	empty       the name awaits a new node   joins as the replica they say
//	empty       the name has another one     refuses to start (promise S2)
//	empty       the name was removed         refuses to start
//	empty       nothing, or unknown name     is an initial member, unless it
//	                                         was told that the cluster exists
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
		return c.force(ctx)
	}

	if c.cfg.ForceNewCluster {
		c.log.Warn().Msg("--force-new-cluster has no effect, because the data directory is empty: remove it")
	}
	id := newIdentity(&c.cfg)
	c.become(id)
	for {
		answer, err := c.askPeers(ctx)
		if err != nil {
			return err
		}
		switch {
		case answer != nil && answer.GetMustJoin():
			id.Join = true
			id.Learner = answer.GetJoinsAsLearner()
			id.Generation, id.ReplicaID = answer.GetGeneration(), answer.GetReplicaId()
			id.DataShards = answer.GetDataShards()
			if answer.GetClusterId() != id.ClusterID { // it began with other members
				id.ClusterID, id.Members = answer.GetClusterId(), nil
			}
		case answer != nil && answer.GetKnown():
			return lost(id.Name, "the cluster knows this node, and its data directory "+c.cfg.Dir+" is empty")
		case answer.GetRemoved():
			return &RemovedError{id.Name}
		case answer != nil && c.cfg.JoinExisting:
			return fmt.Errorf("the cluster exists but has no place for node %q; run `conclave member add %s --peer-urls %s` on a member, "+
				"or `conclave member replace NAME` to free the place of one", id.Name, id.Name, c.cfg.AdvertisePeerURL)
		case c.cfg.JoinExisting:
			c.log.Info().Msg("waiting for a member of the existing cluster to answer")
			if !pause.For(ctx, joinPause) {
				return errors.New("no member of the existing cluster answers")
			}
			continue
		}
		c.become(id)
		if err := id.save(c.cfg.Dir); err != nil {
			return err
		}
		return c.placeLog()
	}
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
	answers := c.allPeers(ctx)
	latest := make(map[string]*logv1.Node)
	for _, answer := range answers {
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

// askPeers asks all other members what they know about this node, and returns the most
// recent answer, nil if there is none. It fails if a node of another cluster answers. A node
// that joins knows its cluster by the token alone.
func (c *Cluster) askPeers(ctx context.Context) (*peerv1.IdentifyResponse, error) {
	answers := c.allPeers(ctx)
	var best *peerv1.IdentifyResponse
	for i, answer := range answers {
		switch {
		case answer == nil:
		case answer.GetClusterId() != c.id.ClusterID && !(c.cfg.JoinExisting && answer.GetSameToken()):
			return nil, fmt.Errorf("%s is a node of another cluster: the cluster token or the names of the members differ",
				c.cfg.InitialCluster[i].URL)
		case best != nil && answer.GetClusterId() != best.GetClusterId():
			return nil, fmt.Errorf("%q and %q are nodes of two clusters with the same token; configure only the members of one",
				best.GetName(), answer.GetName())
		case best == nil, answer.GetGeneration() > best.GetGeneration(), answer.GetRemoved() && !best.GetKnown(),
			answer.GetGeneration() == best.GetGeneration() && best.GetMustJoin():
			// Within a generation, a peer that has seen the new node register is more
			// recent.
			best = answer
		}
	}
	return best, nil
}

// allPeers sends Identify to all other members in parallel. It returns the answers in
// the order of the configuration, nil for members that do not answer.
func (c *Cluster) allPeers(ctx context.Context) []*peerv1.IdentifyResponse {
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	answers := make([]*peerv1.IdentifyResponse, len(c.cfg.InitialCluster))
	var asking sync.WaitGroup
	for i, p := range c.cfg.InitialCluster {
		if p.Name == c.cfg.Name {
			continue
		}
		asking.Go(func() {
			answer, err := peerService(c.client, p.URL).Identify(ctx,
				&peerv1.IdentifyRequest{
					ClusterId: c.id.ClusterID, Name: c.cfg.Name,
					PeerUrl: c.cfg.AdvertisePeerURL, TokenId: clusterID(c.cfg.ClusterToken, nil),
				})
			if err == nil {
				answers[i] = answer
			}
		})
	}
	asking.Wait()
	return answers
}
