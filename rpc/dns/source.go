package dns

import (
	"context"
	"errors"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/api/usable"
	"github.com/conclavehq/conclave/internal/net/dnsname"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

const (
	// maxElectionReads limits the linearizable reads in progress, and electionTimeout their duration.
	maxElectionReads = 32
	electionTimeout  = time.Second
)

var (
	// errNoName gives NXDOMAIN. All other errors give SERVFAIL.
	errNoName     = errors.New("the name does not exist")
	errOverloaded = errors.New("too many queries for elections are in progress")
)

// Cluster has the methods of cluster.Cluster that the server needs.
type Cluster interface {
	LocalNamespace(name string) (api.Namespace, bool)
	Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error)
	Subscribe(ctx context.Context, shard uint64, filter feed.Filter) (*feed.Subscription, error)
	ReadShards(ctx context.Context, read api.ReadOptions) error
	Healthy() error
	Condition() condition.Condition
	Status() cluster.Status
	Ready() <-chan struct{}
}

// source looks up services and elections, as far as the configured user may read them.
type source struct {
	cluster   Cluster
	access    Access
	cfg       Config
	freshness *freshness
	cache     *cache
	// electionReads has an element for each read in progress.
	electionReads chan struct{}
}

func newSource(c Cluster, access Access, cfg Config, m *metrics) *source {
	return &source{
		cluster: c, access: access, cfg: cfg,
		freshness:     newFreshness(c, cfg.MaxStale, cfg.Log),
		cache:         newCache(c, cfg.Domain, cfg.CacheBytes, m),
		electionReads: make(chan struct{}, maxElectionReads),
	}
}

// service returns the records of a service.
func (s *source) service(ctx context.Context, n name) (*records, error) {
	complete, err := s.freshness.check()
	if err != nil {
		return nil, err
	}
	found, err := s.permitted(ctx, logv1.Thing_THING_SERVICE, n, func(ns api.Namespace) (*records, error) {
		svc, shardComplete, err := s.serviceOf(ctx, ns, n.resource)
		if complete = complete && shardComplete; err != nil {
			return nil, err
		}
		return svc.byTag[n.tag], nil
	})
	switch {
	case errors.Is(err, errNoName) && !complete:
		return nil, errNotLoaded
	case err == nil && n.srvOnly:
		return &records{srv: found.srv}, nil
	}
	return found, err
}

// leader returns the records of an election's leader. It requires a quorum.
func (s *source) leader(ctx context.Context, n name) (*records, error) {
	if err := s.cluster.Healthy(); err != nil && !recent(s.freshness.confirmed.Load()) {
		return nil, err
	}
	if _, confirmed := s.freshness.age(); !confirmed {
		return nil, errNotLoaded
	}
	select {
	case s.electionReads <- struct{}{}:
		defer func() { <-s.electionReads }()
	default:
		return nil, errOverloaded
	}
	ctx, cancel := context.WithTimeout(ctx, electionTimeout)
	defer cancel()
	readLeader := func(ns api.Namespace) (*records, error) {
		if view, known := s.freshness.shard(ns.Shard); known && view.down() {
			return nil, errNoShardLeader
		}
		answer, err := query(ctx, s.cluster, ns, api.ReadOptions{}, &queryv1.Query{
			Body: &queryv1.Query_GetElection{GetElection: &queryv1.GetElection{Name: n.resource}},
		})
		if err != nil {
			return nil, err
		}
		address, err := dnsname.ParseAddress(string(answer.GetGetElection().GetElection().GetLeader().GetValue()))
		if err != nil {
			return nil, errNoName
		}
		return recordsOf([]*endpoint{newEndpoint(address, s.cfg.Domain, 1, usable.Preferred)}), nil
	}
	found, err := s.permitted(ctx, logv1.Thing_THING_ELECTION, n, readLeader)
	if !errors.Is(err, errNoName) {
		return found, err
	}
	// The namespace or a permission may be missing only on this node.
	if err := s.freshness.catchUp(ctx); err != nil {
		return nil, err
	}
	return s.permitted(ctx, logv1.Thing_THING_ELECTION, n, readLeader)
}

// permitted returns the result of read if the user may see it. What is forbidden, and nil records,
// give errNoName.
func (s *source) permitted(ctx context.Context, thing logv1.Thing, n name, read func(api.Namespace) (*records, error)) (*records, error) {
	ns, ok := s.cluster.LocalNamespace(n.namespace)
	if !ok {
		return nil, errNoName
	}
	// The permission floor of a remote shard is unknown until its data has been read.
	if err := s.authorize(ctx, ns, api.SystemShard, thing, n.resource); err != nil {
		return nil, err
	}
	found, err := read(ns)
	if err != nil {
		return nil, err
	}
	// The data may be newer than a revocation that the first check did not know (promise A2).
	if err := s.authorize(ctx, ns, ns.Shard, thing, n.resource); err != nil {
		return nil, err
	}
	if found == nil {
		return nil, errNoName
	}
	return found, nil
}

// query runs a query in a namespace, and returns a rejection as an error.
func query(ctx context.Context, c Cluster, ns api.Namespace, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error) {
	q.NamespaceId = ns.ID
	answer, err := c.Query(ctx, ns.Shard, read, q)
	switch refusal := answer.GetRefusal(); {
	case err != nil:
		return nil, err
	case refusal.GetReason() == logv1.Reason_REASON_NAMESPACE_NOT_FOUND:
		return nil, errNoName
	case refusal != nil:
		return nil, &api.RefusedError{Refusal: refusal}
	}
	return answer, nil
}
