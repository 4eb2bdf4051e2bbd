//go:build linux && amd64

package world

import (
	"math/rand/v2"
	"slices"
	"syscall"
	"time"
)

// inode is a file or a directory.
type inode struct {
	disk     *Disk
	number   uint64
	mode     uint32
	links    int
	modified time.Time
	entries  map[string]*inode // nil for a file

	// data is the beginning of the file. The rest, up to size, is zeros.
	data     []byte
	size     int64
	unsynced []write // oldest first
	lock     *openFile
}

// write is an unsynced change of a file's data or size. It has what is needed to undo it.
type write struct {
	at       time.Duration
	from, to int64
	old      []byte // the rest, up to to, was zeros
	oldSize  int64
}

func (n *inode) isDir() bool { return n.entries != nil }

// addLinks changes the link count. A file without links uses no disk space.
func (n *inode) addLinks(delta int) {
	n.disk.used -= n.footprint()
	n.links += delta
	n.disk.used += n.footprint()
}

const block = 4096

func inBlocks(size int64) int64 { return (size + block - 1) &^ (block - 1) }

func (n *inode) footprint() int64 { return int64(min(n.links, 1)) * inBlocks(n.size) }

func (n *inode) resize(size int64) {
	n.disk.used -= n.footprint()
	n.size, n.data = size, n.stored(0, size)
	n.disk.used += n.footprint()
}

// stored returns the part of a range that data has.
func (n *inode) stored(from, to int64) []byte {
	return n.data[min(from, int64(len(n.data))):min(to, int64(len(n.data)))]
}

func (n *inode) store(p []byte, offset int64) {
	if missing := int(offset) + len(p) - len(n.data); missing > 0 {
		n.data = append(n.data, make([]byte, missing)...)
	}
	copy(n.data[offset:], p)
}

// modify prepares a change of a range, and sets the file's size.
func (n *inode) modify(from, to, size int64) syscall.Errno {
	if inBlocks(size)-inBlocks(n.size) > n.disk.free() {
		return syscall.ENOSPC
	}
	n.sync(Now() - writeback)
	n.modified = time.Now()
	n.unsynced = append(n.unsynced, write{Now(), from, to, slices.Clone(n.stored(from, to)), n.size})
	n.resize(size)
	return 0
}

func (n *inode) readAt(p []byte, offset int64) int {
	p = p[:max(0, min(int64(len(p)), n.size-offset))]
	clear(p[copy(p, n.stored(offset, offset+int64(len(p)))):])
	return len(p)
}

func (n *inode) writeAt(p []byte, offset int64) (int, syscall.Errno) {
	end := offset + int64(len(p))
	if errno := n.modify(offset, end, max(n.size, end)); errno != 0 {
		return 0, errno
	}
	n.store(p, offset)
	return len(p), 0
}

func (n *inode) truncate(size int64) syscall.Errno { return n.modify(min(size, n.size), n.size, size) }

// sync makes the writes up to a time durable.
func (n *inode) sync(upTo time.Duration) {
	for len(n.unsynced) > 0 && n.unsynced[0].at <= upTo {
		n.unsynced[0], n.unsynced = write{}, n.unsynced[1:]
	}
}

// undo restores the part of a write's range that lies between two offsets.
func (n *inode) undo(w write, from, to int64) {
	if from, to = max(from, w.from), min(to, w.to); from >= to {
		return
	}
	clear(n.stored(from, to))
	if from-w.from < int64(len(w.old)) {
		n.store(w.old[from-w.from:min(to-w.from, int64(len(w.old)))], from)
	}
}

// loseUnsynced keeps a prefix of the unsynced writes of each file in a tree, and tears the next write at
// a sector boundary.
func (n *inode) loseUnsynced() {
	for _, child := range n.entries {
		child.loseUnsynced()
	}
	n.sync(Now() - writeback)
	kept := survivors(len(n.unsynced))
	for i, w := range slices.Backward(n.unsynced[kept:]) {
		torn, size := w.from, w.oldSize
		if at := (w.from + rand.Int64N(w.to-w.from+1)) &^ (sector - 1); i == 0 && at > w.from && w.to <= n.size {
			torn, size = at, max(size, at)
		}
		n.undo(w, torn, w.to)
		n.resize(size)
	}
	if n.disk.Reorders && kept > 0 && rand.IntN(2) == 0 { // one sector has missed the writes that its neighbors got
		first := rand.IntN(kept)
		lost := n.unsynced[first].from &^ (sector - 1)
		for _, w := range slices.Backward(n.unsynced[first:min(kept+1, len(n.unsynced))]) {
			n.undo(w, lost, min(lost+sector, n.size))
		}
	}
	n.unsynced = nil
}

func (n *inode) stat() syscall.Stat_t {
	return syscall.Stat_t{
		Dev: n.disk.root.number, Ino: n.number, Nlink: uint64(n.links), Mode: n.mode, Size: n.size,
		Blksize: block, Blocks: inBlocks(n.size) / sector, Mtim: syscall.NsecToTimespec(n.modified.UnixNano()),
	}
}
