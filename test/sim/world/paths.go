//go:build linux && amd64

package world

import (
	"path"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// mounts is the directory of all simulated disks.
	mounts = "/sim"
	// WorkDir is the real working directory, under a path that is the same in every run. No other real
	// file is visible, so the machine's configuration cannot change a run.
	WorkDir = "/proc/self/cwd"
	// firstFD exceeds every real file descriptor.
	firstFD = 1 << 30
)

// fileSystem has the files of all disks.
type fileSystem struct {
	root   *inode // at mounts
	inodes uint64
	open   map[int]*openFile
	lastFD int
}

func newFileSystem() fileSystem {
	fs := fileSystem{open: make(map[int]*openFile), lastFD: firstFD}
	fs.root = fs.newInode(&Disk{}, syscall.S_IFDIR|0o755)
	fs.root.disk.root, fs.root.links = fs.root, 1
	return fs
}

func (fs *fileSystem) newInode(d *Disk, mode uint32) *inode {
	fs.inodes++
	n := &inode{disk: d, number: fs.inodes, mode: mode, modified: time.Now()}
	if mode&syscall.S_IFDIR != 0 {
		n.entries = make(map[string]*inode)
	}
	return n
}

func within(name, dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") }

// isReal reports whether a path, relative to a descriptor, is left to Linux.
func isReal(dirFD int, name string) bool {
	if path.IsAbs(name) {
		return within(name, WorkDir)
	}
	return dirFD < firstFD
}

// lookup resolves a path. Only its last element may be missing.
func (fs *fileSystem) lookup(dirFD int, name string) (e entry, _ syscall.Errno) {
	if name = path.Clean(name); within(name, mounts) {
		e.target, name = fs.root, name[len(mounts):]
	} else if f := fs.open[dirFD]; f != nil && !path.IsAbs(name) {
		e.target = f.inode
	} else {
		return e, syscall.ENOENT
	}
	e.dir = e.target
	for element := range strings.SplitSeq(name, "/") {
		switch {
		case element == "" || element == ".":
		case e.target == nil:
			return e, syscall.ENOENT
		case !e.target.isDir():
			return e, syscall.ENOTDIR
		default:
			e = entry{e.target, element, e.target.entries[element]}
		}
	}
	return e, 0
}

func (fs *fileSystem) create(e *entry, mode uint32) syscall.Errno {
	switch {
	case e.target != nil:
		return syscall.EEXIST
	case mode&syscall.S_IFDIR != 0 && e.dir.disk.free() == 0:
		return syscall.ENOSPC
	}
	e.target = fs.newInode(e.dir.disk, mode&^0o022)
	e.dir.disk.change(*e)
	return 0
}

func (fs *fileSystem) openAt(p *Process, e entry, name string, flags int, mode uint32) (fd int, errno syscall.Errno) {
	switch {
	case flags&unix.O_CREAT != 0 && (e.target == nil || flags&unix.O_EXCL != 0):
		errno = fs.create(&e, syscall.S_IFREG|mode)
	case e.target == nil:
		errno = syscall.ENOENT
	case !e.target.isDir() && flags&unix.O_DIRECTORY != 0:
		errno = syscall.ENOTDIR
	case e.target.isDir() && flags&unix.O_ACCMODE != unix.O_RDONLY:
		errno = syscall.EISDIR
	case flags&unix.O_TRUNC != 0:
		errno = e.target.truncate(0)
	}
	if errno != 0 {
		return 0, errno
	}
	fs.lastFD++
	fs.open[fs.lastFD] = &openFile{inode: e.target, owner: p, path: name, flags: flags}
	return fs.lastFD, 0
}

// removable returns why an entry cannot be removed as a directory or as a file, or 0.
func (e entry) removable(asDir bool) syscall.Errno {
	switch {
	case e.target.isDir() && !asDir:
		return syscall.EISDIR
	case !e.target.isDir() && asDir:
		return syscall.ENOTDIR
	case len(e.target.entries) > 0:
		return syscall.ENOTEMPTY
	case e.target == e.target.disk.root:
		return syscall.EBUSY
	}
	return 0
}

func (e entry) unlink(asDir bool) syscall.Errno {
	errno := e.removable(asDir)
	if errno == 0 {
		e.dir.disk.change(entry{e.dir, e.name, nil})
	}
	return errno
}

func (e entry) link(to entry) syscall.Errno {
	switch {
	case to.target != nil:
		return syscall.EEXIST
	case e.target.isDir():
		return syscall.EPERM
	}
	e.dir.disk.change(entry{to.dir, to.name, e.target})
	return 0
}

func (e entry) rename(to entry) syscall.Errno {
	if to.target == e.target {
		return 0
	}
	if to.target != nil {
		if errno := to.removable(e.target.isDir()); errno != 0 {
			return errno
		}
	}
	e.dir.disk.change(entry{to.dir, to.name, e.target}, entry{e.dir, e.name, nil})
	return 0
}
