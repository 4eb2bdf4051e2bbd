//go:build linux && amd64

package world

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// trap describes a system call that the simulation gets. Linux gets the others, and rejects simulated
// descriptors and paths.
type trap struct {
	name string
	// pointers has bit i set if argument i is a pointer.
	pointers uint8
	// path says that the first arguments are a directory's descriptor and a path.
	path bool
}

var traps = [...]trap{
	unix.SYS_CLOCK_GETTIME:  {"clock_gettime", 0b10, false},
	unix.SYS_SOCKET:         {name: "socket"},
	unix.SYS_TIMERFD_CREATE: {name: "timerfd_create"},

	unix.SYS_OPENAT:     {"openat", 0b10, true},
	unix.SYS_MKDIRAT:    {"mkdirat", 0b10, true},
	unix.SYS_NEWFSTATAT: {"newfstatat", 0b110, true},
	unix.SYS_STATFS:     {"statfs", 0b11, true},
	unix.SYS_FCHMODAT:   {"fchmodat", 0b10, true},
	unix.SYS_READLINKAT: {"readlinkat", 0b110, true},
	unix.SYS_UNLINKAT:   {"unlinkat", 0b10, true},
	unix.SYS_RENAMEAT:   {"renameat", 0b1010, true},
	unix.SYS_LINKAT:     {"linkat", 0b1010, true},

	unix.SYS_READ:            {"read", 0b10, false},
	unix.SYS_PREAD64:         {"pread64", 0b10, false},
	unix.SYS_WRITE:           {"write", 0b10, false},
	unix.SYS_PWRITE64:        {"pwrite64", 0b10, false},
	unix.SYS_GETDENTS64:      {"getdents64", 0b10, false},
	unix.SYS_FSTAT:           {"fstat", 0b10, false},
	unix.SYS_FSTATFS:         {"fstatfs", 0b10, false},
	unix.SYS_CLOSE:           {name: "close"},
	unix.SYS_LSEEK:           {name: "lseek"},
	unix.SYS_FSYNC:           {name: "fsync"},
	unix.SYS_FDATASYNC:       {name: "fdatasync"},
	unix.SYS_SYNC_FILE_RANGE: {name: "sync_file_range"},
	unix.SYS_FTRUNCATE:       {name: "ftruncate"},
	unix.SYS_FALLOCATE:       {name: "fallocate"},
	unix.SYS_FADVISE64:       {name: "fadvise64"},
	unix.SYS_READAHEAD:       {name: "readahead"},
	unix.SYS_FCHMOD:          {name: "fchmod"},
	unix.SYS_FLOCK:           {name: "flock"},
	unix.SYS_FCNTL:           {name: "fcntl"},
	unix.SYS_COPY_FILE_RANGE: {name: "copy_file_range"},
}

// call is a system call. Its pointers may refer to the caller's stack, so it must not escape to the heap.
type call struct {
	number   uintptr
	args     [6]uintptr
	pointers [4]unsafe.Pointer
}

// path returns the arguments i and i+1 as a directory's descriptor and a path.
func (c *call) path(i int) (dirFD int, name string) {
	if c.number == unix.SYS_STATFS {
		return unix.AT_FDCWD, unix.BytePtrToString((*byte)(c.pointers[0]))
	}
	return int(c.args[i]), unix.BytePtrToString((*byte)(c.pointers[i+1]))
}

func (c *call) buffer() []byte { return unsafe.Slice((*byte)(c.pointers[1]), c.args[2]) }

// systemCall performs a call, unless it is about a real file.
func (w *World) systemCall(number uintptr, args [6]uintptr, pointers [4]unsafe.Pointer) (_ uintptr, errno syscall.Errno, done bool) {
	c, result := &call{number, args, pointers}, 0
	switch {
	case number == unix.SYS_CLOCK_GETTIME: // for CLOCK_BOOTTIME; the runtime reads the other clocks
		*(*unix.Timespec)(pointers[1]) = unix.NsecToTimespec(sched.SinceBoot())
	case number == unix.SYS_SOCKET: // a simulation never reaches a real network
		errno = syscall.EAFNOSUPPORT
	case number == unix.SYS_TIMERFD_CREATE: // a real timer would block the simulation, so the SDK polls
		errno = syscall.ENOSYS
	case number == unix.SYS_COPY_FILE_RANGE: // Go then reads and writes
		errno = syscall.EXDEV
	case traps[number].path && !isReal(c.path(0)):
		result, errno = w.pathCall(c)
	case !traps[number].path && int(args[0]) > firstFD:
		result, errno = w.fileCall(c)
	case number == unix.SYS_WRITE && w.processes[sched.Self()].ended:
		result = len(c.buffer()) // blocking here would keep the lock of a file that all processes share
	default:
		return 0, 0, false
	}
	if errno != 0 {
		result = -1
	}
	return uintptr(result), errno, true
}

