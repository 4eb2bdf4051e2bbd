//go:build linux && amd64

package world

import (
	"math/rand/v2"
	"slices"
	"syscall"
	"time"
)

const (
	// sector is the unit that a disk writes atomically.
	sector = 512
	// writeback is the age at which the kernel has made a change durable by itself.
	writeback = 30 * time.Second
)

// Disk is a file system in memory. It guarantees what POSIX does: an fsync makes the data of one file
// durable, or the entries of one directory. Its fields may be changed at any time.
type Disk struct {
	// Size is the capacity in bytes.
	Size int64
	// Foreign is the space that other programs use.
	Foreign int64
	// Full makes every allocation fail, as if another program had filled the disk.
	Full bool
	// SyncTime is the mean duration of an fsync.
	SyncTime time.Duration
	// Reorders lets a power loss keep any of a file's unsynced sectors, and not only the oldest ones.
	Reorders bool
	// Lies makes the disk ignore fsyncs of files. It is a control, which the checkers must detect.
	Lies bool
	// Before, if set, is called before each system call on the disk, except those of the first process.
	// It gets the call's name, such as "fdatasync", and the path with which the file was opened. inert is
	// set if it only opens an existing file, or finds nothing to create or remove. Before may sleep, cut the
	// power, or return an error for the call.
	Before func(call, path string, inert bool) syscall.Errno

	path    string
	root    *inode
	used    int64
	journal []change // unsynced, oldest first
}

// change is an atomic change of directories. It has the entries that it replaced.
type change struct {
	at       time.Duration
	replaced []entry
}

// entry is a name in a directory. target is nil if the name does not exist.
type entry struct {
	dir    *inode
	name   string
	target *inode
}

// NewDisk mounts an empty disk. All processes can use it.
func (h *Host) NewDisk(name string, size int64) *Disk {
	d := &Disk{Size: size, SyncTime: time.Millisecond, path: mounts + "/" + name}
	d.root = h.world.newInode(d, syscall.S_IFDIR|0o755)
	entry{h.world.root, name, d.root}.set()
	h.disks = append(h.disks, d)
	return d
}

// Path returns the mount point.
func (d *Disk) Path() string { return d.path }

func (d *Disk) free() int64 {
	if d.Full {
		return 0
	}
	return max(0, d.Size-d.used-d.Foreign)
}

// set stores the entry, and returns the one that it replaces.
func (e entry) set() entry {
	replaced := entry{e.dir, e.name, e.dir.entries[e.name]}
	delete(e.dir.entries, e.name)
	if e.target != nil {
		e.dir.entries[e.name] = e.target
		e.target.addLinks(1)
	}
	if replaced.target != nil {
		replaced.target.addLinks(-1)
	}
	return replaced
}

// change stores entries atomically.
func (d *Disk) change(entries ...entry) {
	entries[0].dir.modified = time.Now() // takes time, so an fsync in progress does not cover the change
	c := change{at: Now()}
	for _, e := range entries {
		c.replaced = append(c.replaced, e.set())
	}
	for len(d.journal) > 0 && d.journal[0].at < c.at-writeback {
		d.journal[0], d.journal = change{}, d.journal[1:]
	}
	d.journal = append(d.journal, c)
}

// syncDirectory makes a directory's changes up to a time durable. A rename takes the earlier changes of
// its other directory with it.
func (d *Disk) syncDirectory(dir *inode, upTo time.Duration) {
	synced := []*inode{dir}
	for i, c := range slices.Backward(d.journal) {
		if c.at <= upTo && slices.ContainsFunc(c.replaced, func(e entry) bool { return slices.Contains(synced, e.dir) }) {
			for _, e := range c.replaced {
				synced = append(synced, e.dir)
			}
			d.journal = slices.Delete(d.journal, i, i+1)
		}
	}
}

// loseUnsynced keeps a prefix of the unsynced changes of directories, and some unsynced data of each file.
func (d *Disk) loseUnsynced() {
	for _, c := range slices.Backward(d.journal[survivors(len(d.journal)):]) {
		if c.at < Now()-writeback {
			break
		}
		for _, e := range slices.Backward(c.replaced) {
			e.set()
		}
	}
	d.journal = nil
	d.root.loseUnsynced()
	d.used = 0
	d.recount(d.root, make(map[*inode]bool))
}

// recount counts links and used space again, as fsck does: a lost directory takes its files with it.
func (d *Disk) recount(dir *inode, seen map[*inode]bool) {
	for _, n := range dir.entries {
		if !seen[n] {
			seen[n], n.links = true, 0
			d.recount(n, seen)
		}
		n.addLinks(1)
	}
}

// survivors draws how many of n unsynced changes have reached the disk.
func survivors(n int) int { return rand.IntN(n+1) * rand.IntN(2) }
