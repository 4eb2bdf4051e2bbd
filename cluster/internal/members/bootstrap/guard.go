package bootstrap

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/cluster/internal/peer/catalog"
	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/internal/security/secure"
)

// supersededFile is in the data directory of a sole founder that a peer has claimed.
const supersededFile = "superseded"

// GuardOptions configures a Guard.
type GuardOptions struct {
	Dir datadir.Dir
	// Secure is the TLS configuration of the peer port, nil without TLS.
	Secure *secure.Port
	// Delay is how long a node with an empty data directory waits for claims.
	Delay time.Duration
	// RejectCalls is called as soon as the node is claimed. Fatal is called afterwards if the
	// node's catalog is loaded; before that, the owner finds the error with Err.
	RejectCalls func()
	Fatal       func(error)
}

// Guard protects a node that founded, or is about to found, a cluster alone. Such a node lists only
// itself in its configuration. If it loses its disk, it has no peer to ask, and would found a second
// cluster. So the peers tell it: each probe carries a claim, the sender's record of the node. A sole
// founder that is claimed with other data stops, and records that in its data directory (promise
// S2). A Guard is safe for concurrent use.
type Guard struct {
	opts GuardOptions
	// id is nil unless the node is a sole founder. It is set before the node serves.
	id atomic.Pointer[datadir.Identity]
	// fresh reports whether this process found the data directory empty.
	fresh atomic.Bool
	// members is nil until Follow.
	members atomic.Pointer[catalog.Catalog]

	once sync.Once
	// stop is why the node must stop, nil until a peer has claimed it. Then claimed is closed.
	stop    atomic.Pointer[error]
	claimed chan struct{}
}

// NewGuard returns a guard that ignores all claims until Await is called.
func NewGuard(opts GuardOptions) *Guard { return &Guard{opts: opts, claimed: make(chan struct{})} }

// Follow gives the guard the node's catalog, before Raft starts.
func (g *Guard) Follow(members *catalog.Catalog) { g.members.Store(members) }

// Err returns the error of a sole founder that a peer has claimed, nil for other nodes.
func (g *Guard) Err() error {
	if err := g.stop.Load(); err != nil {
		return *err
	}
	return nil
}

// claimant is the content of supersededFile.
type claimant struct {
	Node      string `json:"node"`
	ClusterID uint64 `json:"cluster_id"`
}

// Await returns an error if this node is a sole founder that was claimed at an earlier start
// or, if it is fresh, within the delay. Claims that arrive later also stop it.
func (g *Guard) Await(ctx context.Context, id datadir.Identity, fresh bool) error {
	if foundedAlone := len(id.Members) == 1 && !id.Join && !id.Seeded; !foundedAlone {
		g.id.Store(nil)
		if err := os.Remove(g.opts.Dir.File(supersededFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	var by claimant
	switch err := g.opts.Dir.Load(supersededFile, 1, &by); {
	case err == nil:
		return superseded(g.opts.Dir, id.Name, by)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	g.fresh.Store(fresh)
	g.id.Store(&id)
	if fresh {
		select {
		case <-time.After(g.opts.Delay):
		case <-ctx.Done():
			return ctx.Err()
		case <-g.claimed:
		}
	}
	return g.Err()
}

// CheckClaim stops a sole founder if a request proves that it has lost its data. cert is that of
// the connection, nil without TLS. A cluster with another token and without a quorum is ignored: it
// is the remainder of one that was replaced on purpose.
func (g *Guard) CheckClaim(from peers.Caller, cert *x509.Certificate) {
	id, claim := g.id.Load(), from.Claim
	if id == nil || claim == nil || from.ClusterID == 0 || claim.Name != id.Name || claim.Incarnation == id.Incarnation {
		return
	}
	if cert != nil && !g.mayClaim(cert, from.Name, from.PeerURL) {
		return
	}
	related := from.ClusterID == id.ClusterID || claim.TokenID == datadir.TokenID(id.Token) || claim.Quorum
	if related && g.neverGrew() {
		g.supersede(id, claimant{from.Name, from.ClusterID})
	}
}

// mayClaim reports whether a certificate, which TLS has verified, can be that of a peer. This node
// has no record of the peer, so it checks the name and the URL that the peer states. That rejects a
// user's certificate without hosts, also one for both server and client use.
func (g *Guard) mayClaim(cert *x509.Certificate, peer, peerURL string) bool {
	return g.opts.Secure.AdmitsUnnamed(cert) || secure.Vouches(cert, peer, api.PeerHost(peerURL)) == nil
}

// neverGrew reports whether this sole founder certainly has never had another member.
func (g *Guard) neverGrew() bool {
	members := g.members.Load()
	if members == nil {
		return g.fresh.Load()
	}
	// After a restart, the table may be behind the log until this node leads.
	return (g.fresh.Load() || members.Alone()) && members.OnlyEverOne()
}

// supersede stops this node now and at every later start.
func (g *Guard) supersede(id *datadir.Identity, by claimant) {
	g.once.Do(func() {
		g.opts.RejectCalls()
		by.Node = fmt.Sprintf("%.255s", by.Node)
		err := superseded(g.opts.Dir, id.Name, by)
		if unsaved := g.opts.Dir.Save(supersededFile, 1, by); unsaved != nil {
			err = fmt.Errorf("%w; cannot record this in the data directory: %w", err, unsaved)
		}
		g.stop.Store(&err)
		close(g.claimed)
		if members := g.members.Load(); members != nil && members.Loaded() {
			g.opts.Fatal(err)
		}
	})
}

// superseded returns the error of a sole founder that a peer has claimed.
func superseded(dir datadir.Dir, name string, by claimant) error {
	return fmt.Errorf("%w, with all members in --initial-cluster; if this node is meant to be a new cluster, "+
		"stop the old one or run `conclave member remove %s` there, and delete %s",
		datadir.Lost(name, fmt.Sprintf("node %q of cluster %s has this node registered with different data, so it does not start a second cluster",
			by.Node, api.FormatID(by.ClusterID))), name, dir.File(supersededFile))
}
