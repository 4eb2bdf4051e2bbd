package repair

import (
	"context"
	"maps"
	"reflect"
	"slices"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/pause"
)

// KnownPeers returns the other members as a node last recorded them, or else those of its configuration.
// A configured URL comes first, because it may be newer.
func KnownPeers(dir datadir.Dir, id datadir.Identity, configured []api.Peer) []api.Peer {
	recorded := dir.Peers(id.ClusterID)
	known := slices.DeleteFunc(slices.Clone(configured), func(p api.Peer) bool {
		return p.Name == id.Name || recorded != nil && recorded.URLs[p.Name] == ""
	})
	if recorded != nil {
		for _, name := range slices.Sorted(maps.Keys(recorded.URLs)) {
			if p := (api.Peer{Name: name, URL: recorded.URLs[name]}); !slices.Contains(known, p) {
				known = append(known, p)
			}
		}
	}
	return known
}

// hasPeers also uses the record, because the node table may be behind the log after a start.
func (r *Repairer) hasPeers() bool {
	return len(r.Peers.Names()) > 0 || len(KnownPeers(r.Dir, r.id, nil)) > 0
}

// recordPeers keeps the record of the other members current, until ctx is done.
func (r *Repairer) recordPeers(ctx context.Context) {
	recorded := r.Dir.Peers(r.id.ClusterID)
	for changed := r.Ready; received(ctx, changed); {
		changed = r.Catalog.Changed()
		now := datadir.Peers{ClusterID: r.id.ClusterID, Incarnation: r.id.Incarnation, URLs: make(map[string]string)}
		for _, name := range slices.Sorted(slices.Values(r.Peers.Names())) {
			if p := r.Peers.Get(name); p != nil {
				now.URLs[name] = p.URL()
			}
		}
		if reflect.DeepEqual(recorded, &now) {
			continue
		}
		if err := r.Dir.SavePeers(now); err != nil {
			r.Log.Warn().Err(err).Msg("cannot record the other members; retrying")
			pause.For(ctx, maxPause)
			changed = r.Ready
			continue
		}
		recorded = &now
	}
}
