package diskspace

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// freeLasts is how long a disk must have free space before writes resume: rewriting files
	// frees some for moments.
	freeLasts = time.Second
	// reportLasts is how long a node's report about its disk is valid, so that a dead
	// node does not block the others.
	reportLasts = 5 * time.Second
)

// ledger is what this node knows about the free space on all nodes' disks. While a disk
// has too little, leaders log nothing that makes the state larger: every replica must
// store it, and one low on disk space would stop (promise S3). For the same reason they log
// no delete that moves more bytes than every node can spare (admit.go).
//
//	normal ──free < least on some node──▶ short ──free ≥ 5/4 least on all, for a second──▶ normal
//
// A node is also short while its state is larger than the quota (quota.go).
//
// Applying ignores it: every logged command is applied.
type ledger struct {
	// short is set while a node has too little disk space; tight also while one has less to
	// spare than a command could delete. Leaders read the rest only if tight is set.
	short, tight atomic.Bool
	// overQuota is the result of the last measurement, which holds measuring. checking is held
	// while this node's own state is updated and announced.
	overQuota           atomic.Bool
	measuring, checking sync.Mutex

	mu struct {
		sync.Mutex
		// until is when the report of each node low on disk space expires.
		until map[string]time.Time
		own   Usage
		// lacked is when this node last had too little disk space.
		lacked time.Time
		// lowOnDisk is set if the node is short for another reason than its quota.
		lowOnDisk bool
		// spare is what the other nodes that watch their disks can spare.
		spare map[string]peerSpare
		// state is at least the size of this node's replicas on disk; 0 if unknown.
		state int64
		// granted is what recent deletes were granted and the disks may not show yet.
		granted granted
	}
}

// peerSpare is what another node can spare, and when that report expires.
type peerSpare struct {
	bytes int64
	until time.Time
}

// Usage is the space on this node's disk.
type Usage struct {
	// Free is how many bytes can still be written, less what waits in memory, and Least
	// how many must stay free. Both are 0 if the disk is not watched.
	Free, Least int64
	// LogFull reports whether the disk of the Raft log has too little, if it is another one.
	LogFull bool
	// OverQuota reports whether the state is larger than it may be.
	OverQuota bool
	// Short reports whether this node has too little, or is over its quota.
	Short bool
}

// spare returns how many bytes deletes may move to the history on this disk: half of
// what is free beyond half of Least, because compactions write new tables before they
// remove the old ones. watched is false if the disk is not watched.
func (d *Usage) spare() (bytes int64, watched bool) {
	return (d.Free - d.Least/2) / 2, d.Least > 0
}

// setOwn records this node's disk space and decides whether the node is short.
func (l *ledger) setOwn(own *Usage, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	lowOnDisk := now.Sub(l.mu.lacked) < freeLasts
	if own.LogFull || own.Free < own.Least || l.mu.lowOnDisk && own.Free < own.Least+own.Least/4 {
		l.mu.lacked, lowOnDisk = now, true
	}
	l.mu.lowOnDisk, own.Short = lowOnDisk, lowOnDisk || own.OverQuota
	l.mu.own = *own
	l.updateTightLocked(now)
}

// setSpare records what another node can spare, nil if the node does not know.
func (l *ledger) setSpare(node string, bytes *int64, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if bytes == nil {
		delete(l.mu.spare, node)
	} else {
		if l.mu.spare == nil {
			l.mu.spare = make(map[string]peerSpare)
		}
		l.mu.spare[node] = peerSpare{bytes: *bytes, until: now.Add(reportLasts)}
	}
	l.updateTightLocked(now)
}

// setState records the size of this node's replicas on disk.
func (l *ledger) setState(bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.mu.state = bytes
}

// updateTightLocked decides whether leaders must check what commands delete. No delete
// moves more than the whole state; twice that also covers what is written until the
// next check.
func (l *ledger) updateTightLocked(now time.Time) {
	spare := l.spareLocked(now)
	l.tight.Store(len(l.mu.until) > 0 || spare != math.MaxInt64 && (l.mu.state == 0 || spare < 2*l.mu.state))
}

// spareLocked returns what the node with the least space can spare. A disk that is not
// watched counts as unlimited.
func (l *ledger) spareLocked(now time.Time) int64 {
	least := int64(math.MaxInt64)
	if own, watched := l.mu.own.spare(); watched {
		least = own
	}
	for _, spare := range l.mu.spare {
		if now.Before(spare.until) {
			least = min(least, spare.bytes)
		}
	}
	return least
}

// setShort records whether a node has too little disk space, and reports whether that changed
// for the node and for the cluster as a whole.
func (l *ledger) setShort(node string, short bool, lasts time.Duration, now time.Time) (changed, all bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before, was := len(l.mu.until), !l.mu.until[node].IsZero()
	if l.mu.until == nil {
		l.mu.until = make(map[string]time.Time)
	}
	if short {
		l.mu.until[node] = now.Add(lasts)
	} else {
		delete(l.mu.until, node)
	}
	l.short.Store(len(l.mu.until) > 0)
	l.updateTightLocked(now)
	return short != was, (before > 0) != (len(l.mu.until) > 0)
}

// overdue reports whether a node's last report that it is short has expired.
func (l *ledger) overdue(node string, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	until, short := l.mu.until[node]
	return short && now.After(until)
}

// shortNodes returns the names of the nodes low on disk space, sorted.
func (l *ledger) shortNodes() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	names := make([]string, 0, len(l.mu.until))
	for name := range l.mu.until {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
