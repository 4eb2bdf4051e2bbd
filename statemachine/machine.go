package statemachine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	dbsm "github.com/lni/dragonboat/v4/statemachine"

	"github.com/conclavehq/conclave/internal/fileutil"
	"github.com/conclavehq/conclave/internal/format/keys"
	"github.com/conclavehq/conclave/internal/stats"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes"
	"github.com/conclavehq/conclave/statemachine/feed"
	"github.com/conclavehq/conclave/statemachine/internal/disconnects"
	"github.com/conclavehq/conclave/statemachine/internal/removals"
	"github.com/conclavehq/conclave/statemachine/mvcc"
	"github.com/conclavehq/conclave/statemachine/store"
)

// Machine is one replica of one shard.
type Machine struct {
	config   Config
	dir      directory
	feed     *feed.Feed
	progress progress
	due      *dueTable
	leaseDue *dueTable // only the deadlines of leases
	wakes    *dueTable // of schedules, by the wall clock
	hashes   hashes
	prepared preparedViews
	ahead    ahead
	counts   mvcc.Counts
	// old has the namespaces that may have schedules of an earlier format, and scheduled those in which
	// a command has changed one.
	old, scheduled scheduleEvents
	// operations is for metrics, and no part of the state.
	operations  stats.Operations
	disconnects disconnects.History
	removals    removals.History
	changed     changedNamespaces
	// historyEvents is how many events a watcher reads from disk in one go.
	historyEvents int

	// applier and number belong to the apply goroutine.
	applier *applier
	number  uint64 // of the DB in use

	mu struct {
		sync.RWMutex
		// db is nil before Open and after Close.
		db *store.DB
	}
	// retired waits until the readers of replaced DBs are done.
	retired sync.WaitGroup
	// open is done when Close begins.
	open        context.Context
	beginClose  context.CancelFunc
	quarantined atomic.Bool
}

var _ dbsm.IOnDiskStateMachine = (*Machine)(nil)

// New returns the machine of a replica. Dragonboat opens it.
func New(config Config) *Machine {
	open, beginClose := context.WithCancel(context.Background())
	return &Machine{
		open: open, beginClose: beginClose,
		config:   config,
		dir:      directory{path: config.Dir, existing: config.Existing},
		feed:     feed.NewSized(config.FeedBuffer, config.FeedBytes),
		due:      newDueTable(),
		leaseDue: newDueTable(),
		wakes:    newDueTable(),

		historyEvents: defaultHistoryEvents,
	}
}

// Open opens or creates the replica's directory and returns the index of the last log
// entry in the state.
func (m *Machine) Open(stop <-chan struct{}) (uint64, error) {
	select {
	case <-stop:
		return 0, dbsm.ErrOpenStopped
	default:
	}
	db, err := m.openDB()
	if err != nil {
		return 0, fmt.Errorf("statemachine: shard %d: %w", m.config.Shard, err)
	}
	a, err := newApplier(db)
	if err != nil {
		return 0, errors.Join(fmt.Errorf("statemachine: shard %d: %w", m.config.Shard, err), db.Close())
	}
	m.install(a)
	m.ahead.reset(m.config.SyncEvery, m.config.SyncBytes, a.shard.GetAppliedIndex())
	return a.shard.GetAppliedIndex(), nil
}

// openDB opens the DB in use and deletes leftovers of a crash.
func (m *Machine) openDB() (*store.DB, error) {
	if err := fileutil.MkdirAll(m.dir.path); err != nil {
		return nil, err
	}
	number, err := m.dir.current()
	if err != nil {
		return nil, err
	}
	if err := m.dir.clean(number); err != nil {
		return nil, err
	}
	fresh := number == 0
	if fresh {
		number = 1
	}
	opts := m.config.Store
	opts.Existing = !fresh
	db, err := store.Open(m.dir.db(number), opts)
	if err != nil {
		return nil, err
	}
	if fresh {
		if err := m.dir.point(number); err != nil {
			return nil, errors.Join(err, db.Close())
		}
	}
	m.number = number
	return db, nil
}

// newApplier loads what apply needs in memory, and rebuilds the derived tables.
func newApplier(db *store.DB) (_ *applier, err error) {
	batch := db.NewBatch()
	defer db.CatchMalformed(&err)
	defer catchDamage(&batch, &err)
	a := &applier{db: db, shard: loadShard(batch), namespaces: make(map[keys.Namespace]*namespace)}
	if a.shard.GetFormat() > FloorFormat {
		return nil, fmt.Errorf("the directory has format %d; this version supports format %d", a.shard.GetFormat(), FloorFormat)
	}
	var live []*namespace
	scanNamespaces(batch, func(id keys.Namespace, rec *storagev1.NamespaceRecord) {
		ns := &namespace{
			id: id, revision: rec.GetRevision(), dropped: rec.GetDropped(), known: true,
			ahead: rec.GetClockAheadMs(), restoration: rec.GetRestoration(), keysChanged: rec.GetKeysChangedMs(),
		}
		a.namespaces[id] = ns
		if !ns.dropped {
			live = append(live, ns)
		}
	})
	for _, ns := range live {
		recipes.Rebuild(newTx(batch, ns, a.clock(ns), 0))
	}
	a.touched = live
	return a, batch.Commit()
}

