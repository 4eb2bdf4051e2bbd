package peers

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
)

// ErrResuming is the response of a node that has data, but does not serve yet. It may be waiting for a rebuild.
var ErrResuming = errors.New("this node has data, and is starting or waiting for a rebuild")

// Resuming reports whether a call has failed with ErrResuming.
func Resuming(err error) bool {
	response, ok := errors.AsType[*connect.Error](err)
	return ok && response.Message() == ErrResuming.Error()
}

// IdentifyTimeout is how long a peer may take to respond to Identify.
const IdentifyTimeout = time.Second

// Identify asks the node at a URL who it is, and what it knows about this node.
func (c *Client) Identify(ctx context.Context, url string) (*peerv1.IdentifyResponse, error) {
	return c.IdentifyWithin(ctx, url, IdentifyTimeout)
}

// IdentifyWithin is Identify with another timeout.
func (c *Client) IdentifyWithin(ctx context.Context, url string, timeout time.Duration) (*peerv1.IdentifyResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.service(url).Identify(ctx, &peerv1.IdentifyRequest{ClusterId: c.id.ClusterID, Name: c.id.Name})
}

// IdentifyAny returns the first response to Identify from one of some URLs, nil if there is none.
func (c *Client) IdentifyAny(ctx context.Context, urls ...string) *peerv1.IdentifyResponse {
	for _, url := range urls {
		if url == "" {
			continue
		}
		if response, err := c.Identify(ctx, url); err == nil {
			return response
		}
	}
	return nil
}

// Report is what a configured peer knows about this node: a response, or an error.
type Report struct {
	Peer     api.Peer
	Response *peerv1.IdentifyResponse
	Err      error
	// Etcd reports whether the peer is an etcd server. Only FindEtcd sets it.
	Etcd bool
}

// Undisclosed reports whether the peer may be a member of a cluster that it has not named: it is starting with
// data, or its certificate is from another CA.
func (r Report) Undisclosed() bool {
	_, untrusted := errors.AsType[x509.UnknownAuthorityError](r.Err)
	return Resuming(r.Err) || untrusted && !r.Etcd
}

// Survey sends Identify to the other nodes of the configuration, in parallel. With ownURL, a
// member that was added without a name at that URL gets this node's name. The survey ends
// early after a response for which enough, if not nil, returns true.
func (c *Client) Survey(ctx context.Context, ownURL string, enough func(*peerv1.IdentifyResponse) bool) []Report {
	ctx, cancel := context.WithTimeout(ctx, IdentifyTimeout)
	defer cancel()
	var reports []Report
	for _, p := range c.catalog.Configured() {
		if p.Name != c.id.Name {
			reports = append(reports, Report{Peer: p})
		}
	}
	var asking sync.WaitGroup
	for i := range reports {
		r := &reports[i]
		asking.Go(func() {
			r.Response, r.Err = c.askAbout(ctx, r.Peer.URL, ownURL)
			if r.Err == nil && enough != nil && enough(r.Response) {
				cancel()
			}
		})
	}
	asking.Wait()
	return reports
}

// askAbout asks a node of any cluster what it knows about this node.
func (c *Client) askAbout(ctx context.Context, url, ownURL string) (*peerv1.IdentifyResponse, error) {
	service := c.service(url)
	req := &peerv1.IdentifyRequest{
		ClusterId: c.id.ClusterID, Name: c.id.Name, PeerUrl: ownURL, TokenId: datadir.TokenID(c.token),
	}
	answer, err := service.Identify(ctx, req)
	if err != nil || answer.GetClusterId() == c.id.ClusterID || answer.GetSameToken() {
		return answer, err
	}
	req.ClusterId = answer.GetClusterId() // a node only responds in full to a request for its own cluster
	return service.Identify(ctx, req)
}

// FindEtcd marks the peers that did not respond because they are etcd servers.
func (c *Client) FindEtcd(ctx context.Context, reports []Report) {
	var asking sync.WaitGroup
	for i := range reports {
		if r := &reports[i]; r.Err != nil && !timedOut(r.Err) {
			asking.Go(func() { r.Etcd = c.network.ServedByEtcd(ctx, r.Peer.URL) })
		}
	}
	asking.Wait()
}

func timedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || connect.CodeOf(err) == connect.CodeDeadlineExceeded
}

// maxVersionResponse limits the response that ServedByEtcd reads.
const maxVersionResponse = 4 << 10

// ServedByEtcd reports whether etcd serves a peer URL. It waits for at most a second, and
// returns false if there is no response.
func (n Network) ServedByEtcd(ctx context.Context, peerURL string) bool {
	ctx, cancel := context.WithTimeout(ctx, IdentifyTimeout)
	defer cancel()
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(_ context.Context, _, addr string) (net.Conn, error) { return n.Dial(ctx, addr) },
	}
	if n.Secure != nil { // any certificate of the peers' CA will do: the result only selects a message
		transport.TLSClientConfig = n.Secure.Client(func(*x509.Certificate) error { return nil })
	}
	// etcd's peer port has this path, and Conclave's does not.
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, peerURL+"/version", nil)
	if err != nil {
		return false
	}
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return false
	}
	defer func() { _ = resp.Body.Close() }()
	var version struct {
		Server string `json:"etcdserver"`
	}
	return json.NewDecoder(io.LimitReader(resp.Body, maxVersionResponse)).Decode(&version) == nil && version.Server != ""
}
