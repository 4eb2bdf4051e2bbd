package bootstrap

import (
	"context"
	"fmt"

	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
)

// CheckVersions rejects the first start of this version while a member runs one that is too old to be its peer.
// The data is not open yet, so the old version can start again. Later starts skip the check: the cluster has
// been upgraded then, and it is the old node that is rejected.
func CheckVersions(ctx context.Context, opts *Options, id datadir.Identity, client *peers.Client) error {
	if opts.Dir.RanThisFormat() {
		return nil
	}
	return checkVersions(id, client.Survey(ctx, "", nil))
}

// checkVersions returns an error if a member of the node's cluster reports a version that is too old.
func checkVersions(id datadir.Identity, reports []peers.Report) error {
	for _, r := range reports {
		if r.Err == nil && r.Response.GetClusterId() == id.ClusterID {
			if err := catalog.CheckMinFormat(r.Response.GetName(), r.Response.GetFormat()); err != nil {
				return fmt.Errorf("this node does not start, because %w", err)
			}
		}
	}
	return nil
}
