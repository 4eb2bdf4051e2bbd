package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/api/condition"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// hashTimeout limits a comparison that no client waits for. A throttled hash reads over 10 GiB in that time.
const hashTimeout = time.Hour

// Hash is one replica's hash.
type Hash struct {
	Node string
	// Hash is empty when Err is set.
	Hash string
	Err  error
}

// Comparison has the hashes of a shard's replicas at one index.
type Comparison struct {
	Index  uint64
	Hashes []Hash
	// voters has the nodes that count for a majority.
	voters []string
}

// majority returns the hash of more than half of the voters, and those voters. It must also be that of more
// than half of all responses, so a single voter does not overrule its learner.
func (c Comparison) majority() (hash string, nodes []string) {
	voters, all, responses := make(map[string][]string), make(map[string]int), 0
	for _, h := range c.Hashes {
		if h.Err != nil {
			continue
		}
		responses++
		if all[h.Hash]++; slices.Contains(c.voters, h.Node) {
			voters[h.Hash] = append(voters[h.Hash], h.Node)
		}
	}
	for hash, nodes := range voters {
		if 2*len(nodes) > len(c.voters) && 2*all[hash] > responses {
			return hash, nodes
		}
	}
	return "", nil
}

// others returns the nodes that have responded with another hash than the given one.
func (c Comparison) others(hash string) (nodes []string) {
	for _, h := range c.Hashes {
		if h.Err == nil && h.Hash != hash {
			nodes = append(nodes, h.Node)
		}
	}
	return nodes
}

func (c Comparison) differs() bool {
	return slices.ContainsFunc(c.Hashes, func(h Hash) bool { return h.Err == nil && len(c.others(h.Hash)) > 0 })
}

// Compare has every replica of a shard hash its state at the same index, and quarantines those that differ
// from the majority. Voters that are joining or leaving are omitted. With background, the hashes are throttled.
func (r *Repairer) Compare(ctx context.Context, shard uint64, background bool) (Comparison, error) {
	return r.compare(ctx, shard, background, maxPause)
}

func (r *Repairer) compare(ctx context.Context, shard uint64, background bool, quorumTimeout time.Duration) (Comparison, error) {
	proposing, cancel := context.WithTimeout(ctx, quorumTimeout)
	defer cancel()
	result, err := r.Router.Propose(proposing, shard, &logv1.Command{Body: &logv1.Command_ComputeHash{ComputeHash: &logv1.ComputeHash{}}})
	if err != nil {
		return Comparison{}, err
	}
	if result.GetRefusal() != nil {
		return Comparison{}, &api.RefusedError{Refusal: result.GetRefusal()}
	}
	c := Comparison{Index: result.GetComputeHash().GetIndex(), voters: r.voters(shard)}
	for _, node := range r.holders(shard) {
		c.Hashes = append(c.Hashes, Hash{Node: node})
	}
	hashing, cancel := context.WithCancel(ctx)
	defer cancel()
	defer time.AfterFunc(hashTimeout, cancel).Stop() // a deadline would be sent to the peers, and could expire there first
	var asking sync.WaitGroup
	for i := range c.Hashes {
		h := &c.Hashes[i]
		asking.Go(func() { h.Hash, h.Err = r.hashOf(hashing, h.Node, shard, c.Index, background) })
	}
	asking.Wait()
	timedOut := hashing.Err() != nil && ctx.Err() == nil
	r.enforce(ctx, shard, c)
	if timedOut {
		return c, fmt.Errorf("the replicas were not all hashed within %v", hashTimeout)
	}
	return c, nil
}

func (r *Repairer) voters(shard uint64) (nodes []string) {
	for _, node := range r.Catalog.Nodes() {
		if r.Catalog.Voter(node.GetName(), shard) != nil {
			nodes = append(nodes, node.GetName())
		}
	}
	return nodes
}

// holders returns the voters and the permanent learners of a shard.
func (r *Repairer) holders(shard uint64) (nodes []string) {
	for _, node := range r.Catalog.Nodes() {
		if name := node.GetName(); r.Catalog.Voter(name, shard) != nil || node.GetLearner() && r.Catalog.Hosts(name, shard) {
			nodes = append(nodes, name)
		}
	}
	return nodes
}

