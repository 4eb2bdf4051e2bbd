package fitness

import (
	"testing"

	"github.com/conclavehq/conclave/cluster/internal/serve/diskspace"
)

// A node that the quorum needs stops a catch-up while it can still flush its log.
func TestCatchUpLeavesTheLastReserve(t *testing.T) {
	for _, free := range []int64{20 << 20, 50 << 20, 170 << 20} {
		disk, taken := &diskspace.Measurement{Usage: diskspace.Usage{Free: free, Least: 256 << 20}}, int64(0)
		for range 10_000 {
			bytes := allowance(disk, true, true, taken)
			taken, disk.Free = taken+bytes, disk.Free-2*bytes
		}
		if disk.Free-taken < lastReserve || taken < (free-lastReserve)/4 {
			t.Errorf("of %d MiB, it took %d MiB of entries and left %d MiB", free>>20, taken>>20, disk.Free>>20)
		}
	}
}

func TestFullNodeStillRenewsLeases(t *testing.T) {
	disk := &diskspace.Measurement{Usage: diskspace.Usage{Free: lastReserve / 2, Least: 256 << 20}}
	if current, afterElection := allowance(disk, true, false, 1<<30), allowance(disk, true, true, 0); current == 0 || afterElection == 0 {
		t.Errorf("it accepts %d bytes, and %d after an election", current, afterElection)
	}
}
