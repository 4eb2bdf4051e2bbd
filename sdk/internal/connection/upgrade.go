package connection

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"math"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/conclavehq/conclave/internal/net/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

// carrier carries the messages of a pipeline: a Connect stream, or a separate
// connection. One goroutine sends and one receives at a time.
type carrier interface {
	Send(*conclavev1.PipelineRequest) error
	Receive() (*conclavev1.PipelineResponse, error)
	// end stops Send and Receive. It is called after the carrier's context was
	// canceled.
	end()
	// close is called when neither is running.
	close()
}

// errNotUpgraded means that the server does not let a pipeline have the
// connection: it may be a proxy.
var errNotUpgraded = errors.New("the connection is not upgraded")

// errSilent means that a server accepts connections but does not respond.
var errSilent = &Failure{Message: "it accepts connections but does not respond", Err: ErrUnsent}

// openCarrier opens a separate connection if possible, because HTTP/2 costs a
// tenth to a quarter of the calls per second, and otherwise a stream.
func (p *pipeline) openCarrier(ctx context.Context) (carrier, error) {
	if p.upgrade != nil {
		conn, err := p.upgrade(ctx)
		if err == nil {
			return upgraded{conn}, nil
		}
		if !errors.Is(err, errNotUpgraded) {
			return nil, err
		}
	}
	stream, err := p.client.Pipeline(ctx)
	if err == nil {
		err = stream.Send(nil) // only the headers
	}
	return streamed{stream}, err
}

// streamed is a Connect stream.
type streamed struct{ *pipelineStream }

func (s streamed) end()   { _ = s.CloseRequest() } // otherwise the transport does not notice that its context is done
func (s streamed) close() { _ = s.CloseResponse() }

// upgraded is a separate connection.
type upgraded struct{ conn *wire.Conn }

// Send implements carrier. After an error, earlier answers can still be received.
func (u upgraded) Send(request *conclavev1.PipelineRequest) error { return u.conn.Send(request) }

// Receive implements carrier.
func (u upgraded) Receive() (*conclavev1.PipelineResponse, error) {
	response := &conclavev1.PipelineResponse{}
	return heard(response, u.conn.Receive(response))
}

// heard returns what a connection has received. Its last message says why it ends.
func heard(response *conclavev1.PipelineResponse, err error) (*conclavev1.PipelineResponse, error) {
	if err == nil && response.GetEnded() != nil {
		err = refusal(response.GetEnded())
	}
	if err != nil {
		return nil, err
	}
	return response, nil
}

func (u upgraded) end()   { _ = u.conn.Close() }
func (u upgraded) close() {}

// upgrade connects to a node and upgrades the connection. It returns errors of
// the network, timeouts, and the refusal of a node without room as they are; if
// the server does not agree for any other reason, it returns errNotUpgraded.
func (c *Pool) upgrade(ctx context.Context, endpoint string) (*wire.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.DialTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint+conclavev1connect.PipelineServicePipelineProcedure, http.NoBody)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", wire.Protocol)
	c.authorize(req.Header)
	nameHost(req)
	conn, err := c.connect(ctx, req.URL)
	if err != nil {
		return nil, err
	}
	hurry := context.AfterFunc(ctx, func() { _ = conn.Close() })
	in, err := askToUpgrade(conn, req)
	if !hurry() {
		return nil, c.cutShort(ctx)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return wire.NewConn(conn, in, maxResponseBytes, idleTimeout), nil
}

// connect opens a connection to a node.
func (c *Pool) connect(ctx context.Context, u *url.URL) (net.Conn, error) {
	port := u.Port()
	if port == "" {
		port = u.Scheme // net.Dial knows the port by name
	}
	conn, err := c.dial(ctx, "tcp", net.JoinHostPort(u.Hostname(), port))
	if err != nil || u.Scheme != "https" {
		return conn, err
	}
	secure := c.tlsClient(conn, u.Hostname(), "http/1.1")
	err = secure.HandshakeContext(ctx)
	if err == nil {
		return secure, nil
	}
	_ = conn.Close()
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return nil, err
	}
	if ctx.Err() != nil {
		return nil, c.cutShort(ctx)
	}
	return nil, errNotUpgraded // the stream will show what is wrong
}

// cutShort returns the error of an attempt to connect whose context is done.
func (c *Pool) cutShort(ctx context.Context) error {
	if c.ctx.Err() != nil {
		return ctx.Err() // the pool is closed
	}
	return errSilent
}

// maxUpgradeBytes limits the response to the upgrade request.
const maxUpgradeBytes = 64 << 10

func askToUpgrade(conn net.Conn, req *http.Request) (*bufio.Reader, error) {
	unsent := req.Write(conn) // a node without room responds even if it reads nothing
	limited := &io.LimitedReader{R: conn, N: maxUpgradeBytes}
	in := bufio.NewReader(limited)
	res, err := http.ReadResponse(in, req)
	if alert, ok := errors.AsType[*net.OpError](err); ok && alert.Op == "remote error" && strings.Contains(alert.Err.Error(), "certificate") {
		return nil, err // a stream would send calls before it gets the same alert, and could miss it
	}
	if err != nil {
		return nil, errNotUpgraded
	}
	if e := TurnedAway(res); e != nil {
		return nil, e
	}
	if unsent != nil || res.StatusCode != http.StatusSwitchingProtocols || res.Header.Get("Upgrade") != wire.Protocol {
		return nil, errNotUpgraded // the caller closes the connection, and with it the body
	}
	limited.N = math.MaxInt64
	return in, nil
}