// hashOf returns the hash of a member's replica. The member may be this node.
func (r *Repairer) hashOf(ctx context.Context, node string, shard, index uint64, background bool) (string, error) {
	if s, ok := r.Replicas.Replica(shard); ok && node == r.id.Name {
		return s.Hash(ctx, index, background)
	}
	p := r.Peers.Get(node)
	if p == nil {
		return "", api.ErrUnavailable
	}
	if last := r.Peers.Reports().Of(node); !last.Current(2*peers.StatusTimeout) || !api.Active(last.Status) { // fails sooner if the node is down
		status, err := p.Status(ctx, &peerv1.StatusRequest{})
		if err != nil {
			return "", err
		}
		if peers.Condition(status) == condition.Stale || !api.Active(status) && peers.ShardOf(status, shard).GetStale() {
			return "", errAside
		}
	}
	return p.Hash(ctx, shard, index, background)
}

var errAside = errors.New("the node has stepped aside, and is not current")

// MayCopy reports whether no replica of a shard is found to differ. A copy of a diverged leader would
// give it a majority. Without scrubs, it does not compare them.
func (r *Repairer) MayCopy(ctx context.Context, shard uint64) bool {
	if r.isDisputed(shard) {
		return false
	}
	if r.ScrubInterval <= 0 {
		return true
	}
	c, err := r.Compare(ctx, shard, false)
	return err == nil && !c.differs()
}

func (r *Repairer) isDisputed(shard uint64) bool {
	return r.notes.current()[subject{shard: shard}].text != ""
}

// enforce quarantines the replicas that differ from the majority. If it cannot, the shard is disputed.
func (r *Repairer) enforce(ctx context.Context, shard uint64, c Comparison) {
	hash, _ := c.majority()
	if !c.differs() {
		if hash != "" {
			r.notes.clear(subject{shard: shard})
		}
		return
	}
	r.mismatches.Add(1)
	odd, problem := c.others(hash), ""
	if hash == "" {
		odd, problem = nil, fmt.Sprintf("replicas differ in shard %d, and there is no majority, so none is rebuilt or moved: start all its nodes, "+
			"and run `conclave endpoint hash`; if there is still none, restore a backup with `conclave snapshot restore`, which loses all later writes", shard)
	}
	for _, node := range odd {
		r.Log.Error().Uint64("shard", shard).Uint64("index", c.Index).Str("peer", node).Msg("replicas differ: the node's state is not that of the majority")
		if err := r.accuse(ctx, node, &peerv1.QuarantineRequest{ShardId: shard, Index: c.Index, MajorityHash: hash}); err != nil {
			problem = fmt.Sprintf("the replica of shard %d on %s differs from the majority, and cannot be quarantined (%v): "+
				"stop that node, and run `conclave member replace %[2]s`", shard, node, err)
		}
	}
	if problem == "" {
		r.notes.clear(subject{shard: shard})
		return
	}
	r.Log.Error().Msg(problem)
	r.notes.set(subject{shard: shard}, problem, false)
	signal(r.disputed)
}

// accuse sends the majority's hash to a member, even if the caller of the comparison has left.
func (r *Repairer) accuse(ctx context.Context, node string, req *peerv1.QuarantineRequest) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 3*peers.StatusTimeout)
	defer cancel()
	quarantine := r.Quarantine
	if node != r.id.Name {
		p := r.Peers.Get(node)
		if p == nil {
			return nil // it was removed
		}
		quarantine = r.Client.Repairs(p.URL()).Quarantine
	}
	_, err := quarantine(ctx, req)
	return err
}

// takeTurn returns an error if another node is rebuilding a shard. The caller has already noted that it is, so
// of two that begin together at least one sees the other.
func (r *Repairer) takeTurn(ctx context.Context, own subject) error {
	var asking sync.WaitGroup
	for _, name := range r.Peers.Names() {
		if p := r.Peers.Get(name); p != nil {
			asking.Go(func() { _ = p.Refresh(ctx) }) // sources does not count a silent node
		}
	}
	asking.Wait()
	for _, d := range r.reported() {
		overlaps := d.GetShardId() == own.shard || d.GetShardId() == datadir.AllShards || own.shard == datadir.AllShards
		if d.GetCopying() && d.GetNode() != own.node && overlaps {
			return fmt.Errorf("node %s is rebuilt first", d.GetNode())
		}
	}
	return nil
}
