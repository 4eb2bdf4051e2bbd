package cluster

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

	"github.com/conclavehq/conclave/cluster/founders"
	"github.com/conclavehq/conclave/cluster/transport"
	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/internal/secure"
)

const (
	// foundersPath takes a founders.Request as JSON on the peer port.
	foundersPath = "/conclave.founders.v1/vote"
	// founderTimeout bounds a request, which includes an fsync of the other founder.
	founderTimeout = 3 * time.Second
)

// answeringFounder is this node's founder as the peer port sees it.
type answeringFounder struct {
	*founders.Founder
	// new is set if the node has never run, and so has no node table to consult.
	new bool
}

// serveFounders answers another founder.
func (c *Cluster) serveFounders(w http.ResponseWriter, r *http.Request) {
	var req founders.Request
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxStrangerMessage)).Decode(&req); err != nil {
		http.Error(w, "malformed request", http.StatusBadRequest)
		return
	}
	founder, loaded := c.founder.Load(), c.loaded.Load()
	if !loaded && (founder == nil || !founder.new) {
		http.Error(w, "it is starting, or has no restored or converted data", http.StatusServiceUnavailable)
		return
	}
	var response founders.Response
	if founder != nil && (!loaded || c.awaitsFounder(founder.Record(), req)) {
		err := c.vouchFounder(founder.Record().Source, req.Name, transport.Certificate(connOf(r)))
		if err != nil {
			c.strangers.Warn().Err(err).Str("from", r.RemoteAddr).Msg("rejected a request on the peer port")
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		if response, err = founder.Handle(req); err != nil {
			c.log.Error().Err(err).Msg("cannot store a vote")
			http.Error(w, "it cannot write to its data directory", http.StatusInternalServerError)
			return
		}
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(response) // the other founder asks again
}

// awaitsFounder reports whether the running cluster has a place for the sender of a request: it
// is the cluster that was founded, and knows no other data directory of that node (promise S2).
func (c *Cluster) awaitsFounder(record founders.Record, req founders.Request) bool {
	node := c.directory.node(req.Name)
	return record.Decided && record.Plan.ClusterID == c.id.ClusterID && node.GetGeneration() == 1 &&
		(node.GetIncarnation() == 0 || node.GetIncarnation() == req.Incarnation)
}

// vouchFounder returns an error unless a name is that of a founder, and the certificate, if there
// is one, belongs to it. A response has the cluster's secret.
func (c *Cluster) vouchFounder(source founders.Source, name string, cert *x509.Certificate) error {
	for _, m := range source.Members {
		switch {
		case m.Name != name:
		case cert == nil, c.cfg.Secure.AdmitsUnnamed(cert):
			return nil
		default:
			return secure.Vouches(cert, name, hostOf(m.URL), hostOf(c.directory.configured[name]))
		}
	}
	return fmt.Errorf("it expects the members %s: restore with the same --initial-cluster on every node", strings.Join(source.Names(), ", "))
}

// callFounder sends a request to a founder's URL, and else to the one in the configuration.
func (c *Cluster) callFounder(ctx context.Context, m founders.Member, req founders.Request) (founders.Response, error) {
	response, err := c.postFounder(ctx, m, req)
	if url := c.directory.configured[m.Name]; err != nil && url != "" && url != m.URL {
		if response, err := c.postFounder(ctx, founders.Member{Name: m.Name, URL: url}, req); err == nil {
			return response, nil
		}
	}
	if errors.Is(err, errNoFounder) && ServedByEtcd(ctx, &c.cfg, m.URL) {
		err = errors.New("it is still an etcd: stop all members of the etcd cluster, and then start Conclave on each")
	}
	return response, err
}

var errNoFounder = errors.New("it is not a node of this version of Conclave")

func (c *Cluster) postFounder(ctx context.Context, m founders.Member, req founders.Request) (response founders.Response, err error) {
	ctx, cancel := context.WithTimeout(ctx, founderTimeout)
	defer cancel()
	body, err := json.Marshal(req)
	if err != nil {
		return response, err
	}
	post, err := http.NewRequestWithContext(ctx, http.MethodPost, m.URL+foundersPath, bytes.NewReader(body))
	if err != nil {
		return response, err
	}
	// The other peer clients verify certificates against the node table, which does not exist yet.
	dial := &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(_ context.Context, _, addr string) (net.Conn, error) { return c.cfg.Dial(ctx, addr) },
	}
	if post.URL.Scheme == "https" {
		if c.cfg.Secure == nil {
			return response, errors.New("it needs TLS, and this node has no certificate: set --peer-cert-file")
		}
		dial.TLSClientConfig = c.cfg.Secure.Client(func(cert *x509.Certificate) error { return secure.Vouches(cert, m.Name, hostOf(m.URL)) })
	}
	res, err := dial.RoundTrip(post)
	if err != nil {
		return response, err
	}
	defer func() { _ = res.Body.Close() }()
	body, err = io.ReadAll(io.LimitReader(res.Body, maxStrangerMessage))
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
func (c *Cluster) awaitFounders(ctx context.Context) error {
	log := seldom(c.log)
	for {
		waiting := make(chan *founders.Record, len(c.cfg.InitialCluster))
		asking, cancel := context.WithTimeout(ctx, identifyTimeout)
		for _, p := range c.cfg.InitialCluster {
			go func() {
				var response founders.Response
				if p.Name != c.cfg.Name { // a node that does not answer is not waiting
					response, _ = c.postFounder(asking, founders.Member(p), founders.Request{Name: c.cfg.Name})
				}
				waiting <- response.Record
			}()
		}
		var other *founders.Record
		for range c.cfg.InitialCluster {
			if record := <-waiting; record != nil && !record.Decided {
				other = record
			}
		}
		cancel()
		if other == nil {
			return nil
		}
		why := fmt.Sprintf("node %q is founding this cluster with %s, and the data directory of this node is empty: "+
			"stop this node and restore the same data into %s", other.Name, other.Source.Label, c.cfg.Dir)
		log.Error().Msg(why)
		if !pause.For(ctx, joinPause) {
			return errors.New(why)
		}
	}
}
