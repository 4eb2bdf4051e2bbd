package fileutil

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// A file system whose reads are best in larger pieces has no more room for it.
func TestRoomIsCountedInFragments(t *testing.T) {
	free, total := spaceOf(&unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Bavail: 10, Blocks: 100})
	if free != 10*4096 || total != 100*4096 {
		t.Errorf("%d of %d bytes are free", free, total)
	}
}

func TestVolumesThatShareSpace(t *testing.T) {
	const mounts = "30 1 0:41 / /data rw shared:1 - zfs tank/data rw\n31 1 0:42 / /backups rw - zfs tank rw\n32 1 0:43 / /other rw - zfs other/data rw\n"
	dataset := func(minor uint32) volume {
		device := unix.Mkdev(0, minor)
		return volume{device: device, size: int64(minor), virtual: true, pool: poolOf(mounts, device)}
	}
	disk, overlay := volume{device: 801, size: 500}, volume{device: 7, size: 500, virtual: true}
	for name, c := range map[string]struct {
		a, b  volume
		share bool
	}{
		"a project quota":      {disk, volume{device: 801, size: 100}, true},
		"an overlay":           {disk, overlay, true},
		"btrfs subvolumes":     {overlay, volume{device: 8, size: 500, virtual: true}, true},
		"datasets of a pool":   {dataset(41), dataset(42), true},
		"two pools":            {dataset(41), dataset(43), false},
		"disks of one size":    {disk, volume{device: 802, size: 500}, false},
		"an overlay elsewhere": {volume{device: 802, size: 600}, overlay, false},
	} {
		for _, pair := range [][2]volume{{c.a, c.b}, {c.b, c.a}} {
			own, _ := pair[0].ids(nil)
			_, sharing := pair[1].ids(nil)
			if got := slices.ContainsFunc(own, func(id string) bool { return slices.Contains(sharing, id) }); got != c.share {
				t.Errorf("%s: %+v share their space: %t", name, pair, got)
			}
		}
	}
}
