package fileutil

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// zfsMagic is the type that statfs reports for ZFS.
const zfsMagic = 0x2fc12fc1

var bootID = sync.OnceValues(func() ([]byte, error) { return os.ReadFile("/proc/sys/kernel/random/boot_id") })

// DiskIDs identifies the file system of a path among those of all machines, until the next reboot. Two paths
// share their free space if an own ID of one is a sharing ID of the other, also across containers. There
// are none if the file system cannot be determined.
func DiskIDs(path string) (own, sharing []string) {
	var file unix.Stat_t
	var fs unix.Statfs_t
	boot, err := bootID()
	if err != nil || unix.Stat(path, &file) != nil || unix.Statfs(path, &fs) != nil {
		return nil, nil
	}
	device := uint64(file.Dev)
	v := volume{device: device, virtual: unix.Major(device) == 0 && fs.Type != unix.TMPFS_MAGIC}
	_, v.size = spaceOf(&fs)
	if fs.Type == zfsMagic {
		mounts, _ := os.ReadFile("/proc/self/mountinfo") // the other IDs still apply
		v.pool = poolOf(string(mounts), device)
	}
	return v.ids(boot)
}

// volume describes a file system.
type volume struct {
	device uint64
	size   int64
	// virtual is set if the device number is not that of the storage, as for an overlay or a btrfs subvolume.
	virtual bool
	// pool names the ZFS pool, whose datasets differ in size.
	pool string
}

// ids matches a virtual volume with every volume of its size. Two real disks of one size stay apart.
func (v volume) ids(boot []byte) (own, sharing []string) {
	id := func(parts ...any) string {
		sum := sha256.Sum256(fmt.Append(nil, append([]any{boot}, parts...)...))
		return fmt.Sprintf("%x", sum[:8])
	}
	device, real, virtual := id(v.device), id("real", v.size), id("virtual", v.size)
	own, sharing = []string{device, real}, []string{device, virtual}
	if v.virtual {
		own, sharing = []string{device, virtual}, append(sharing, real)
	}
	if v.pool != "" {
		pool := id("pool ", v.pool)
		own, sharing = append(own, pool), append(sharing, pool)
	}
	return own, sharing
}

// poolOf returns the pool of the ZFS dataset with a device number, from the text of mountinfo.
func poolOf(mounts string, device uint64) string {
	for line := range strings.Lines(mounts) {
		mount, dataset, found := strings.Cut(line, " - zfs ")
		if fields := strings.Fields(mount); found && len(fields) > 2 && fields[2] == fmt.Sprintf("%d:%d", unix.Major(device), unix.Minor(device)) {
			return dataset[:max(0, strings.IndexAny(dataset, "/ "))]
		}
	}
	return ""
}
