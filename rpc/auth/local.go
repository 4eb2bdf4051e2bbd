package auth

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
)

// reloadTimeout is how long ViewerNamed waits for permissions that a shard already refers to.
const reloadTimeout = 100 * time.Millisecond

// ErrOutdated means that permissions were revoked, and this node does not know which yet.
var ErrOutdated = errors.New("this node's copy of the permissions is outdated")

// nobody has no permissions.
var nobody = &user{}

// ViewerNamed returns a user as the viewer of a shard, for a protocol whose requests have no
// credentials. A name that no user has gives a viewer without permissions. It needs no quorum.
//
// The viewer applies to what was read from the shard before the call (promise A2).
func (g *Guard) ViewerNamed(ctx context.Context, name string, shard uint64) (Viewer, error) {
	t := g.table.Load()
	for t.closed() || t.behind(g.cluster.Floor(shard)) || t.behind(g.cluster.Floor(api.SystemShard)) {
		select {
		case <-t.replaced:
			t = g.table.Load()
		case <-time.After(reloadTimeout):
			return Viewer{}, ErrOutdated
		case <-ctx.Done():
			return Viewer{}, ctx.Err()
		}
	}
	v := Viewer{user: theNode, enabled: t.GetEnabled(), revision: t.GetRevision()}
	if v.enabled {
		if v.user = t.named(name); v.user == nil {
			v.user = nobody
		}
	}
	return v, nil
}
