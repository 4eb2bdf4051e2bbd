//go:build linux && amd64

package world

import (
	"encoding/binary"
	"io"
	"maps"
	"slices"
	"syscall"
	"time"
)

// openFile is what a descriptor refers to.
type openFile struct {
	*inode
	owner  *Process
	path   string
	flags  int
	offset int64
	listed string // the last entry that list has returned
}

func (fs *fileSystem) closeFile(fd int) {
	fs.open[fd].setLock(false)
	delete(fs.open, fd)
}

func (fs *fileSystem) closeFiles(p *Process) {
	for fd, f := range fs.open {
		if f.owner == p {
			fs.closeFile(fd)
		}
	}
}

// setLock takes or releases an exclusive lock of the whole file. It does not wait.
func (f *openFile) setLock(locked bool) syscall.Errno {
	switch {
	case locked && f.lock != nil && f.lock != f:
		return syscall.EAGAIN
	case locked:
		f.lock = f
	case f.lock == f:
		f.lock = nil
	}
	return 0
}

// read reads at *offset, and advances it.
func (f *openFile) read(p []byte, offset *int64) (int, syscall.Errno) {
	switch {
	case f.isDir():
		return 0, syscall.EISDIR
	case f.flags&syscall.O_ACCMODE == syscall.O_WRONLY:
		return 0, syscall.EBADF
	}
	n := f.readAt(p, *offset)
	*offset += int64(n)
	return n, 0
}

// write writes at *offset, and advances it.
func (f *openFile) write(p []byte, offset *int64) (int, syscall.Errno) {
	if f.flags&syscall.O_ACCMODE == syscall.O_RDONLY {
		return 0, syscall.EBADF
	}
	if f.flags&syscall.O_APPEND != 0 {
		*offset = f.size
	}
	n, errno := f.writeAt(p, *offset)
	*offset += int64(n)
	return n, errno
}

func (f *openFile) seek(offset int64, whence int) (int, syscall.Errno) {
	switch whence {
	case io.SeekCurrent:
		offset += f.offset
	case io.SeekEnd:
		offset += f.size
	}
	if offset < 0 || whence > io.SeekEnd {
		return 0, syscall.EINVAL
	}
	f.offset, f.listed = offset, ""
	return int(offset), 0
}

// fsync makes durable what was written before the call.
func (w *World) fsync(f *openFile) {
	called := Now()
	time.Sleep(f.disk.SyncTime/2 + around(f.disk.SyncTime/2))
	w.caller()
	if f.isDir() {
		f.disk.syncDirectory(f.inode, called)
	} else if !f.disk.Lies {
		f.sync(called)
	}
}

// list fills a buffer with the next entries of a directory, in the format of getdents64(2).
func (f *openFile) list(p []byte) (n int, _ syscall.Errno) {
	const lengthAt, typeAt, nameAt = 16, 18, 19
	if !f.isDir() {
		return 0, syscall.ENOTDIR
	}
	for _, name := range slices.Sorted(maps.Keys(f.entries)) {
		if name <= f.listed {
			continue
		}
		length := (nameAt + len(name) + 8) &^ 7
		if n+length > len(p) {
			break
		}
		record := p[n : n+length]
		clear(record)
		binary.NativeEndian.PutUint64(record, f.entries[name].number)
		binary.NativeEndian.PutUint16(record[lengthAt:], uint16(length))
		record[typeAt] = byte(f.entries[name].mode >> 12)
		copy(record[nameAt:], name)
		n, f.listed = n+length, name
	}
	return n, 0
}
