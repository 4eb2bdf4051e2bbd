package bootstrap

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/datadir"
	"github.com/conclavehq/conclave/cluster/internal/peers"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// successorTimeout is how long a start waits for silent members. It allows for a handshake with another region.
const successorTimeout = 2 * time.Second

// CheckSuccessor keeps a cluster from starting again after a member has replaced it with --force-new-cluster. In that
// case it calls waiting, and blocks until the old cluster has a leader without this node, which shows that the
// recovery was a mistake. The successor may be down at any time, so its later absence shows nothing.
func CheckSuccessor(ctx context.Context, opts *Options, id datadir.Identity, client *peers.Client, waiting func()) error {
	members := opts.Dir.Peers(id.ClusterID)
	if members == nil {
		return nil
	}
	log := opts.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: time.Minute})
	for successor, led := askMembers(ctx, id, client, members); successor != nil && !led; _, led = askMembers(ctx, id, client, members) {
		waiting()
		log.Error().Msgf("this node does not serve, because node %q has replaced its cluster by %s with --force-new-cluster: "+
			"stop this node, and add it to that cluster with an empty data directory. To keep the old cluster instead, stop the new one, and restart this node",
			successor.GetName(), api.FormatID(successor.GetClusterId()))
		if !pause.For(ctx, retryPause) {
			return fmt.Errorf("stopped while its cluster was replaced: %w", ctx.Err())
		}
	}
	return nil
}

// askMembers returns the response of a member that has replaced the cluster, and whether a member leads the cluster.
func askMembers(ctx context.Context, id datadir.Identity, client *peers.Client, members *datadir.Peers) (*peerv1.IdentifyResponse, bool) {
	ctx, cancel := context.WithTimeout(ctx, successorTimeout)
	defer cancel()
	var successor atomic.Pointer[peerv1.IdentifyResponse]
	var led atomic.Bool
	var asking sync.WaitGroup
	for _, url := range members.URLs {
		asking.Go(func() {
			response, _ := client.IdentifyWithin(ctx, url, successorTimeout) // an absent member is no obstacle
			if response.GetFormerClusterId() == id.ClusterID {
				successor.Store(response)
			} else if response.GetClusterId() == id.ClusterID {
				status, _ := client.Status(ctx, url)
				if system := peers.ShardOf(status, api.SystemShard); system.GetIsLeader() {
					led.Store(true)
					cancel()
				}
			}
		})
	}
	asking.Wait()
	return successor.Load(), led.Load()
}
