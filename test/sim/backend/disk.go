//go:build linux && amd64

package backend

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/test/faults/disk"
	"github.com/conclavehq/conclave/test/faults/rig"
	"github.com/conclavehq/conclave/test/sim/world"
)

// nodeDisk implements rig.SimulatedDisk.
type nodeDisk struct {
	*world.Disk
	host *world.Host
	// dir is the real directory for Export, and healthy the SyncTime without a throttle.
	dir     string
	healthy time.Duration
}

// NewDisk implements rig.Backend.
func (b *Backend) NewDisk(node, dir string, bytes int64) (rig.Disk, error) {
	d := b.hosts[node].NewDisk(b.diskPrefix+node, bytes)
	d.SyncTime, d.Lies, d.Reorders = cmp.Or(b.settings.Fsync, d.SyncTime), b.settings.LyingDisks, b.settings.ReorderingDisks
	b.disks = append(b.disks, &nodeDisk{Disk: d, host: b.hosts[node], dir: dir, healthy: d.SyncTime})
	return b.disks[len(b.disks)-1], nil
}

// Export copies the files of all disks to real directories.
func (b *Backend) Export() (err error) {
	for _, d := range b.disks {
		err = errors.Join(err, os.CopyFS(d.dir, os.DirFS(d.Path())))
	}
	for _, sibling := range b.siblings {
		err = errors.Join(err, sibling.Export())
	}
	return err
}

func (d *nodeDisk) PowerLoss(...int) error { d.host.PowerLoss(); return nil }
func (d *nodeDisk) Fill() error            { d.Full = true; return nil }
func (d *nodeDisk) Free() error            { d.Full, d.Foreign = false, 0; return nil }
func (d *nodeDisk) Crowd()                 { d.Foreign = d.Size / 4 * 3 }
func (*nodeDisk) Remount() error           { return nil }
func (*nodeDisk) Close() error             { return nil }

func (d *nodeDisk) Throttle(writeIOPS int) error {
	if d.SyncTime = d.healthy; writeIOPS > 0 {
		d.SyncTime += time.Second / time.Duration(writeIOPS)
	}
	return nil
}

func (d *nodeDisk) Inject(_ int, in disk.Injection) (rig.Injector, error) {
	if in.Lie || in.When != "" || d.Before != nil {
		return nil, fmt.Errorf("cannot simulate the injection %+v", in)
	}
	i := &injector{disk: d.Disk}
	d.Before = func(call, _ string, _ bool) syscall.Errno {
		if !slices.Contains(in.Calls, call) {
			return 0
		}
		time.Sleep(in.Delay)
		i.hits++
		return in.Errno
	}
	return i, nil
}

func (d *nodeDisk) PowerLossAt(n int, report func(call string)) (cancel func()) {
	d.Before = func(call, path string, inert bool) syscall.Errno {
		if inert || !isCrashPoint(call, path) {
			return 0
		}
		if n--; n == 0 {
			report(call + " " + strings.TrimPrefix(path, d.Path()+"/"))
			d.host.PowerLoss()
		}
		return 0
	}
	return func() { d.Before = nil }
}

func (d *nodeDisk) FailSyncs(fail func(path string) bool) (cancel func()) {
	d.Before = func(call, path string, _ bool) syscall.Errno {
		if (call == "fsync" || call == "fdatasync") && fail(path) {
			return syscall.EIO
		}
		return 0
	}
	return func() { d.Before = nil }
}

// isCrashPoint reports whether a call may change the disk. It omits writes of write-ahead logs, of the
// applied index and of the probe, which outnumber all others, and which any power loss interrupts.
func isCrashPoint(call, path string) bool {
	switch call {
	case "write", "pwrite64", "fdatasync":
		return !strings.HasSuffix(path, ".log") && !strings.HasSuffix(path, ".applied") && !strings.HasSuffix(path, "/probe")
	case "openat", "mkdirat", "unlinkat", "renameat", "linkat", "fsync", "ftruncate", "fallocate":
		return true
	}
	return false
}

// injector implements rig.Injector.
type injector struct {
	disk *world.Disk
	hits int
}

func (i *injector) Hits() int   { return i.hits }
func (i *injector) Stop() error { i.disk.Before = nil; return nil }
