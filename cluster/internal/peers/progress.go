package peers

import (
	"context"

	"github.com/conclavehq/conclave/cluster/internal/api"
	"github.com/conclavehq/conclave/cluster/internal/replica"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// A node whose replicas do not run has no Pool. It uses these calls to learn how far its peers are.

// Status returns the status of the node at a URL.
func (c *Client) Status(ctx context.Context, url string) (*peerv1.StatusResponse, error) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	return c.service(url).Status(ctx, &peerv1.StatusRequest{})
}

// LogEnd returns the last entry in a shard's log on the node at a URL, and false if the node does not report it.
func (c *Client) LogEnd(ctx context.Context, url string, shard uint64) (replica.LogEnd, bool) {
	ctx, cancel := api.WithDefaultTimeout(ctx)
	defer cancel()
	const anyNamespace = 1 // version 0.4.0 requires one
	stream, err := c.Replicas(url).Save(ctx, &peerv1.SaveRequest{ShardId: shard, NamespaceId: anyNamespace, Rescue: true, Probe: true})
	if err != nil {
		return replica.LogEnd{}, false
	}
	known := stream.Receive() && len(stream.Msg().GetData()) == 0
	end := replica.LogEnd{Term: stream.Msg().GetLastTerm(), Index: stream.Msg().GetLastIndex()}
	cancel() // Close would read the rest
	_ = stream.Close()
	return end, known
}
