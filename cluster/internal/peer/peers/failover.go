package peers

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"

	"github.com/conclavehq/conclave/cluster/api"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// Poll asks the node whether it has lost another one. Versions without FailoverService return an error.
func (p *Peer) Poll(ctx context.Context, leader string) (*peerv1.PollResponse, error) {
	return services{p.client.http, p.URL()}.Poll(ctx, &peerv1.PollRequest{Leader: leader})
}

// Gone reports whether a new connection to the node is refused or closed, or a proxy responds that it
// has no backend. Any other response shows that the node runs, and a timeout shows nothing.
func (p *Peer) Gone(ctx context.Context) bool {
	status, err := p.probe(ctx)
	if err != nil {
		failure, ok := errors.AsType[net.Error](err)
		return ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) && (!ok || !failure.Timeout())
	}
	return status == http.StatusBadGateway || status == http.StatusServiceUnavailable
}

// probe sends one HTTP/1 request on a new connection. An http.Client would retry if that is closed.
func (p *Peer) probe(ctx context.Context) (status int, err error) {
	address, err := api.PeerAddress(p.URL())
	if err != nil {
		return 0, err
	}
	request, err := http.NewRequest(http.MethodHead, p.URL()+"/", nil)
	if err != nil {
		return 0, err
	}
	conn, err := p.client.Connect(ctx, address)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if err := request.Write(conn); err != nil {
		return 0, err
	}
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, MaxUnauthenticatedMessage)), request)
	if err != nil {
		return 0, err
	}
	return response.StatusCode, response.Body.Close()
}
