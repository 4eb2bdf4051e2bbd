package cluster

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"

	"github.com/lni/dragonboat/v4"
	dbsm "github.com/lni/dragonboat/v4/statemachine"
	"github.com/rs/zerolog"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Machine is the state machine of one replica. All methods except Update, Sync and the
// snapshot methods are safe for concurrent use at any time.
type Machine interface {
	dbsm.IOnDiskStateMachine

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
	// Floor returns the revision of the rights below which commands are refused, 0 if users
	// are off, and FloorRevision the last one that the shard heard of.
	Floor() uint64
	FloorRevision() uint64
	// NextDue returns the log clock at which the first timer is due; ok is false if
	// there is none. DueMoved holds a token when NextDue may have changed, for one
	// reader. DueNamespaces returns the namespaces with a timer due at a clock.
	NextDue() (ms int64, ok bool)
	DueMoved() <-chan struct{}
	DueNamespaces(clock int64) []uint32
	// NextWake returns the wall clock at which the first schedule wants to be looked at,
	// WakeMoved is like DueMoved, and DueSchedules returns the first ones.
	NextWake() (ms int64, ok bool)
	WakeMoved() <-chan struct{}
	DueSchedules(ctx context.Context, wallMS int64) ([]*queryv1.ScheduleInfo, error)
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
	// DeletedBytes estimates how much of the files is left of deleted records.
	DeletedBytes() int64
	// HistoryBytes estimates the size on disk of all keys, and of their history.
	HistoryBytes() (current, history int64)
	// SnapshotBytes estimates the size of a snapshot, and NamespaceBytes that of a namespace
	// in it. SaveNamespace is SaveSnapshot for one namespace, whose history begins at
	// revision from.
	SnapshotBytes() int64
	NamespaceBytes(namespace uint32) int64
	SaveNamespace(token any, namespace uint32, from int64, out io.Writer, stop <-chan struct{}) error
	// DeleteLeftovers deletes states that a crash left unfinished. It is called before
	// Open.
	DeleteLeftovers() error
	// Hash returns the hash that ComputeHash made at index, if it is still kept.
	Hash(index uint64) (hash string, ok bool)
}

// MachineConfig is the configuration of a replica's machine.
type MachineConfig struct {
	Shard, Replica uint64
	// Dir is the machine's own directory; it may not exist yet.
	Dir string
	// Existing reports whether Dir had a state before. If it has none, the state was
	// lost, and the machine must not start a new one (promise S2).
	Existing bool
	// SyncEvery is the approximate number of log entries between calls of Sync, and SyncBytes
	// their size if that is reached first.
	SyncEvery uint64
	SyncBytes int64
	// Results must be called for every applied batch, in log order, after its
	// changes can be read and before Update returns.
	Results func(batchID uint64, results []*logv1.Result)
	Log     zerolog.Logger
}

// hosted wraps a Machine for Dragonboat. It passes errors and events to the shard that
// Dragonboat would not report.
type hosted struct {
	Machine
	shard *shard

	// opened is closed after Open; openIndex and openErr are what it returned.
	opened    chan struct{}
	openIndex uint64
	openErr   error
	// raftLog is set by Open. Later it may be too late to ask for it: Dragonboat unloads a
	// replica as soon as it replays its own removal.
	raftLog dragonboat.ReadonlyLogReader
	// mark is set before Open; it is nil if the replica was not started.
	mark *appliedMark
	// logged is the size of all entries applied since the start. grown gets a value whenever
	// that is another multiple of growth.
	logged atomic.Int64
	growth int64
	grown  chan struct{}

	close sync.Once
	// closed is set when the machine closes, which it does before this node stops if the
	// replica was removed.
	closed atomic.Bool
}

func newHosted(m Machine, s *shard, growth int64) *hosted {
	return &hosted{Machine: m, shard: s, opened: make(chan struct{}), growth: growth, grown: make(chan struct{}, 1)}
}

// awaitGrowth waits until the log entry at an index is applied, or the log has grown much.
func (h *hosted) awaitGrowth(ctx context.Context, index uint64) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	applied := make(chan error, 1)
	go func() { applied <- h.WaitApplied(ctx, index) }()
	select {
	case err := <-applied:
		return err
	case <-h.grown:
		return nil
	}
}

// Open hides an error from Dragonboat, which would panic in its own goroutine. Start
// reports the error and closes the NodeHost, which closes stop.
func (h *hosted) Open(stop <-chan struct{}) (uint64, error) {
	index, err := h.Machine.Open(stop)
	if err == nil {
		h.raftLog, err = withHost(h.shard.raft, func(nh *dragonboat.NodeHost) (dragonboat.ReadonlyLogReader, error) {
			return nh.GetLogReader(h.shard.id)
		})
	}
	h.openIndex, h.openErr = index, err
	close(h.opened)
	if err != nil {
		if !errors.Is(err, dbsm.ErrOpenStopped) {
			<-stop
		}
		return 0, dbsm.ErrOpenStopped
	}
	return index, nil
}

// Update applies entries and marks the last one as applied.
func (h *hosted) Update(entries []dbsm.Entry) ([]dbsm.Entry, error) {
	size := int64(0)
	for i := range entries {
		size += int64(len(entries[i].Cmd))
	}
	out, err := h.Machine.Update(entries)
	logged := h.logged.Add(size)
	if logged/h.growth != (logged-size)/h.growth {
		select {
		case h.grown <- struct{}{}:
		default:
		}
	}
	if err == nil && len(entries) > 0 {
		err = h.mark.set(entries[len(entries)-1].Index)
	}
	return out, err
}

// RecoverFromSnapshot skips log entries, which may include undecided batches of this
// node.
func (h *hosted) RecoverFromSnapshot(r io.Reader, stop <-chan struct{}) error {
	err := h.Machine.RecoverFromSnapshot(r, stop)
	h.shard.asLeader.Abandon()
	return err
}

// Close can be called more than once: Dragonboat does not promise to call it at all.
func (h *hosted) Close() error {
	var err error
	h.close.Do(func() {
		h.closed.Store(true)
		err = h.Machine.Close()
		if h.mark != nil {
			err = errors.Join(err, h.mark.close())
		}
	})
	return err
}

// leaderMachine is what the leader uses of a Machine that also has it. These methods are not in
// Machine because that interface is released.
type leaderMachine interface {
	NextLeaseDue() (ms int64, ok bool)
	OldSchedules(ctx context.Context, after uint64, visit func([]*queryv1.ScheduleInfo) error) (visited uint64, err error)
}
