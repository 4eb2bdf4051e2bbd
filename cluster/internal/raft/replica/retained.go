package replica

import (
	"cmp"
	"fmt"

	pb "github.com/lni/dragonboat/v4/raftpb"
	dbsm "github.com/lni/dragonboat/v4/statemachine"
)

// Dragonboat starts only with a state that has reached its last snapshot. The log store retains some earlier
// entries, with which a copy of a lagging replica is brought that far.

// MinIndex returns the entry that a copied state must have applied, so that this replica's log can supply the
// rest. It stops searching at the index enough.
func (r *Replica) MinIndex(enough uint64) (index uint64, err error) {
	err = catchPanic(r.host.opts.Dir, func() error {
		snapshot, err := r.host.store.GetSnapshot(r.shard, r.id)
		if err == nil {
			index, err = r.neededAt(snapshot)
		}
		if err != nil || index <= enough || index > snapshot.Index {
			return err
		}
		first, err := firstRetained(snapshot, enough, func(at uint64) ([]pb.Entry, error) { return r.storedEntries(at, at, 1) })
		index = min(index, first)
		return err
	})
	return index, err
}

// firstRetained returns the first of the entries that lead to a snapshot without a gap, but none before enough. Each
// term begins with an empty entry, so any other change of the term shows entries that a received snapshot has overruled.
func firstRetained(snapshot pb.Snapshot, enough uint64, read func(index uint64) ([]pb.Entry, error)) (uint64, error) {
	first, term, beginsTerm := snapshot.Index, snapshot.Term, false
	for at := first; at >= max(enough, 1); at-- {
		found, err := read(at)
		if err != nil || len(found) == 0 || found[0].Term > term || found[0].Term < term && !beginsTerm {
			return first, err
		}
		first, term, beginsTerm = at, found[0].Term, len(found[0].Cmd) == 0
	}
	return first, nil
}

// storedEntries returns about maxBytes of the entries in [first, last], up to the first one that is missing.
func (r *Replica) storedEntries(first, last, maxBytes uint64) ([]pb.Entry, error) {
	// The store would panic at a request for a single entry that is missing.
	entries, _, err := r.host.store.IterateEntries(nil, 0, r.shard, r.id, first, last+2, maxBytes)
	return entries[:min(uint64(len(entries)), last+1-first)], err
}

// replayRetained applies the entries that an open copy lacks for Raft to start, if the log has them.
func (r *Replica) replayRetained() error {
	m := r.machine
	if least, err := r.MinIndex(m.openIndex); err != nil || m.openIndex < least {
		return err
	}
	for next := m.openIndex + 1; next <= r.stored.needs; {
		entries, err := r.storedEntries(next, r.stored.needs, checkBytes)
		if err != nil || len(entries) == 0 {
			return cmp.Or(err, fmt.Errorf("entry %d is missing", next))
		}
		var commands []dbsm.Entry
		for _, e := range entries {
			if e.Type == pb.EncodedEntry { // its first byte says that it is not compressed
				commands = append(commands, dbsm.Entry{Index: e.Index, Cmd: e.Cmd[1:]})
			}
		}
		if _, err := m.Machine.Update(commands); err != nil {
			return err
		}
		next += uint64(len(entries))
	}
	m.openIndex = m.Applied()
	return m.Machine.Sync()
}

// dropOverruled removes the entries before a received snapshot, which may never have been committed.
func (r *Replica) dropOverruled() error {
	snapshot, err := r.host.store.GetSnapshot(r.shard, r.id)
	if err != nil {
		return err
	}
	return r.host.store.RemoveEntriesTo(r.shard, r.id, snapshot.Index)
}
