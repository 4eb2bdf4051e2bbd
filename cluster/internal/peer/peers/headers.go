package peers

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/proto/gen/conclave/peer/v1/peerv1connect"
)

// The headers that identify the sending node.
const (
	clusterHeader     = "Conclave-Cluster"
	nodeHeader        = "Conclave-Node"
	incarnationHeader = "Conclave-Incarnation"
	peerURLHeader     = "Conclave-Peer-Url"
	// claimHeader carries a Claim, encoded as a URL query.
	claimHeader = "Conclave-Expects"
)

// Caller is what the sender of a request states about itself. Nothing in it is verified. IDs that
// are missing or malformed are 0, which no cluster or data directory has.
type Caller struct {
	ClusterID, Incarnation uint64
	Name, PeerURL          string
	// Claim is nil if the request has none.
	Claim *Claim
}

// Claim is the sender's record of the node that it calls. It lets a node that lost its disk learn
// that it is already a member of a cluster.
type Claim struct {
	Name        string
	Incarnation uint64
	// TokenID identifies the sender's cluster token, and Quorum reports whether its cluster has one.
	TokenID uint64
	Quorum  bool
}

// CallerOf reads the headers of a request on the peer port.
func CallerOf(header http.Header) Caller {
	caller := Caller{
		ClusterID: idOrZero(header.Get(clusterHeader)), Incarnation: idOrZero(header.Get(incarnationHeader)),
		Name: header.Get(nodeHeader), PeerURL: header.Get(peerURLHeader),
	}
	if claim, err := url.ParseQuery(header.Get(claimHeader)); err == nil && len(claim) > 0 {
		caller.Claim = &Claim{
			Name: claim.Get("name"), Incarnation: idOrZero(claim.Get("incarnation")),
			TokenID: idOrZero(claim.Get("token")), Quorum: claim.Get("quorum") == "true",
		}
	}
	return caller
}

func idOrZero(text string) uint64 {
	id, err := api.ParseID(text)
	if err != nil {
		return 0
	}
	return id
}

// WithClaim returns a context for one call, which carries a claim.
func WithClaim(ctx context.Context, claim Claim) context.Context {
	ctx, call := connect.NewClientContext(ctx)
	call.RequestHeader().Set(claimHeader, url.Values{
		"name":        {claim.Name},
		"incarnation": {api.FormatID(claim.Incarnation)},
		"token":       {api.FormatID(claim.TokenID)},
		"quorum":      {strconv.FormatBool(claim.Quorum)},
	}.Encode())
	return ctx
}

// introducing adds headers that identify this node to every request.
type introducing struct {
	header http.Header
	next   *http.Transport
}

// RoundTrip implements http.RoundTripper.
func (t *introducing) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	for name, values := range t.header {
		r.Header[name] = values
	}
	if r.Body != nil && strings.HasSuffix(r.URL.Path, peerv1connect.PeerServiceProposeProcedure) {
		r.Body = &wholeMessages{ReadCloser: r.Body}
	}
	return t.next.RoundTrip(r)
}

// CloseIdleConnections is called by http.Client.CloseIdleConnections.
func (t *introducing) CloseIdleConnections() { t.next.CloseIdleConnections() }
