package memory

import "testing"

func TestPartsFitTheLimit(t *testing.T) {
	var smaller Budget
	for limit := int64(MinLimit); limit < 1<<40; limit += limit / 3 {
		b := Divide(Limit{Bytes: limit})
		if b.State <= smaller.State || b.State < limit/8 || b.Runtime >= limit {
			t.Errorf("%d MiB: %+v", limit/mib, b)
		}
		smaller = b
		for shards := int64(1); shards <= 16; shards++ {
			s := b.Storage(int(shards))
			if memTablesPerShard*(shards*s.Data.MemTable+s.System.MemTable) > s.Tables || shards*s.Data.Recent+s.System.Recent > s.Recent {
				t.Errorf("%d MiB: %d shards exceed their parts: %+v", limit/mib, shards, s)
			}
			if s.Data.MemTable < 256*kib || s.Data.Recent < 128*kib {
				t.Errorf("%d MiB: %d shards are starved: %+v", limit/mib, shards, s)
			}
			if sum := processBytes + s.Tables + s.Recent + 2*b.LogBuffer + b.Clients + b.State; sum > limit {
				t.Errorf("%d MiB: the parts take %d MiB", limit/mib, sum/mib)
			}
		}
	}
}

func TestWithoutLimit(t *testing.T) {
	b := Divide(Limit{Source: NoLimit})
	if b.State != 0 || b.Runtime != 0 {
		t.Errorf("the state or the runtime is limited: %+v", b)
	}
	for _, c := range [][3]int64{{2, 1, 250 * mib}, {16, 16, 1024 * mib}} {
		shards, busy, most := int(c[0]), c[1], c[2]
		s := b.Storage(shards)
		if sum := processBytes + s.Tables + busy*s.Data.Recent + 2*b.LogBuffer + b.GCHeadroom; sum > most {
			t.Errorf("%d shards take %d MiB", shards, sum/mib)
		}
	}
}

// A node that ran in a tiny container before still starts, with the smallest sizes.
func TestBelowTheMinimum(t *testing.T) {
	got, want := Divide(Limit{Bytes: mib}), Divide(Limit{Bytes: MinLimit})
	if got.State != want.State || got.Storage(2) != want.Storage(2) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