// before gives the disk's hook its turn.
func (w *World) before(d *Disk, c *call, path string, inert bool) (errno syscall.Errno) {
	if d.Before != nil && sched.Self() != 0 {
		errno = d.Before(traps[c.number].name, path, inert)
		w.caller()
	}
	return errno
}

// inert reports whether a call cannot change anything, given whether its path exists.
func (c *call) inert(exists bool) bool {
	switch {
	case c.number == unix.SYS_MKDIRAT:
		return exists
	case c.number != unix.SYS_OPENAT:
		return !exists
	case exists:
		return c.args[2]&syscall.O_TRUNC == 0
	}
	return c.args[2]&syscall.O_CREAT == 0
}

func (w *World) pathCall(c *call) (int, syscall.Errno) {
	w.caller()
	dirFD, name := c.path(0)
	e, errno := w.lookup(dirFD, name)
	if errno == 0 {
		errno = w.before(e.dir.disk, c, name, c.inert(e.target != nil))
	}
	if errno == 0 {
		e, errno = w.lookup(dirFD, name) // the hook may have slept
	}
	switch {
	case errno != 0:
		return 0, errno
	case c.number == unix.SYS_OPENAT:
		return w.openAt(w.caller(), e, name, int(c.args[2]), uint32(c.args[3]))
	case c.number == unix.SYS_MKDIRAT:
		return 0, w.create(&e, syscall.S_IFDIR|uint32(c.args[2]))
	case e.target == nil:
		return 0, syscall.ENOENT
	}
	switch c.number {
	case unix.SYS_NEWFSTATAT:
		*(*syscall.Stat_t)(c.pointers[2]) = e.target.stat()
	case unix.SYS_STATFS:
		*(*syscall.Statfs_t)(c.pointers[1]) = e.target.disk.stat()
	case unix.SYS_FCHMODAT:
		e.target.mode = e.target.mode&syscall.S_IFMT | uint32(c.args[2])
	case unix.SYS_READLINKAT: // there are no symbolic links
		return 0, syscall.EINVAL
	case unix.SYS_UNLINKAT:
		return 0, e.unlink(c.args[2]&unix.AT_REMOVEDIR != 0)
	case unix.SYS_RENAMEAT, unix.SYS_LINKAT:
		switch to, errno := w.lookup(c.path(2)); {
		case isReal(c.path(2)) || errno == 0 && to.dir.disk != e.dir.disk:
			return 0, syscall.EXDEV
		case errno != 0:
			return 0, errno
		case c.number == unix.SYS_LINKAT:
			return 0, e.link(to)
		default:
			return 0, e.rename(to)
		}
	}
	return 0, 0
}

// fileCall performs a call on a descriptor. Hints to the page cache have no effect.
func (w *World) fileCall(c *call) (int, syscall.Errno) {
	w.caller()
	f, offset := w.open[int(c.args[0])], int64(c.args[3])
	if f == nil {
		return 0, syscall.EBADF
	}
	if errno := w.before(f.disk, c, f.path, false); errno != 0 {
		return 0, errno
	}
	switch c.number {
	case unix.SYS_READ:
		return f.read(c.buffer(), &f.offset)
	case unix.SYS_PREAD64:
		return f.read(c.buffer(), &offset)
	case unix.SYS_WRITE:
		return f.write(c.buffer(), &f.offset)
	case unix.SYS_PWRITE64:
		return f.write(c.buffer(), &offset)
	case unix.SYS_GETDENTS64:
		return f.list(c.buffer())
	case unix.SYS_FSTAT:
		*(*syscall.Stat_t)(c.pointers[1]) = f.stat()
	case unix.SYS_FSTATFS:
		*(*syscall.Statfs_t)(c.pointers[1]) = f.disk.stat()
	case unix.SYS_CLOSE:
		w.closeFile(int(c.args[0]))
	case unix.SYS_LSEEK:
		return f.seek(int64(c.args[1]), int(c.args[2]))
	case unix.SYS_FSYNC, unix.SYS_FDATASYNC:
		w.fsync(f)
	case unix.SYS_FTRUNCATE:
		return 0, f.truncate(int64(c.args[1]))
	case unix.SYS_FALLOCATE:
		if c.args[1]&unix.FALLOC_FL_KEEP_SIZE == 0 {
			return 0, f.truncate(max(f.size, int64(c.args[2]+c.args[3])))
		}
	case unix.SYS_FCHMOD:
		f.mode = f.mode&syscall.S_IFMT | uint32(c.args[1])
	case unix.SYS_FLOCK:
		return 0, f.setLock(c.args[1]&unix.LOCK_UN == 0)
	case unix.SYS_FCNTL:
		if c.args[1] != unix.F_SETLK { // such a lock lasts until the file is closed
			return 0, syscall.EINVAL
		}
		return 0, f.setLock(true)
	}
	return 0, 0
}

func (d *Disk) stat() syscall.Statfs_t {
	free := uint64(d.free() / block)
	return syscall.Statfs_t{Type: unix.EXT4_SUPER_MAGIC, Bsize: block, Frsize: block, Blocks: uint64(d.Size / block), Bfree: free, Bavail: free}
}
