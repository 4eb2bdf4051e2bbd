package repair

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// requestLasts is how long a node reports the damage of a peer that has asked for its approval.
const requestLasts = 2 * maxPause

// subject identifies a note. Its fields are those of peerv1.Damage.
type subject struct {
	node  string
	shard uint64
}

type note struct {
	text    string
	copying bool
	at      time.Time
}

// notes has the progress of this node's rebuilds, the requests of peers, and the disputed shards.
type notes struct {
	mu  sync.Mutex
	all map[subject]note
}

func (n *notes) set(s subject, text string, copying bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.all == nil {
		n.all = make(map[subject]note)
	}
	n.all[s] = note{text, copying, time.Now()}
}

func (n *notes) clear(s subject) {
	n.mu.Lock()
	defer n.mu.Unlock()
	delete(n.all, s)
}

func (n *notes) current() map[subject]note {
	n.mu.Lock()
	defer n.mu.Unlock()
	return maps.Clone(n.all)
}

// Report returns the damage that this node knows of without its peers' statuses.
func (r *Repairer) Report() (found []*peerv1.Damage) {
	notes := r.notes.current()
	for _, s := range r.damaged() {
		cause, progress := "has a damaged file and is quarantined", notes[subject{r.id.Name, s.Shard()}]
		if q := s.Quarantined(); q == nil {
			cause = "has a damaged file and serves only its intact data"
		} else if q.Diverged {
			cause = "differs from the majority and is quarantined"
		}
		found = append(found, &peerv1.Damage{
			Node: r.id.Name, ShardId: s.Shard(), Copying: progress.copying,
			Problem: fmt.Sprintf("the replica of shard %d on %s %s; %s", s.Shard(), r.id.Name, cause, cmp.Or(progress.text, "it will be rebuilt")),
		})
	}
	for s, n := range notes {
		stillDown := s.node != r.id.Name && time.Since(n.at) < requestLasts && r.Peers.Reports().Of(s.node).Asked.Before(n.at)
		if s.node == "" || stillDown || s == (subject{r.id.Name, datadir.AllShards}) {
			found = append(found, &peerv1.Damage{Node: s.node, ShardId: s.shard, Problem: n.text, Copying: n.copying})
		}
	}
	return found
}

// Known returns the damage in the cluster, by node and shard.
func (r *Repairer) Known() []*peerv1.Damage {
	found := r.reported()
	order := func(a, b *peerv1.Damage) int {
		return cmp.Or(cmp.Compare(a.GetNode(), b.GetNode()), cmp.Compare(a.GetShardId(), b.GetShardId()))
	}
	slices.SortStableFunc(found, order)
	return slices.CompactFunc(found, func(a, b *peerv1.Damage) bool { return order(a, b) == 0 })
}

func (r *Repairer) reported() []*peerv1.Damage {
	found := r.Report()
	for _, report := range r.Peers.Reports() {
		if report.Current(peers.ReportLasts) {
			found = append(found, report.Status.GetDamage()...)
		}
	}
	return found
}

// damaged returns the replicas that are quarantined or degraded.
func (r *Repairer) damaged() []*replica.Replica {
	return slices.DeleteFunc(slices.Clone(r.Replicas.All()), func(s *replica.Replica) bool { return s.Damage() == nil })
}

func (r *Repairer) quarantined() (found []*replica.Replica) {
	for _, s := range r.Replicas.All() {
		if s.Quarantined() != nil {
			found = append(found, s)
		}
	}
	return found
}

// Stats has a node's counters.
type Stats struct {
	// Quarantined counts its quarantined replicas, and RecentRebuilds its rebuilds in the last 24 hours.
	Quarantined, RecentRebuilds int64
	// Mismatches counts its comparisons that found different replicas.
	Mismatches int64
	// ScrubbedMS is the Unix time of its last complete scrub, or 0.
	ScrubbedMS int64
}

// Stats returns the current counters.
func (r *Repairer) Stats() Stats {
	return Stats{int64(len(r.quarantined())), r.recentRebuilds.Load(), r.mismatches.Load(), r.scrubbedMS.Load()}
}
