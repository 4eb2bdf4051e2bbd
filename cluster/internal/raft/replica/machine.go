package replica

import (
	"context"
	"io"

	dbsm "github.com/lni/dragonboat/v4/statemachine"
	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/stats"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
	"github.com/conclavehq/conclave/statemachine/journal"
)

// State is the part of a Machine that other packages may use. It is safe for concurrent use.
type State interface {
	// Query answers a query from the current state. QueryAll answers many queries from
	// the same state, in order; an error applies to those not answered.
	Query(ctx context.Context, q *queryv1.Query) (*queryv1.Answer, error)
	QueryAll(ctx context.Context, queries []*queryv1.Query, answered func(i int, answer *queryv1.Answer)) error
	// Applied returns the index of the last applied entry, and WaitApplied waits until
	// it has reached index.
	Applied() uint64
	WaitApplied(ctx context.Context, index uint64) error
	// Epoch returns the current epoch and Clock the log clock in milliseconds.
	Epoch() uint64
	Clock() int64
	// Floor returns the permission revision below which commands are rejected, 0 if auth is
	// disabled. FloorRevision returns the last revision that the shard received.
	Floor() uint64
	FloorRevision() uint64
	// NextWake returns the wall clock at which the first schedule is due; ok is false if there is none.
	NextWake() (ms int64, ok bool)
	// Subscribe subscribes to committed events. Watch watches keys, and can start in
	// their history.
	Subscribe(f feed.Filter) *feed.Subscription
	Watch(req feed.WatchRequest) (*feed.Watcher, error)
	// DiskBytes returns the size of the machine's tables and unwritten data, and PendingBytes the
	// most that it can have in memory to be written. KeyBytes estimates the size on disk of the current
	// versions of key, or of the keys in [key, rangeEnd). Reclaim frees the space of
	// deleted records if DeletedBytes is at least least, and returns how much that is.
	DiskBytes() int64
	PendingBytes() int64
	KeyBytes(namespace uint32, key, rangeEnd []byte) int64
	Reclaim(ctx context.Context, least int64) (freed int64, err error)
	// DeletedBytes estimates how much disk space deleted records still take.
	DeletedBytes() int64
	// HistoryBytes estimates the size on disk of all keys, and of their history.
	HistoryBytes() (current, history int64)
	// SnapshotBytes estimates the size of a snapshot, and NamespaceBytes that of a namespace in it.
	SnapshotBytes() int64
	NamespaceBytes(namespace uint32) int64
	// ReclaimNamespace frees the disk space of a namespace's deleted records.
	ReclaimNamespace(ctx context.Context, namespace uint32) error
	// TakeChanged returns the namespaces that have changed since the last call. FilesVersion changes
	// whenever the files on disk do.
	TakeChanged() map[uint32]struct{}
	FilesVersion() uint64
}

// Machine is the state machine of one replica. All methods except Update, Sync and the
// snapshot methods are safe for concurrent use at any time.
type Machine interface {
	dbsm.IOnDiskStateMachine
	State

	// NextDue returns the log clock at which the first timer is due; ok is false if
	// there is none. DueMoved holds a token when NextDue may have changed, for one
	// reader. DueNamespaces returns the namespaces with a timer due at a clock.
	NextDue() (ms int64, ok bool)
	DueMoved() <-chan struct{}
	DueNamespaces(clock int64) []uint32
	// WakeMoved is DueMoved for NextWake, and DueSchedules returns the first due schedules.
	WakeMoved() <-chan struct{}
	DueSchedules(ctx context.Context, wallMS int64) ([]*queryv1.ScheduleInfo, error)
	// SaveNamespace is SaveSnapshot for one namespace, whose history begins at revision from.
	SaveNamespace(token any, namespace uint32, from int64, out io.Writer, stop <-chan struct{}) error
	// DeleteLeftovers deletes states that a crash left unfinished. It is called before Open.
	DeleteLeftovers() error
	// SaveOnly is SaveSnapshot without the records of other namespaces.
	SaveOnly(token any, namespace uint32, out io.Writer, stop <-chan struct{}) error

	// NextLeaseDue is NextDue for leases. RenewalDeadline returns the deadline of the lease that a command renews.
	NextLeaseDue() (ms int64, ok bool)
	RenewalDeadline(command []byte) (ms int64, ok bool)
	// Schedules and OldSchedules are those of leader.Config.
	Schedules(ctx context.Context, visit func([]*queryv1.ScheduleInfo) error) error
	OldSchedules(ctx context.Context, after uint64, visit func([]*queryv1.ScheduleInfo) error) (visited uint64, err error)

	// Feed returns the events and the history, so that they can be served from another node. Visible
	// returns the last index whose changes a read may have seen.
	Feed() (*feed.Feed, feed.PartHistory)
	Visible() uint64

	// AwaitHash waits for the hash that ComputeHash began at index; ok is false if it is not kept.
	// SkipHashes stops or resumes the computation of hashes.
	AwaitHash(ctx context.Context, index uint64, background bool) (hash string, ok bool)
	SkipHashes(skip bool)
	// Check verifies the files, and Quarantine ends all use of the state.
	Check(ctx context.Context, bytesPerSecond int64) (damaged bool, err error)
	Quarantine()

	// HotBytes returns the size of the records in memory, and EachMemoryUse visits its parts.
	// Unload frees that memory; only snapshots and Close may follow.
	HotBytes() int64
	EachMemoryUse(visit func(keys.MemoryUse))
	Unload()
	// Operations returns the counts of the operations on keys.
	Operations() *stats.Operations
}

// MachineConfig is the configuration of a replica's machine.
type MachineConfig struct {
	Shard, Replica uint64
	// DataShards is the number of data shards that share the node's memory now. It is 0 for a
	// machine that is used alone, as in a restore.
	DataShards int
	// Dir is the machine's own directory; it may not exist yet.
	Dir string
	// Existing reports whether Dir had a state before. If it has none, the state was
	// lost, and the machine must not start a new one (promise S2).
	Existing bool
	// SyncEvery is the approximate number of log entries between calls of Sync, and SyncBytes
	// their size if that is reached first.
	SyncEvery uint64
	SyncBytes int64
	// Results must be called forevery applied batch, in log order, after its
	// changes can be read and before Update returns.
	Results func(batchID uint64, results []*logv1.Result)
	// Damaged, if set, is called when a file of the state is damaged. Without it, that must end the process.
	Damaged func(reason string)
	// Journal gets the events of each commit. It is nil for a machine that is used alone.
	Journal *journal.Journal
	Log     zerolog.Logger
}
