package repair

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/text/names"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// proposeTimeout limits the wait for a quorum before a rebuild. It is short, because further damage may just
// have ended the quorum.
const proposeTimeout = 3 * time.Second

// catchUpTimeout is how long a replica that is up to date may take to apply what another one has applied.
const catchUpTimeout = time.Second

// census describes the replicas of a shard, except that of one damaged node.
type census struct {
	of subject
	// voters includes the damaged node.
	voters []string
	// intact has the running replicas without known damage, and applied the indexes of all running ones.
	intact  []string
	applied map[string]uint64
	// absent has the voters that neither run a replica nor are known to be damaged.
	absent []string
	// disputed is set if a node has found that the replicas differ.
	disputed bool
}

// survey asks the nodes of a shard for their status.
func (r *Repairer) survey(ctx context.Context, of subject) census {
	c := census{of: of, voters: r.voters(of.shard), applied: make(map[string]uint64)}
	nodes := slices.DeleteFunc(r.holders(of.shard), func(node string) bool { return node == of.node })
	applied, failures := make([]uint64, len(nodes)), make([]error, len(nodes))
	var asking sync.WaitGroup
	for i, node := range nodes {
		asking.Go(func() { applied[i], failures[i] = r.Peers.Applied(ctx, node, of.shard) })
	}
	asking.Wait()
	reported := r.reported()
	damaged := func(node string, shard uint64) bool {
		return slices.ContainsFunc(reported, func(d *peerv1.Damage) bool { return d.GetNode() == node && d.GetShardId() == shard })
	}
	c.disputed = damaged("", of.shard)
	for i, node := range nodes {
		if failures[i] == nil {
			c.applied[node] = applied[i]
		}
		switch {
		case damaged(node, of.shard), failures[i] == nil && applied[i] == 0: // a new replica has no state yet
		case failures[i] == nil:
			c.intact = append(c.intact, node)
		case slices.Contains(c.voters, node) && !damaged(node, datadir.AllShards):
			c.absent = append(c.absent, node)
		}
	}
	return c
}

// MayDiscard rejects the removal or replacement of a node that may have the last intact state of a shard.
func (r *Repairer) MayDiscard(ctx context.Context, node string) error {
	known := r.Known()
	for _, damage := range known {
		shard := damage.GetShardId()
		own := func(d *peerv1.Damage) bool { return d.GetNode() == node && d.GetShardId() == shard }
		if shard == datadir.AllShards || damage.GetNode() == "" || !slices.Contains(r.holders(shard), node) || slices.ContainsFunc(known, own) {
			continue
		}
		if !r.hasCurrentState(ctx, r.survey(ctx, subject{node, shard})) {
			return api.Reject(logv1.Reason_REASON_WRONG_STATE, "node %q may have the only intact state of shard %d that is up to date: run it with its data directory "+
				"until the damaged replicas are rebuilt or, if that is lost, see docs/damage.md", node, shard)
		}
	}
	return nil
}

// hasCurrentState reports whether a quorum of the replicas in a census is running, and an intact one keeps up with
// all of them. One that is far behind is of no use, because damaged replicas send no snapshots.
func (r *Repairer) hasCurrentState(ctx context.Context, c census) bool {
	running, latest := 0, uint64(0)
	for _, node := range c.voters {
		if applied, ok := c.applied[node]; ok {
			running, latest = running+1, max(latest, applied)
		}
	}
	if 2*running <= len(c.voters) || len(c.intact) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	current := func(node string) bool {
		applied, err := r.Peers.Applied(ctx, node, c.of.shard)
		return err == nil && applied >= latest
	}
	for !slices.ContainsFunc(c.intact, current) {
		if !pause.For(ctx, catchUpTimeout/10) {
			return false
		}
	}
	return true
}

func (c census) intactVoters() []string {
	return slices.DeleteFunc(slices.Clone(c.intact), func(node string) bool { return !slices.Contains(c.voters, node) })
}

// majority reports whether more than half of the voters are intact, so that the shard does not need the damaged node.
func (c census) majority() bool { return 2*len(c.intactVoters()) > len(c.voters) }

// candidates returns the nodes whose state a damaged node may copy, unless a comparison shows otherwise. With
// anySource they need not be a majority, but must have applied minIndex. That is for damage that a checksum
// has shown, which leaves no doubt about which replica is wrong.
func (r *Repairer) candidates(c census, anySource bool, minIndex uint64) ([]string, error) {
	switch {
	case c.majority():
		return c.intactVoters(), nil
	case !anySource || c.disputed || len(c.intact) == 0:
		return nil, fmt.Errorf("only %d of the %d replicas of shard %d are running and intact: %s", len(c.intactVoters()), len(c.voters), c.of.shard, r.remedy(c))
	}
	nodes := slices.DeleteFunc(slices.Clone(c.intact), func(node string) bool { return c.applied[node] < minIndex })
	if len(nodes) == 0 {
		return nil, fmt.Errorf("the intact state of shard %d on %s is older than the Raft log of %s: %s", c.of.shard, names.List(c.intact), c.of.node, r.remedy(c))
	}
	return nodes, nil
}

// remedy returns the advice for a shard that lacks intact replicas. What can lose data comes last, and only if
// all nodes have been heard.
func (r *Repairer) remedy(c census) string {
	if len(c.absent) > 0 {
		return fmt.Sprintf("start %s, and the rebuild continues by itself; if that is impossible, keep all data directories and see docs/damage.md", names.List(c.absent))
	}
	last := "restore a backup"
	switch {
	case c.of.shard != api.SystemShard && r.Catalog.Placed():
		last = fmt.Sprintf("rescue its namespaces and run `conclave shard drop %d --lost`", c.of.shard)
	case len(c.intact) > 0:
		last += " or start an intact node with --force-new-cluster"
	}
	return "check the disks, keep all data directories, and save what is intact in them with `conclave snapshot save` (docs/damage.md); as a last resort, " +
		last + ", which can lose acknowledged writes"
}

// confirm returns those of the candidates that have the state of the majority. If no majority is intact,
// there is none to compare them with.
func (r *Repairer) confirm(ctx context.Context, c census, candidates []string) ([]string, error) {
	if !c.majority() {
		return candidates, nil
	}
	shard := c.of.shard
	if !r.isDisputed(shard) { // else reviewDisputes compares them, at a lower rate
		compared, err := r.compare(ctx, shard, false, proposeTimeout)
		if err != nil {
			return nil, fmt.Errorf("the replicas of shard %d cannot be compared (%w): see `conclave status`", shard, err)
		}
		_, nodes := compared.majority()
		if nodes = slices.DeleteFunc(nodes, func(node string) bool { return node == c.of.node }); 2*len(nodes) > len(compared.voters) {
			return nodes, nil
		}
	}
	return nil, fmt.Errorf("no majority of shard %d has equal replicas: see `conclave endpoint hash`", shard)
}

// sources returns the confirmed candidates.
func (r *Repairer) sources(ctx context.Context, c census, anySource bool, minIndex uint64) ([]string, error) {
	nodes, err := r.candidates(c, anySource, minIndex)
	if err != nil {
		return nil, err
	}
	return r.confirm(ctx, c, nodes)
}
