package replica

import (
	"cmp"
	"testing"
)

// The log is kept for a replica from when it needs a snapshot until it has caught up, but
// not for a dead one, and not when that takes more room than another snapshot.
func TestCutsOfTheLog(t *testing.T) {
	const overhead, first, applied = 100, 5_000, 10_000
	usual := uint64(applied - overhead)
	for name, c := range map[string]struct {
		replica     uint64 // how far it is
		since       uint64 // how far it was when it needed a snapshot, 0 if it did not
		dead, aside bool
		bytes       int64
		// overhead is how many entries stay, 0 for the usual number.
		overhead uint64
		want     uint64
		dropped  bool
	}{
		"up to date":                {replica: applied, want: usual},
		"large entries":             {replica: applied, overhead: applied, bytes: alwaysKept, want: first},
		"behind by large entries":   {replica: 4_000, overhead: applied, bytes: alwaysKept, want: 4_000},
		"behind in the log":         {replica: 6_000, want: usual},
		"aside":                     {replica: 6_000, aside: true, want: 6_000},
		"rebuilding":                {replica: 10, since: 10, want: 10},
		"catching up":               {replica: 6_000, since: 10, want: 6_000},
		"caught up":                 {replica: usual, since: 10, want: usual},
		"dead while rebuilding":     {replica: 10, since: 10, dead: true, want: usual},
		"rebuilding for very long":  {replica: 10, since: 10, bytes: alwaysKept + 1, want: usual, dropped: true},
		"catching up for very long": {replica: 5_500, since: 10, bytes: 2*alwaysKept + 1, want: usual, dropped: true},
	} {
		k := logKeeper{overhead: cmp.Or(c.overhead, overhead), aside: func(string) bool { return c.aside }}
		k.cutTo(1, logSize{index: first}, 0, nil)
		if c.since > 0 {
			k.cutTo(first, logSize{index: first + 1}, 0, follower(c.since, false))
		}
		to, dropped := k.cutTo(first, logSize{index: applied, bytes: c.bytes}, 0, follower(c.replica, c.dead))
		if to != c.want || dropped != c.dropped {
			t.Errorf("%s: cut to %d (%v), want %d (%v)", name, to, dropped, c.want, c.dropped)
		}
	}
}

// The node's budget shortens a log to a size, but not beyond what a reachable replica can still use.
func TestShortenedLog(t *testing.T) {
	const first, keep = 101, 20 << 20
	applied := logSize{index: 200, bytes: 100 << 20} // 1 MiB per entry
	for name, c := range map[string]struct {
		replica uint64
		dead    bool
		state   int64
		want    uint64
	}{
		"up to date":                 {replica: 200, want: 180},
		"behind":                     {replica: 150, want: 150},
		"dead":                       {replica: 150, dead: true, want: 180},
		"a snapshot costs less":      {replica: 120, want: 180},
		"a snapshot costs more":      {replica: 120, state: 1 << 30, want: 120},
		"rebuilding from a snapshot": {replica: 10, state: 1 << 30},
	} {
		var k logKeeper
		for i := range int64(101) {
			if size := k.measure(first, logSize{index: uint64(100 + i), bytes: i << 20}, 2<<20-1); size != i<<20 {
				t.Fatalf("%d entries have %d bytes", i, size)
			}
		}
		if to, frees := k.shorten(first, applied, keep, c.state, follower(c.replica, c.dead)); to != c.want || frees != int64(max(c.want, 100)-100)<<20 {
			t.Errorf("%s: cut to %d, which frees %d MiB; want %d", name, to, frees>>20, c.want)
		}
	}
}

// A replica gets a snapshot if its disk cannot hold the entries that it lacks, and the snapshot is smaller.
func TestSnapshotForAFullNode(t *testing.T) {
	const first = 101
	applied := logSize{index: 200, bytes: 100 << 20} // 1 MiB per entry
	for name, c := range map[string]struct {
		replica, want uint64
		free, state   int64
	}{
		"the entries do not fit":  {replica: 150, free: 100 << 20, want: 190},
		"they fit":                {replica: 180, free: 100 << 20},
		"the snapshot is larger":  {replica: 150, free: 100 << 20, state: 1 << 30},
		"it needs one already":    {replica: 50, free: 100 << 20},
		"it is current, and full": {replica: 200},
	} {
		var k logKeeper
		for i := range int64(101) {
			k.measure(first, logSize{index: uint64(100 + i), bytes: i << 20}, 0)
		}
		followers := map[string]uint64{"full": c.replica, "well": 190}
		if to := k.forceSnapshot(first, applied, c.state, followers, map[string]int64{"full": c.free}); to != c.want {
			t.Errorf("%s: cut to %d, want %d", name, to, c.want)
		}
	}
}

func follower(applied uint64, dead bool) map[string]uint64 {
	if dead {
		return nil
	}
	return map[string]uint64{"n": applied}
}

// Dragonboat rejects every retry of a compaction until another entry is applied.
func TestRetriedCompactionRecordsOneSize(t *testing.T) {
	var k logKeeper
	for range 3 {
		k.cutTo(1, logSize{index: 10, bytes: 100}, 0, nil)
	}
	if len(k.sizes) != 1 {
		t.Errorf("the sizes are %v, want one", k.sizes)
	}
}
