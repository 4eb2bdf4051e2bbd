package peers

import (
	"context"
	"errors"
	"net"
	"net/http"

	"connectrpc.com/connect"

	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// Poll asks the node whether it has lost another one. Versions without FailoverService return an error.
func (p *Peer) Poll(ctx context.Context, leader string) (*peerv1.PollResponse, error) {
	client := peerv1connect.NewFailoverServiceClient(p.client.http, p.URL(), connect.WithReadMaxBytes(MaxMessage))
	return client.Poll(ctx, &peerv1.PollRequest{Leader: leader})
}

// Gone reports whether a new connection to the node is refused or closed, or a proxy responds that it
// has no backend. Any other response shows that the node runs, and a timeout shows nothing.
func (p *Peer) Gone(ctx context.Context) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.URL()+"/", nil)
	if err != nil {
		return false
	}
	response, err := p.client.unpooled.Do(request)
	if err != nil {
		failure, ok := errors.AsType[net.Error](err)
		return ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) && (!ok || !failure.Timeout())
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusBadGateway || response.StatusCode == http.StatusServiceUnavailable
}
