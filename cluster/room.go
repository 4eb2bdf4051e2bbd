package cluster

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// roomLasts is how long a disk must have room before writes resume: rewriting files
	// frees some for moments.
	roomLasts = time.Second
	// peerRoomLasts is how long a node's report about its disk is valid, so that a dead
	// node does not block the others.
	peerRoomLasts = 5 * time.Second
)

// room is what this node knows about the free space on all nodes' disks. While a disk
// has too little, leaders log nothing that makes the state larger: every replica must
// store it, and one without room would stop (promise S3). For the same reason they log
// no delete that moves more bytes than every node can spare (deletes.go).
//
//	roomy ──free < least on some node──▶ short ──free ≥ 5/4 least on all, for a second──▶ roomy
//
// A node is also short while its state is larger than the quota (room_quota.go).
//
// Applying ignores it: every logged command is applied.
type room struct {
	// short is set while a node has too little room; tight also while one has less to
	// spare than a command could delete. Leaders read the rest only if tight is set.
	short, tight atomic.Bool
	// overQuota is the result of the last measurement, which holds measuring. checking is held
	// while this node's own state is updated and announced.
	overQuota           atomic.Bool
	measuring, checking sync.Mutex

	mu struct {
		sync.Mutex
		// until is when the report of each node without room expires.
		until map[string]time.Time
		own   DiskRoom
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

// DiskRoom is the space on this node's disk.
type DiskRoom struct {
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
func (d *DiskRoom) spare() (bytes int64, watched bool) {
	return (d.Free - d.Least/2) / 2, d.Least > 0
}

// setOwn records this node's disk room and decides whether the node is short.
func (r *room) setOwn(own *DiskRoom, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	lowOnDisk := now.Sub(r.mu.lacked) < roomLasts
	if own.LogFull || own.Free < own.Least || r.mu.lowOnDisk && own.Free < own.Least+own.Least/4 {
		r.mu.lacked, lowOnDisk = now, true
	}
	r.mu.lowOnDisk, own.Short = lowOnDisk, lowOnDisk || own.OverQuota
	r.mu.own = *own
	r.updateTightLocked(now)
}

// setSpare records what another node can spare, nil if the node does not know.
func (r *room) setSpare(node string, bytes *int64, now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if bytes == nil {
		delete(r.mu.spare, node)
	} else {
		if r.mu.spare == nil {
			r.mu.spare = make(map[string]peerSpare)
		}
		r.mu.spare[node] = peerSpare{bytes: *bytes, until: now.Add(peerRoomLasts)}
	}
	r.updateTightLocked(now)
}

// setState records the size of this node's replicas on disk.
func (r *room) setState(bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.state = bytes
}

// updateTightLocked decides whether leaders must check what commands delete. No delete
// moves more than the whole state; twice that also covers what is written until the
// next check.
func (r *room) updateTightLocked(now time.Time) {
	spare := r.spareLocked(now)
	r.tight.Store(len(r.mu.until) > 0 || spare != math.MaxInt64 && (r.mu.state == 0 || spare < 2*r.mu.state))
}

// spareLocked returns what the node with the least room can spare. A disk that is not
// watched counts as unlimited.
func (r *room) spareLocked(now time.Time) int64 {
	least := int64(math.MaxInt64)
	if own, watched := r.mu.own.spare(); watched {
		least = own
	}
	for _, spare := range r.mu.spare {
		if now.Before(spare.until) {
			least = min(least, spare.bytes)
		}
	}
	return least
}

// setShort records whether a node has too little room, and reports whether that changed
// for the node and for the cluster as a whole.
func (r *room) setShort(node string, short bool, lasts time.Duration, now time.Time) (changed, all bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	before, was := len(r.mu.until), !r.mu.until[node].IsZero()
	if r.mu.until == nil {
		r.mu.until = make(map[string]time.Time)
	}
	if short {
		r.mu.until[node] = now.Add(lasts)
	} else {
		delete(r.mu.until, node)
	}
	r.short.Store(len(r.mu.until) > 0)
	r.updateTightLocked(now)
	return short != was, (before > 0) != (len(r.mu.until) > 0)
}

// overdue reports whether a node's last report that it is short has expired.
func (r *room) overdue(node string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	until, short := r.mu.until[node]
	return short && now.After(until)
}

// shortNodes returns the names of the nodes without room, sorted.
func (r *room) shortNodes() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	names := make([]string, 0, len(r.mu.until))
	for name := range r.mu.until {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// DiskRoom returns the space on this node's disk as of the last check.
func (c *Cluster) DiskRoom() DiskRoom {
	c.room.mu.Lock()
	defer c.room.mu.Unlock()
	return c.room.mu.own
}
