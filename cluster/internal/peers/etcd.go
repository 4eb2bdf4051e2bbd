package peers

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"io"
	"net"
	"net/http"
)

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
