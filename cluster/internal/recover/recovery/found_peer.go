package recovery

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/recover/founders"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/security/secure"
)

const (
	// FoundersPath takes a founders.Request as JSON on the peer port.
	FoundersPath = "/conclave.founders.v1/vote"
	// founderTimeout bounds a request, which includes an fsync of the other founder.
	founderTimeout = 3 * time.Second
	// awaitPause is the time between two checks of awaitFounders.
	awaitPause = 500 * time.Millisecond
)

// answeringFounder is this node's founder as the peer port sees it.
type answeringFounder struct {
	*founders.Founder
	// new is set if the node has never run, and so has no node table to consult.
	new bool
}

// Serve responds to another founder. cert is that of the connection, nil without TLS. members is
// nil until this node has loaded its node table. Rejected requests are logged to rejections.
func (f *Founder) Serve(w http.ResponseWriter, r *http.Request, cert *x509.Certificate, members *catalog.Catalog, rejections *zerolog.Logger) {
	var req founders.Request
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, peers.MaxUnauthenticatedMessage)).Decode(&req); err != nil {
		http.Error(w, "malformed request", http.StatusBadRequest)
		return
	}
	founder, loaded := f.voter.Load(), members != nil
	if !loaded && (founder == nil || !founder.new) {
		http.Error(w, "it is starting, or has no restored or converted data", http.StatusServiceUnavailable)
		return
	}
	var response founders.Response
	if founder != nil && (!loaded || awaitsFounder(members, founder.Record(), req)) {
		err := f.vouchFounder(founder.Record().Source, req.Name, cert)
		if err != nil {
			rejections.Warn().Err(err).Str("from", r.RemoteAddr).Msg("rejected a request on the peer port")
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		if response, err = founder.Handle(req); err != nil {
			f.opts.Log.Error().Err(err).Msg("cannot store a vote")
			http.Error(w, "it cannot write to its data directory", http.StatusInternalServerError)
			return
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(response) // the other founder asks again
}

// awaitsFounder reports whether the running cluster has a place for the sender of a request: it
// is the cluster that was founded, and knows no other data directory of that node (promise S2).
func awaitsFounder(members *catalog.Catalog, record founders.Record, req founders.Request) bool {
	node := members.Node(req.Name)
	return record.Decided && record.Plan.ClusterID == members.Identity().ClusterID && node.GetGeneration() == 1 &&
		(node.GetIncarnation() == 0 || node.GetIncarnation() == req.Incarnation)
}

// vouchFounder returns an error unless a name is that of a founder, and the certificate, if there
// is one, belongs to it. A response has the cluster's secret.
func (f *Founder) vouchFounder(source api.Source, name string, cert *x509.Certificate) error {
	for _, m := range source.Members {
		switch {
		case m.Name != name:
		case cert == nil, f.opts.Network.Secure.AdmitsUnnamed(cert):
			return nil
		default:
			return secure.Vouches(cert, name, api.PeerHost(m.URL), api.PeerHost(f.opts.configuredURL(name)))
		}
	}
	return fmt.Errorf("it expects the members %s: restore with the same --initial-cluster on every node", strings.Join(source.Names(), ", "))
}

// callFounder sends a request to a founder's URL, and else to the one in the configuration.
func (f *Founder) callFounder(ctx context.Context, m api.Founder, req founders.Request) (founders.Response, error) {
	response, err := f.postFounder(ctx, m, req)
	if url := f.opts.configuredURL(m.Name); err != nil && url != "" && url != m.URL {
		if response, err := f.postFounder(ctx, api.Founder{Name: m.Name, URL: url}, req); err == nil {
			return response, nil
		}
	}
	if errors.Is(err, errNoFounder) && f.opts.Network.ServedByEtcd(ctx, m.URL) {
		err = errors.New("it is still running etcd: stop all members of the etcd cluster, and then start Conclave on each")
	}
	return response, err
}

var errNoFounder = errors.New("it is not a node of this version of Conclave")

func (f *Founder) postFounder(ctx context.Context, m api.Founder, req founders.Request) (response founders.Response, err error) {
	ctx, cancel := context.WithTimeout(ctx, founderTimeout)
	defer cancel()
	body, err := json.Marshal(req)
	if err != nil {
		return response, err
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, m.URL+FoundersPath, bytes.NewReader(body))
	if err != nil {
		return response, err
	}
	// The other peer clients verify certificates against the node table, which does not exist yet.
	dial := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(_ context.Context, _, addr string) (net.Conn, error) { return f.opts.Network.Dial(ctx, addr) },
	}
	if post.URL.Scheme == "https" {
		if f.opts.Network.Secure == nil {
			return response, errors.New("it requires TLS, but this node has no peer certificate: set --peer-cert-file")
		}
		dial.TLSClientConfig = f.opts.Network.Secure.Client(func(cert *x509.Certificate) error { return secure.Vouches(cert, m.Name, api.PeerHost(m.URL)) })
	}
	res, err := dial.RoundTrip(post)
	if err != nil {
		return response, err
	}
	defer func() { _ = res.Body.Close() }()
	body, err = io.ReadAll(io.LimitReader(res.Body, peers.MaxUnauthenticatedMessage))
	switch {
	case err != nil:
		return response, err
	case res.StatusCode == http.StatusNotFound:
		return response, errNoFounder
	case res.StatusCode != http.StatusOK:
		return response, fmt.Errorf("%.300s", bytes.TrimSpace(body))
	}
	return response, json.Unmarshal(body, &response)
}

// awaitFounders keeps a node with an empty directory from beginning an empty cluster while
// another member has restored or converted data and waits for it.
func (f *Founder) awaitFounders(ctx context.Context) error {
	log := f.opts.Log.Sample(&zerolog.BurstSampler{Burst: 1, Period: 30 * time.Second})
	for {
		waiting := make(chan *founders.Record, len(f.opts.InitialCluster))
		asking, cancel := context.WithTimeout(ctx, peers.IdentifyTimeout)
		for _, p := range f.opts.InitialCluster {
			go func() {
				var response founders.Response
				if p.Name != f.opts.Name { // a node that does not respond is not waiting
					response, _ = f.postFounder(asking, api.Founder(p), founders.Request{Name: f.opts.Name})
				}
				waiting <- response.Record
			}()
		}
		var other *founders.Record
		for range f.opts.InitialCluster {
			if record := <-waiting; record != nil && !record.Decided {
				other = record
			}
		}
		cancel()
		if other == nil {
			return nil
		}
		why := fmt.Sprintf("node %q is founding this cluster with %s, and the data directory of this node is empty: "+
			"stop this node and restore the same data into %s", other.Name, other.Source.Label, f.opts.Dir)
		log.Error().Msg(why)
		if !pause.For(ctx, awaitPause) {
			return errors.New(why)
		}
	}
}