// install makes a DB the current one and returns the one before.
func (m *Machine) install(a *applier) (old *store.DB) {
	a.feed, a.batch = m.feed, a.db.NewBatch()
	dues, leaseDues, wakes := a.nextDues(), a.nextLeaseDues(), a.nextWakes(true)
	m.due.clear()
	m.leaseDue.clear()
	m.wakes.clear()
	var progress []feed.Progress
	for i, ns := range a.touched {
		m.due.set(uint32(ns.id), dues[i].at, dues[i].found)
		m.leaseDue.set(uint32(ns.id), leaseDues[i].at, leaseDues[i].found)
		m.wakes.set(uint32(ns.id), wakes[i].at, wakes[i].found)
		m.old.add(uint32(ns.id))
		progress = append(progress, feed.Progress{Namespace: uint32(ns.id), Revision: ns.revision})
	}
	live := slices.Clone(a.touched)
	a.reset()
	m.applier = a

	m.progress.raiseFloor(a.shard)
	m.mu.Lock()
	old, m.mu.db = m.mu.db, a.db
	m.mu.Unlock()
	m.changed.add(live) // after the DB, which the reader then measures
	m.removals.Reset()

	m.config.Journal.Begin(m.config.Shard, a.shard.GetAppliedIndex())
	m.feed.Reset(progress, a.shard.GetAppliedIndex())
	m.progress.advance(a.shard)
	return old
}

// view opens a view of the state after the last commit.
func (m *Machine) view() (*store.View, error) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.mu.db == nil || m.quarantined.Load() {
		return nil, ErrClosed
	}
	view, err := m.mu.db.View()
	if errors.Is(err, store.ErrClosed) {
		return nil, ErrClosed
	}
	return view, err
}

// hotView opens a hot view, or returns nil.
func (m *Machine) hotView() *store.View {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.mu.db == nil || m.quarantined.Load() {
		return nil
	}
	return m.mu.db.HotView()
}

// DiskBytes returns the size of the current DB, including the writes that are still in memory.
func (m *Machine) DiskBytes() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.mu.db == nil {
		return 0
	}
	return m.mu.db.StateBytes()
}

// SnapshotBytes estimates the size of a snapshot, 0 if it cannot.
func (m *Machine) SnapshotBytes() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.mu.db == nil {
		return 0
	}
	return m.mu.db.RecordBytes()
}

// NamespaceBytes estimates how much of a snapshot a namespace has, 0 if it cannot.
func (m *Machine) NamespaceBytes(namespace uint32) int64 {
	all, disk := float64(m.SnapshotBytes()), float64(m.DiskBytes())
	if disk == 0 {
		return 0
	}
	view, err := m.view()
	if err != nil {
		return 0
	}
	defer func() { _ = view.Close() }()
	first, end := keys.Prefix(keys.Namespace(namespace), keys.Latest), keys.After(keys.NamespacePrefix(keys.Namespace(namespace)))
	return int64(all * float64(view.SpanBytes(first, end)) / disk)
}

// PendingBytes returns how much the current DB has in memory to be written.
func (m *Machine) PendingBytes() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.mu.db == nil {
		return 0
	}
	return m.mu.db.PendingBytes()
}

// KeyBytes estimates the size on disk of the current versions of key, or of the keys in
// [key, rangeEnd). Its cost is bounded, however many keys there are.
func (m *Machine) KeyBytes(namespace uint32, key, rangeEnd []byte) int64 {
	view, err := m.view()
	if err != nil {
		return 0
	}
	defer func() { _ = view.Close() }()
	from, to := mvcc.LatestSpan(keys.Namespace(namespace), key, rangeEnd)
	if to == nil {
		return int64(len(view.Get(from)))
	}
	return max(view.SpanBytes(from, to), view.SeparatedBytes(from, to))
}

// Reclaim frees the disk space of deleted records if DeletedBytes is at least least, and returns how
// much that is. It may take long. If least is 0, it first waits for compactions of the history.
func (m *Machine) Reclaim(ctx context.Context, least int64) (freed int64, err error) {
	if least == 0 {
		m.awaitSweeps(ctx)
		m.hashes.finish(ctx)
	}
	m.mu.RLock()
	db := m.mu.db
	m.mu.RUnlock()
	if db == nil {
		return 0, ErrClosed
	}
	return db.Reclaim(ctx, least)
}

// Sync makes everything that was applied durable. Dragonboat keeps the log entries
// since.
func (m *Machine) Sync() error {
	m.ahead.reset(m.config.SyncEvery, m.config.SyncBytes, m.applier.shard.GetAppliedIndex())
	return m.applier.db.Sync()
}

// Close ends subscriptions, waits and running hashes, lets running queries finish, and
// closes the DB, which makes it durable, so that the next start has no entries to
// replay.
func (m *Machine) Close() error {
	m.mu.Lock()
	db := m.mu.db
	m.mu.db = nil
	m.mu.Unlock()
	if db == nil {
		return nil
	}

	m.feed.Close()
	m.progress.close()
	m.beginClose()
	m.hashes.running.Wait()
	m.prepared.closeAll()
	err := db.Close()
	m.retired.Wait()
	return err
}

// Subscribe subscribes to committed events.
func (m *Machine) Subscribe(filter feed.Filter) *feed.Subscription {
	return m.feed.Subscribe(filter)
}
