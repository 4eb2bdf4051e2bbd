package replica

import "sync"

// alwaysKept is how many bytes of the log may always be kept: as overhead, and for replicas
// that are behind.
const alwaysKept = 64 << 20

// A replica that catches up needs disk space for replayFactor times the entries, or snapshotFactor times a snapshot.
// An entry is in the log and in the state, and both are rewritten.
const replayFactor, snapshotFactor = 4, 2

// logKeeper decides how much of a shard's Raft log stays when the state has it.
//
// The last overhead entries always stay for replicas that need them. If none does, large ones go
// with the second next compaction: a node that starts reads its whole log.
//
// A replica that is behind the beginning of the log rebuilds its state from a snapshot, and then
// needs all entries since that snapshot. Without them, it would start over with another one, for
// ever if the log is always compacted sooner than the state is rebuilt. So further entries stay until it
// has caught up. So do those for a replica that is aside, whose disk may have no space for a snapshot.
//
// They take at most as much space as a snapshot, or alwaysKept: sending more than that
// costs more than another snapshot.
type logKeeper struct {
	overhead uint64
	aside    func(node string) bool

	mu sync.Mutex
	// rebuilding has the nodes whose replica has needed a snapshot, and has not caught up since.
	rebuilding map[string]bool
	sizes      []logSize // ascending
}

// logSize is how many bytes of entries this process had applied up to an index.
type logSize struct {
	index uint64
	bytes int64
}

// cutTo returns the last entry that may be removed from a log that begins at first, and
// records its size at the last applied entry. dropped reports whether a replica needs some
// of the removed entries, because they take more than limit bytes. followers has the applied indexes of
// the other replicas, by node.
func (k *logKeeper) cutTo(first uint64, applied logSize, limit int64, followers map[string]uint64) (to uint64, dropped bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.recordLocked(first, applied)
	to = applied.index - min(applied.index, k.overhead)
	needed, unneeded := to, to
	for _, s := range k.sizes {
		if applied.bytes-s.bytes >= alwaysKept {
			unneeded = max(unneeded, s.index)
		}
	}
	rebuilding := make(map[string]bool)
	for node, index := range followers {
		unneeded = min(unneeded, index)
		if index < to && (k.rebuilding[node] || index+1 < first || k.aside(node)) {
			rebuilding[node], needed = true, min(needed, index)
		}
	}
	k.rebuilding = rebuilding
	if needed < to && applied.bytes-k.sizeLocked(max(needed, first)) > max(limit, alwaysKept) {
		return to, true
	}
	return max(needed, unneeded), false
}

// prepend records sizes from before all others.
func (k *logKeeper) prepend(sizes []logSize) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.sizes = append(sizes, k.sizes...)
}

// measure returns the size of a log that begins at first. It records that size if the log has grown
// by more than step bytes, or was replaced by a snapshot.
func (k *logKeeper) measure(first uint64, applied logSize, step int64) int64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	if n := len(k.sizes); n == 0 || applied.bytes-k.sizes[n-1].bytes > step || k.sizes[n-1].index+1 < first {
		k.recordLocked(first, applied)
	}
	return applied.bytes - k.sizeLocked(first) // shorten may leave the last entry of a record
}

// shorten returns the last entry to remove so that at most keep bytes remain, and how many bytes that
// frees. Entries that another replica needs remain too, unless they exceed the limit of cutTo. It
// must follow measure.
func (k *logKeeper) shorten(first uint64, applied logSize, keep, limit int64, followers map[string]uint64) (to uint64, frees int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	to = applied.index
	for _, s := range k.sizes {
		if applied.bytes-s.bytes <= keep {
			to = min(to, s.index)
		}
	}
	for _, index := range followers {
		if applied.bytes-k.sizeLocked(max(index, first)) <= max(limit, alwaysKept) {
			to = min(to, index)
		}
	}
	if to < first {
		return 0, 0
	}
	// Dragonboat only removes entries before the last applied one.
	return min(to, applied.index-1), k.sizeLocked(to) - k.sizeLocked(first)
}

// forceSnapshot returns the last entry to remove so that Raft sends a snapshot to each replica whose space cannot hold the
// entries that it lacks, if a snapshot takes less. It returns 0 if there is no such replica. It must follow measure.
func (k *logKeeper) forceSnapshot(first uint64, applied logSize, snapshot int64, followers map[string]uint64, space map[string]int64) uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	// Dragonboat only removes entries before the last applied one.
	to, behind := max(applied.index, 1)-1, applied.index
	for node, index := range followers {
		free, limited := space[node]
		switch {
		case index+1 < first: // it gets a snapshot anyway
		case limited && replayFactor*(applied.bytes-k.sizeLocked(index)) > max(free, snapshotFactor*snapshot):
			behind = min(behind, index)
		default:
			to = min(to, index)
		}
	}
	if to <= behind {
		return 0
	}
	return to
}

// recordLocked records the size of a log that begins at first.
func (k *logKeeper) recordLocked(first uint64, applied logSize) {
	if n := len(k.sizes); n == 0 || k.sizes[n-1] != applied {
		k.sizes = append(k.sizes, applied)
	}
	for len(k.sizes) > 1 && k.sizes[1].index < first {
		k.sizes = k.sizes[1:]
	}
}

// sizeLocked returns the size of the log up to an index, rounded down to the last record.
func (k *logKeeper) sizeLocked(index uint64) int64 {
	size := k.sizes[0].bytes
	for _, s := range k.sizes {
		if s.index <= index {
			size = s.bytes
		}
	}
	return size
}
