package bootstrap

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/pause"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// successorTimeout is how long a start waits for silent members. It allows for a handshake with another region.
const successorTimeout = 2 * time.Second

// CheckSuccessor keeps a cluster from starting again after a member has replaced it with --force-new-cluster. In that
// case it calls waiting, and blocks until ctx is done. The successor may be down at any time, so its later absence shows nothing.
func CheckSuccessor(ctx context.Context, opts *Options, id datadir.Identity, client *peers.Client, waiting func()) error {
	successor := findSuccessor(ctx, id, client, opts.Dir.Peers(id.ClusterID))
	if successor == nil {
		return nil
	}
	waiting()
	for {
		opts.Log.Error().Msg(api.Replaced(successor).Error())
		if !pause.For(ctx, time.Minute) {
			return fmt.Errorf("stopped while its cluster was replaced: %w", ctx.Err())
		}
	}
}

// findSuccessor returns the response of a member that has replaced the cluster, or nil.
func findSuccessor(ctx context.Context, id datadir.Identity, client *peers.Client, members *datadir.Peers) *peerv1.IdentifyResponse {
	if members == nil {
		return nil
	}
	var successor atomic.Pointer[peerv1.IdentifyResponse]
	var asking sync.WaitGroup
	for _, url := range members.URLs {
		asking.Go(func() {
			response, _ := client.IdentifyWithin(ctx, url, successorTimeout) // the node asks an absent member again while it runs
			if response.GetFormerClusterId() == id.ClusterID {
				successor.Store(response)
			}
		})
	}
	asking.Wait()
	return successor.Load()
}
