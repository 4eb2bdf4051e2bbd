package registration

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/raft/transport"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// rejectionLasts is how long a rejection counts. Raft connects again sooner than that.
const rejectionLasts = 10 * time.Second

// Conflict is a peer that is running, but not as the member that this node knows: it belongs to
// another cluster, has other data, or rejects this node.
type Conflict struct {
	// Node is the name of the member.
	Node string
	// Reason is a sentence with the cause and the remedy.
	Reason string
}

const formerPrefix = "former "

// IsFormer reports whether the node belongs to the cluster that this one has replaced.
func (c Conflict) IsFormer() bool { return strings.HasPrefix(c.Node, formerPrefix) }

// conflicts holds the current conflicts, by peer name. It is safe for concurrent use.
type conflicts struct {
	mu sync.Mutex
	// probed has the result of the latest probe, rejected that of the latest Raft handshake.
	probed   map[string]string
	rejected map[string]rejection
}

type rejection struct {
	cluster uint64
	reason  string
	at      time.Time
}

// probe records the result of a probe, which is empty without a conflict, and reports whether it
// has changed.
func (c *conflicts) probe(name, reason string) (changed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed = c.probed[name] != reason
	if c.probed == nil {
		c.probed = make(map[string]string)
	}
	if c.probed[name] = reason; reason == "" {
		delete(c.probed, name)
	}
	return changed
}

// forget drops the conflicts with a peer that is not running any more.
func (c *conflicts) forget(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.probed, name)
	delete(c.rejected, name)
}

// reject records a rejection. It returns the peers of the same cluster that reject this node,
// and whether the rejection is new.
func (c *conflicts) reject(name string, r rejection) (by []string, isNew bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expireLocked(r.at)
	if c.rejected == nil {
		c.rejected = make(map[string]rejection)
	}
	isNew = c.rejected[name].reason != r.reason
	c.rejected[name] = r
	for other, known := range c.rejected {
		if known.cluster == r.cluster {
			by = append(by, other)
		}
	}
	slices.Sort(by)
	return by, isNew
}

func (c *conflicts) expireLocked(now time.Time) {
	maps.DeleteFunc(c.rejected, func(_ string, r rejection) bool { return now.Sub(r.at) > rejectionLasts })
}

// list returns the conflicts, by name.
func (c *conflicts) list(now time.Time) []Conflict {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.expireLocked(now)
	var all []Conflict
	for name, reason := range c.probed {
		all = append(all, Conflict{name, reason})
	}
	for name, r := range c.rejected {
		if c.probed[name] == "" {
			all = append(all, Conflict{name, r.reason})
		}
	}
	slices.SortFunc(all, func(a, b Conflict) int { return strings.Compare(a.Node, b.Node) })
	return all
}

// conflictWith returns the sentence for a conflict with a peer. what completes "node NAME".
func conflictWith(name, what string) string {
	return fmt.Sprintf("node %q %s; if this node's cluster has the data to keep, stop that node and start it with its own data directory, "+
		"or run `conclave member replace %s` and start it with an empty one and --initial-cluster-state existing", name, what, name)
}

// RejectedBy handles a permanent rejection in the Raft handshake. This node stops if the rejection
// is conclusive, or if it comes from a majority of the voters. Otherwise the peer may be the one
// with the wrong data, so this node reports it and continues.
func (r *Registrar) RejectedBy(peer transport.Hello, reason string) {
	foreign := peer.ClusterID != r.id.ClusterID
	what := "rejects this node, because its record of the members differs"
	if foreign {
		what = "belongs to another cluster, " + api.FormatID(peer.ClusterID)
	}
	conflict := conflictWith(peer.Name, what)
	by, isNew := r.conflicts.reject(peer.Name, rejection{peer.ClusterID, conflict, time.Now()})
	voters := r.catalog.Voters()
	by = slices.DeleteFunc(by, func(name string) bool { return !slices.Contains(voters, name) })
	if len(by) <= len(voters)/2 && (foreign || !r.conclusive(peer.Name, reason)) {
		if isNew {
			r.log.Warn().Str("peer", peer.Name).Msg("a minority of the members rejects this node, which keeps running: " + conflict)
		}
		return
	}
	r.opts.Dir.WithdrawStart(r.history)
	switch removed := (&api.RemovedError{Name: r.id.Name}); {
	case foreign:
		r.opts.Fatal(r.opts.Dir.Foreign(r.id, fmt.Sprintf("cluster %s (%s)", api.FormatID(peer.ClusterID), strings.Join(by, ", "))))
	case reason == removed.Error():
		r.opts.Fatal(removed)
	default:
		r.opts.Fatal(fmt.Errorf("node %q rejects this node: %s", peer.Name, reason))
	}
}

// NoteFormer records that a node of the cluster that this one has replaced is running. A member can have
// the same name by now, so the conflict is listed under another.
func (r *Registrar) NoteFormer(peer transport.Hello) {
	conflict := fmt.Sprintf("node %q of the replaced cluster %s is running, so two clusters may grant the same locks: stop and disable all nodes of that cluster",
		peer.Name, api.FormatID(peer.ClusterID))
	if _, isNew := r.conflicts.reject(formerPrefix+peer.Name, rejection{peer.ClusterID, conflict, time.Now()}); isNew {
		r.log.Error().Str("peer", peer.Name).Msg(conflict)
	}
}

// conclusive reports whether a single rejection, by a peer that has this cluster's ID and that
// this node admits, proves that this node must not vote (promise S2). The ID does not prove that
// the two share a history: a cluster that is founded again with the same flags has the same one.
func (r *Registrar) conclusive(peer, reason string) bool {
	own := r.catalog.Node(r.id.Name)
	switch {
	case !hasRegistered(own) || own.GetIncarnation() != r.id.Incarnation:
		return true // no quorum has accepted this data directory, so there is none to protect
	case !hasRegistered(r.catalog.Node(peer)):
		// The peer shares this node's history only if it knows its incarnation, which is random
		// unless an earlier release restored the directory.
		return !r.id.Seeded && strings.Contains(reason, catalog.OldCopy)
	case reason == (&api.RemovedError{Name: r.id.Name}).Error():
		return true
	}
	select {
	case <-r.ready:
		return false // a quorum has accepted this start
	default:
		return true
	}
}

// hasRegistered reports whether a node has registered its data directory.
func hasRegistered(node *logv1.Node) bool { return node.GetIncarnation() != 0 && node.GetFormat() != 0 }
