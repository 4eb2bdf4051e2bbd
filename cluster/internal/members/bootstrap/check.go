package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// retryPause is how long a node waits before it asks its peers again.
const retryPause = 500 * time.Millisecond

// Options is the part of a node's configuration that bootstrap needs. The fields are those of
// cluster.Config, with defaults.
type Options struct {
	Dir              datadir.Dir
	AdvertisePeerURL string
	InitialCluster   []api.Peer
	JoinExisting     bool
	Log              zerolog.Logger
}

// FindRole asks the peers until it is clear what a node with an empty data directory becomes, and
// returns its identity. founder is the one that it would have in a new cluster, and that of client.
func FindRole(ctx context.Context, opts *Options, founder datadir.Identity, client *peers.Client) (datadir.Identity, error) {
	waiting := opts.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 5 * time.Second})
	for {
		reports := client.Survey(ctx, opts.AdvertisePeerURL, nil)
		client.FindEtcd(ctx, reports)
		id, err := chooseRole(opts, founder, reports)
		if _, wait := errors.AsType[waitError](err); !wait {
			if urls := etcdURLs(reports); err == nil && urls != "" {
				opts.Log.Warn().Msgf("etcd is running at %s: %s", urls, migrateEtcd)
			}
			return id, cmp.Or(checkVersions(id, reports), err)
		}
		waiting.Warn().Msg(err.Error())
		if !pause.For(ctx, retryPause) {
			return id, fmt.Errorf("stopped while %w", err)
		}
	}
}

// CheckPeers returns an error if the data directory is evidently not the one for this
// configuration: most configured nodes are in one other cluster, which has a member with this
// node's name. The node must not announce itself to the directory's own cluster then.
func CheckPeers(ctx context.Context, opts *Options, id datadir.Identity, client *peers.Client) error {
	own := func(answer *peerv1.IdentifyResponse) bool { return answer.GetClusterId() == id.ClusterID }
	clusters := views(client.Survey(ctx, "", own))
	if slices.ContainsFunc(clusters, func(v *view) bool { return own(v.IdentifyResponse) }) {
		return nil
	}
	for _, v := range clusters {
		forced := v.GetClusterId() == id.Former || v.GetFormerClusterId() == id.ClusterID // --force-new-cluster made one from the other
		if len(v.nodes) > len(opts.InitialCluster)/2 && (v.GetKnown() || v.GetAwaited()) && !forced {
			return opts.Dir.Foreign(id, v.label())
		}
	}
	return nil
}
