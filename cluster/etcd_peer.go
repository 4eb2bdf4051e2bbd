package cluster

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

// ServedByEtcd reports whether an etcd serves a peer URL. Of cfg, it uses only Dial and Secure,
// which may be nil. It waits for at most a second, and is false if there is no response.
func ServedByEtcd(ctx context.Context, cfg *Config, peerURL string) bool {
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	dial := cfg.Dial
	if dial == nil {
		dial = dialPeer
	}
	transport := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(_ context.Context, _, addr string) (net.Conn, error) { return dial(ctx, addr) },
	}
	if cfg.Secure != nil { // any certificate of the peers' CA will do: the result only selects a message
		transport.TLSClientConfig = cfg.Secure.Client(func(*x509.Certificate) error { return nil })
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
