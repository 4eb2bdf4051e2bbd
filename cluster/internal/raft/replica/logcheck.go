package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/lni/dragonboat/v4/raftio"
	pb "github.com/lni/dragonboat/v4/raftpb"

	"github.com/conclavehq/conclave/cluster/internal/raft/datadir"
	"github.com/conclavehq/conclave/cluster/internal/raft/logfile"
	"github.com/conclavehq/conclave/internal/pause"
)

// Dragonboat finds much damage of its log only in goroutines whose panics cannot be recovered, or after the
// replica has voted. So the log is checked before.

const (
	// checkBytes is how much of the log is read at a time.
	checkBytes = 4 << 20
	// tablePause is how long the store may take to finish a table that looks damaged.
	tablePause = 10 * time.Second
	// stallTimeout is how long a damaged log may take to close.
	stallTimeout = 20 * time.Second
)

// storedLog describes the Raft log of a replica that does not run.
type storedLog struct {
	// exists is false before the replica's first start.
	exists bool
	// The state must have applied at least the entry needs, and at most last.
	needs, last uint64
}

// checkLog opens the replica's mark and sets stored. It returns a datadir.DamageError if the log is incomplete.
func (r *Replica) checkLog() (err error) {
	dir := r.host.opts.Dir
	if r.machine.mark, err = openMark(dir.State(r.shard, r.id) + markSuffix); err != nil {
		if datadir.Unreadable(err.Error()) {
			return r.logDamage(err)
		}
		return fmt.Errorf("cannot open the state of shard %d: %w", r.shard, err)
	}
	return catchPanic(dir, func() error { return r.logDamage(r.readLog(r.host.store)) })
}

func (r *Replica) logDamage(err error) error {
	if err == nil {
		return nil
	}
	return datadir.LogDamage(fmt.Errorf("the Raft log of shard %d in %s is unusable: %w", r.shard, r.host.opts.Dir, err))
}

func (r *Replica) readLog(store raftio.ILogDB) error {
	_, err := store.GetBootstrapInfo(r.shard, r.id)
	switch {
	case errors.Is(err, raftio.ErrNoBootstrapInfo) && r.record.Stage == datadir.Running:
		return errors.New("it has no entries")
	case err != nil && !errors.Is(err, raftio.ErrNoBootstrapInfo):
		return err
	}
	r.stored.exists = err == nil
	snapshot, err := store.GetSnapshot(r.shard, r.id)
	if err != nil {
		return err
	}
	if r.stored.needs, err = r.neededAt(snapshot); err != nil {
		return err
	}
	log, err := store.ReadRaftState(r.shard, r.id, snapshot.Index)
	if err != nil && !errors.Is(err, raftio.ErrNoSavedLog) {
		return err
	}
	last := snapshot.Index
	for end := log.FirstIndex + log.EntryCount; last+1 < end; {
		entries, _, err := store.IterateEntries(nil, 0, r.shard, r.id, last+1, end, checkBytes)
		if err != nil || len(entries) == 0 || entries[0].Index != last+1 {
			return cmp.Or(err, fmt.Errorf("entry %d is missing", last+1))
		}
		last += uint64(len(entries))
	}
	mark := r.machine.mark
	if err := mark.check(log.State, last); err != nil {
		return err
	}
	if log.State.Term > mark.term {
		mark.logPosition = logPosition{commit: mark.commit, term: log.State.Term, vote: log.State.Vote}
	}
	mark.used.Store(mark.term > 0)
	r.stored.last = last
	return nil
}

// neededAt returns the entry that a state must have applied for Raft to start from a snapshot.
func (r *Replica) neededAt(snapshot pb.Snapshot) (uint64, error) {
	if full, err := r.hasState(snapshot); err != nil || full {
		return 0, err
	}
	return snapshot.OnDiskIndex, nil
}

// WatchLog calls failed whenever the log store cannot read a table, as in a compaction, until stop is called.
// failed must not block.
func (h *Host) WatchLog(failed func()) (stop func()) {
	return logfile.WatchReads(h.opts.Dir.RaftLog(), func(table string) {
		_, err := os.Stat(table)
		h.failedTable.Store(&failedTable{table, errors.Is(err, os.ErrNotExist)})
		failed()
	})
}

// logTables returns the tables of the log store.
func (h *Host) logTables() ([]string, error) { return h.opts.Dir.LogFiles("logdb-*/*.sst") }

// VerifyLog checks the tables of the log store while it is in use, and returns a datadir.DamageError for a damaged one.
func (h *Host) VerifyLog(ctx context.Context, bytesPerSecond int64) error {
	if err := h.opts.Dir.CheckLog(h.opts.Identity); err != nil {
		return err
	}
	if table := h.failedTable.Load(); table != nil { // the store uses it, so it is finished
		if err := table.check(); err != nil {
			return err
		}
		h.failedTable.CompareAndSwap(table, nil)
	}
	tables, err := h.logTables()
	throttle := pause.Throttle{BytesPerSecond: bytesPerSecond}
	for _, table := range tables {
		size, err := checkTable(table)
		for before := int64(-1); err != nil && size != before && !slices.Contains(h.oldTables, table) && pause.For(ctx, tablePause); {
			h.opts.Log.Debug().Err(err).Msg("checking a table of the Raft log again")
			before = size
			size, err = checkTable(table)
		}
		if err := cmp.Or(throttle.Add(ctx, int(size)), err); err != nil {
			return err
		}
	}
	return err
}

func checkTable(path string) (size int64, err error) {
	size, err = logfile.CheckTable(path)
	return size, datadir.LogDamage(err)
}

// failedTable is a table that the log store could not read, or did not find.
type failedTable struct {
	path    string
	missing bool
}

func (t *failedTable) check() error {
	if _, err := os.Stat(t.path); err != nil && t.missing {
		return datadir.LogDamage(fmt.Errorf("a table of the Raft log is missing: %w", err))
	}
	_, err := checkTable(t.path)
	return err
}

// closeLog closes Raft. Once enough compactions have failed, the store stalls its writes, and they cannot be
// canceled. Then only an exit lets the node start again.
func (h *Host) closeLog() {
	if h.failedTable.Load() != nil {
		defer time.AfterFunc(stallTimeout, func() { engineLogger("logdb").Panicf("a write waits for a compaction that fails") }).Stop()
	}
	h.raft.close()
}
