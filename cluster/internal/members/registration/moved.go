package registration

import (
	"slices"
	"sync"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// movedMembers is the copy in memory of datadir.Dir.Moved.
type movedMembers struct {
	mu    sync.Mutex
	names []string
	// stored is set while the file has the same names.
	stored bool
}

// noteCluster records on a standby whether a member has responded as part of another cluster. After a
// restore of the voters, the standby's data is outdated, and it must know that even if they are down later.
func (r *Registrar) noteCluster(name string, response *peerv1.IdentifyResponse) {
	if response.GetName() != name || response.GetClusterId() == 0 || !r.catalog.Node(r.id.Name).GetLearner() {
		return
	}
	m := &r.moved
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.stored {
		m.names, _ = r.opts.Dir.Moved(r.id.ClusterID) // a damaged file is written again
	}
	moved := response.GetClusterId() != r.id.ClusterID && !r.catalog.Node(name).GetLearner()
	if m.stored && moved == slices.Contains(m.names, name) {
		return
	}
	if m.names = slices.DeleteFunc(m.names, func(n string) bool { return n == name }); moved {
		m.names = append(m.names, name)
	}
	err := r.opts.Dir.SaveMoved(r.id.ClusterID, m.names)
	if m.stored = err == nil; err != nil {
		r.log.Warn().Err(err).Msg("cannot record which cluster the other members belong to; retrying")
	}
}
