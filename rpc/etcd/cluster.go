package etcd

import (
	"context"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Cluster has the methods of cluster.Cluster that etcd's API needs.
type Cluster interface {
	// Namespace finds a namespace.
	Namespace(ctx context.Context, name string) (api.Namespace, error)
	// Propose proposes a command and returns its result.
	Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error)
	// ProposeAll proposes commands and calls decided, in this goroutine, with their
	// outcomes as they are known. It returns once all are.
	ProposeAll(ctx context.Context, shard uint64, cmds []*logv1.Command, decided func([]api.Outcome))
	// Query queries this node's replica.
	Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error)
	// Watch begins a watch of keys on this node's replica.
	Watch(ctx context.Context, shard uint64, req feed.WatchRequest) (*feed.Watcher, error)
	// RaftView returns this node's view of a shard. It is cheap.
	RaftView(shard uint64) cluster.RaftView
	// Stale reports whether this node cannot confirm that its replica of a shard is current.
	Stale(shard uint64) bool
	// Status returns this node's view of the cluster.
	Status() cluster.Status
	// Members returns the nodes of the cluster, after asking each for its state.
	Members(ctx context.Context) ([]cluster.Member, error)
	// EtcdURLs returns the URLs of a node for etcd's clients.
	EtcdURLs(node *logv1.Node) []string
	// TransferLeader moves the leadership of a shard, or of all if it is 0, to a node.
	TransferLeader(ctx context.Context, shard uint64, node string) error
	// Defragment frees the disk space of deleted records on this node.
	Defragment(ctx context.Context) error
	// AddMember makes room for a new node, RemoveMember takes one out, PromoteMember gives a
	// learner its vote, and UpdateMember changes a node's peer URL.
	AddMember(ctx context.Context, name, url string, learner bool) (*logv1.Node, error)
	RemoveMember(ctx context.Context, name string) error
	PromoteMember(ctx context.Context, name string) error
	UpdateMember(ctx context.Context, name, url string) error
}
