package memory

import "testing"

func TestReplicasAtTheStartGetEqualParts(t *testing.T) {
	for _, limit := range []int64{0, MinLimit, 8192 * mib} {
		for shards := 1; shards <= 16; shards++ {
			b := Divide(Limit{Bytes: limit})
			r := NewReplicas(b)
			for range shards {
				if got, want := r.Take(shards), b.Storage(shards).Data; got != want {
					t.Fatalf("%d MiB, %d shards: %+v, want %+v", limit/mib, shards, got, want)
				}
			}
		}
	}
}

func TestLaterReplicasStayWithinTheBudget(t *testing.T) {
	for limit := int64(MinLimit); limit < 1<<36; limit += limit / 3 {
		for _, first := range []int{1, 2, 16, MaxReplicas} {
			b := Divide(Limit{Bytes: limit})
			r, all := NewReplicas(b), b.Storage(first)
			var taken []Shard
			sum := all.System.MemTable
			for n := 1; n <= MaxReplicas; n++ {
				taken = append(taken, r.Take(max(n, first)))
				sum += taken[n-1].MemTable - taken[n-1].Excess/memTablesPerShard
				if taken[n-1].MemTable < 200*kib {
					t.Fatalf("%d MiB: replica %d has %+v", limit/mib, n, taken[n-1])
				}
			}
			if memTablesPerShard*sum > all.Tables {
				t.Errorf("%d MiB, first %d shards: memtables of %d MiB in %d", limit/mib, first, memTablesPerShard*sum/mib, all.Tables/mib)
			}
			for _, s := range taken {
				r.Return(s)
			}
			if got := r.Take(first); got != all.Data {
				t.Errorf("%d MiB: %+v after all were returned, want %+v", limit/mib, got, all.Data)
			}
		}
	}
}

// Memtables count as state only when the budget has no other space.
func TestFirstLateReplicasNeedNoExcess(t *testing.T) {
	for limit, want := range map[int64]int{256: 18, 512: 34, 1024: MaxReplicas} {
		r, got := NewReplicas(Divide(Limit{Bytes: limit * mib})), 0
		for got < MaxReplicas && r.Take(max(got+1, 2)).Excess == 0 {
			got++
		}
		if got != want {
			t.Errorf("%d MiB: %d replicas fit, want %d", limit, got, want)
		}
	}
}
