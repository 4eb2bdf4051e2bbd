package rpc

import (
	"context"
	"io"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Cluster has the methods of rights.Guard that the handlers need, so that tests can replace it.
type Cluster interface {
	Store
	Admin
}

// Store keeps the namespaces and what is in them.
type Store interface {
	// Namespace finds a namespace by its name, which may be empty for "default", or by
	// its address "name@id".
	Namespace(ctx context.Context, name string) (api.Namespace, error)
	// Propose proposes a command and returns its result.
	Propose(ctx context.Context, shard uint64, cmd *logv1.Command) (*logv1.Result, error)
	// ProposeAll proposes commands and calls decided with their outcomes as they are
	// known. It returns once all are.
	ProposeAll(ctx context.Context, shard uint64, cmds []*logv1.Command, decided func([]api.Outcome))
	// Current reports whether linearizable reads need not wait.
	Current() bool
	// LeaderURLs returns the client URLs of a shard's leader, if that is another node.
	LeaderURLs(shard uint64) []string
	// HasReplica reports whether this node has a replica of a shard, and Stale whether that cannot confirm that it is current.
	HasReplica(shard uint64) bool
	Stale(shard uint64) bool
	// HistoryID identifies the revision history of a namespace.
	HistoryID(namespace uint32) uint64
	// RaftView returns this node's view of a shard.
	RaftView(shard uint64) cluster.RaftView
	// Query queries a shard, on this node or another.
	Query(ctx context.Context, shard uint64, read api.ReadOptions, q *queryv1.Query) (*queryv1.Answer, error)
	// QueryAll runs queries in order. An error is that of all queries without an answer.
	QueryAll(ctx context.Context, shard uint64, read api.ReadOptions, queries []*queryv1.Query,
		answered func(i int, answer *queryv1.Answer)) error
	// Subscribe subscribes to the events of a shard.
	Subscribe(ctx context.Context, shard uint64, filter feed.Filter) (*feed.Subscription, error)
	// Watch begins a watch of keys in a shard.
	Watch(ctx context.Context, shard uint64, req feed.WatchRequest) (*feed.Watcher, error)
}

// Admin has the operations for operators.
type Admin interface {
	// CreateNamespace and DeleteNamespace return once the work is done.
	CreateNamespace(ctx context.Context, name string, opts api.NamespaceOptions) (*logv1.Namespace, error)
	DeleteNamespace(ctx context.Context, name string) error
	ListNamespaces(ctx context.Context) ([]*logv1.Namespace, error)
	ProtectNamespace(ctx context.Context, name string, protected bool) (*logv1.Namespace, error)
	// SetQuota changes the limits of a namespace, and NamespaceSizes returns the sizes that count toward them, by ID.
	SetQuota(ctx context.Context, name string, maxBytes, maxWrites *int64) (*logv1.Namespace, error)
	NamespaceSizes(ctx context.Context, namespaces []*logv1.Namespace) map[uint32]int64
	// Placement returns this node's view of the replicas, whatever the caller may see.
	Placement() api.Placement
	// Status returns this node's view of the cluster.
	Status() cluster.Status
	// Members returns the nodes of the cluster.
	Members(ctx context.Context) ([]cluster.Member, error)
	// TransferLeader moves the leadership of a shard, or of all if it is 0, to a node.
	TransferLeader(ctx context.Context, shard uint64, node string) error
	// Backup writes everything that the cluster has; BackupBytes estimates how much.
	Backup(ctx context.Context, out io.Writer) error
	BackupBytes(namespace string) int64
	// BackupNamespace writes everything that a namespace has, and RestoreNamespace restores it.
	BackupNamespace(ctx context.Context, name string, from int64, out io.Writer) error
	RestoreNamespace(ctx context.Context, name string, bump int64, in io.Reader) (revision int64, err error)
	// RescueNamespace is BackupNamespace without a quorum.
	RescueNamespace(ctx context.Context, name string, out io.Writer) error
	// ConfirmBackup records that a backup is stored.
	ConfirmBackup(ctx context.Context, clusterID uint64, all bool, made time.Time, period time.Duration) error
	// ReplaceMember lets a node come back with an empty data directory.
	ReplaceMember(ctx context.Context, name string) (*logv1.Node, error)
	// AddMember makes room for a new node, RemoveMember takes one out, PromoteMember gives a
	// learner its vote, and UpdateMember changes a node's peer URL.
	AddMember(ctx context.Context, name, url string, learner bool) (*logv1.Node, error)
	RemoveMember(ctx context.Context, name string) error
	PromoteMember(ctx context.Context, name string) error
	UpdateMember(ctx context.Context, name, url string) error
	// Hash makes all replicas of a shard hash their state at one index.
	Hash(ctx context.Context, shard uint64) (index uint64, hashes []cluster.NodeHash, err error)
}
