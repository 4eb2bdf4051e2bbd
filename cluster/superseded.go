package cluster

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/transport"
	"github.com/conclavehq/conclave/internal/secure"
)

// A node that founded its cluster alone lists only itself in its configuration. If it loses its
// disk, it has no peer to ask, and founds a second cluster. So the peers tell it: each probe
// carries a claim, the sender's record of the node. A sole founder that is claimed with other data
// stops, and records that in its data directory (promise S2).

const (
	// supersededFile is in the data directory of a sole founder that a peer has claimed.
	supersededFile = "superseded"
	// claimHeader carries a claim, encoded as a URL query.
	claimHeader = "Conclave-Expects"
)

// soleFounder is the state of a node that founded, or is about to found, a cluster alone.
type soleFounder struct {
	// id is nil for any other node. It is set before the node serves.
	id atomic.Pointer[identity]
	// fresh reports whether this process found the data directory empty.
	fresh atomic.Bool

	once sync.Once
	// stop is why the node must stop, nil until a peer has claimed it.
	stop atomic.Pointer[error]
}

// claimant is the content of supersededFile.
type claimant struct {
	Node      string `json:"node"`
	ClusterID uint64 `json:"cluster_id"`
}

// foundedAlone reports whether a node began its cluster alone and without data.
func (id *identity) foundedAlone() bool { return len(id.Members) == 1 && !id.Join && !id.Seeded }

// withClaim adds this node's record of a peer to a request, if that peer has ever had data.
func (c *Cluster) withClaim(ctx context.Context, name string) context.Context {
	record := c.directory.node(name)
	if record.GetIncarnation() == 0 && record.GetGeneration() <= 1 {
		return ctx
	}
	leader, _ := c.shards[systemShard].leader()
	ctx, call := connect.NewClientContext(ctx)
	call.RequestHeader().Set(claimHeader, url.Values{
		"name":        {name},
		"incarnation": {formatID(record.GetIncarnation())},
		"token":       {formatID(clusterID(c.id.Token, nil))},
		"quorum":      {strconv.FormatBool(leader.LeaderID != 0)},
	}.Encode())
	return ctx
}

// checkClaim stops a sole founder if a request proves that it has lost its data. A cluster with
// another token and without a quorum does not count: it is what remains of one that was replaced
// on purpose.
func (c *Cluster) checkClaim(r *http.Request) {
	id := c.sole.id.Load()
	if id == nil || r.Header.Get(claimHeader) == "" {
		return
	}
	peer := r.Header.Get(nodeHeader)
	claim, malformed := url.ParseQuery(r.Header.Get(claimHeader))
	cluster, err := parseID(r.Header.Get(clusterHeader))
	if malformed != nil || err != nil || claim.Get("name") != id.Name || claim.Get("incarnation") == formatID(id.Incarnation) {
		return
	}
	if cert := transport.Certificate(connOf(r)); cert != nil && !c.mayClaim(cert, peer, r.Header.Get(peerURLHeader)) {
		return
	}
	related := cluster == id.ClusterID || claim.Get("token") == formatID(clusterID(id.Token, nil)) || claim.Get("quorum") == "true"
	if related && c.neverGrew() {
		c.supersede(id, claimant{peer, cluster})
	}
}

// mayClaim reports whether a certificate, which TLS has verified, can be that of a peer. This node
// has no record of the peer, so it checks the name and the URL that the peer states. That rejects a
// user's certificate without hosts, also one for both server and client use.
func (c *Cluster) mayClaim(cert *x509.Certificate, peer, peerURL string) bool {
	return c.cfg.Secure.AdmitsUnnamed(cert) || secure.Vouches(cert, peer, hostOf(peerURL)) == nil
}

// checkStranger stops a sole founder if a node that it never added has its cluster ID. Peers of
// older releases send no claims.
func (c *Cluster) checkStranger(peer transport.Hello) {
	if id := c.sole.id.Load(); id != nil && peer.Name != id.Name && c.neverGrew() {
		c.supersede(id, claimant{peer.Name, peer.ClusterID})
	}
}

// neverGrew reports whether this sole founder certainly has never had another member.
func (c *Cluster) neverGrew() bool {
	d := c.directory
	d.mu.RLock()
	defer d.mu.RUnlock()
	// After a restart, the table may be behind the log until this node leads.
	return (c.sole.fresh.Load() || c.alone.Load()) && len(d.mu.nodes) <= 1 && len(d.mu.removed) == 0
}

// supersede stops this node now and at every later start.
func (c *Cluster) supersede(id *identity, by claimant) {
	c.sole.once.Do(func() {
		c.turnAway()
		by.Node = fmt.Sprintf("%.255s", by.Node)
		err := superseded(c.cfg.Dir, id.Name, by)
		if unsaved := saveSealed(filepath.Join(c.cfg.Dir, supersededFile), "conclave-superseded", 1, by); unsaved != nil {
			err = fmt.Errorf("%w; cannot record this in the data directory: %w", err, unsaved)
		}
		c.sole.stop.Store(&err)
		if c.loaded.Load() { // otherwise Start returns the error
			c.fatal(err)
		}
	})
}

// claimed returns the error of a sole founder that a peer has claimed, nil for other nodes.
func (c *Cluster) claimed() error {
	if err := c.sole.stop.Load(); err != nil {
		return *err
	}
	return nil
}

// awaitClaims returns an error if this node is a sole founder that was claimed at an earlier start
// or, if it is fresh, within Config.FoundingDelay. Claims that arrive later also stop it.
func (c *Cluster) awaitClaims(ctx context.Context, id identity, fresh bool) error {
	path := filepath.Join(c.cfg.Dir, supersededFile)
	if !id.foundedAlone() {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	var by claimant
	switch err := loadSealed(path, "conclave-superseded", 1, &by); {
	case err == nil:
		return superseded(c.cfg.Dir, id.Name, by)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	c.sole.fresh.Store(fresh)
	c.sole.id.Store(&id)
	if fresh {
		select {
		case <-time.After(c.cfg.FoundingDelay):
		case <-ctx.Done():
			return ctx.Err()
		case <-c.stopped.Done():
			c.sole.once.Do(func() {}) // waits until supersede has finished
		}
	}
	return c.claimed()
}

// superseded returns the error of a sole founder that a peer has claimed.
func superseded(dir, name string, by claimant) error {
	return fmt.Errorf("%w, with all members in --initial-cluster; if this node is meant to be a new cluster, "+
		"stop the old one or run `conclave member remove %s` there, and delete %s",
		lost(name, fmt.Sprintf("node %q of cluster %s knows this node with other data, so it does not serve as a second cluster",
			by.Node, formatID(by.ClusterID))), name, filepath.Join(dir, supersededFile))
}
