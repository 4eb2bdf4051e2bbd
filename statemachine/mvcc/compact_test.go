package mvcc

import (
	"fmt"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testtier"
)

// records returns all records after a commit.
func (w *world) records() (all []string) {
	w.commit()
	view, err := w.db.View()
	if err != nil {
		w.t.Fatal(err)
	}
	defer view.Close()
	view.ScanAll(func(key, value []byte) bool {
		all = append(all, fmt.Sprintf("%x = %x", key, value))
		return true
	})
	return all
}

// Promises D3 and D4: at every step of a sweep, with writes and further compactions in between,
// reads, watches and hashes are those of a compaction in one step. So are the records at its end.
func TestSweepIsInvisible(t *testing.T) {
	testtier.Slow(t)
	for seed := range uint64(4) {
		whole, stepped := newWorld(t, seed), newWorld(t, seed)
		choose := newWorld(t, seed+100).rng
		pending := false
		for range 100 {
			whole.write()
			stepped.write()
			current := whole.model.last().number
			if compacted := whole.model.compacted; choose.IntN(12) == 0 && current > compacted {
				to := compacted + 1 + choose.Int64N(current-compacted)
				whole.kv.Compact(to)
				if choose.IntN(5) == 0 { // an entry of an older format finishes the sweep
					stepped.kv.Compact(to)
					pending = false
				} else {
					_, pending = stepped.kv.BeginCompaction(to, choose.IntN(3))
				}
				whole.model.compacted, stepped.model.compacted = to, to
			} else if choose.IntN(2) == 0 {
				pending = stepped.kv.Sweep(1 + choose.IntN(2))
			}
			whole.read(whole.kv.Snapshot) // also keeps the random sources equal
			stepped.read(stepped.kv.Snapshot)
			stepped.same("hash", whole.hash(current), stepped.hash(current))
			if !pending {
				stepped.same("records", whole.records(), stepped.records())
			}
		}
		for stepped.kv.Sweep(3) {
		}
		stepped.same("records", whole.records(), stepped.records())
	}
}

// counting counts the records that are read or changed.
type counting struct {
	Writer
	touched int
}

func (c *counting) Delete(key []byte) {
	c.touched++
	c.Writer.Delete(key)
}

func (c *counting) Walk(from, to []byte, visit func(key, value []byte) bool) {
	c.Writer.Walk(from, to, func(key, value []byte) bool {
		c.touched++
		return visit(key, value)
	})
}

// The cost of a step does not depend on the size of the history.
func TestSweepStepsAreBounded(t *testing.T) {
	const limit = 50
	for _, versions := range []int64{200, 2000} {
		w := newWorld(t, 0)
		for revision := int64(2); revision <= versions; revision++ {
			w.kv.Put(revision, 0, []byte("k"), nil, 0, false)
		}
		w.commit()
		counter := &counting{Writer: w.batch}
		kv := New(counter, testNamespace)
		_, more := kv.BeginCompaction(versions, limit)
		steps := int64(1)
		for ; more; steps++ {
			if counter.touched > 2*limit+1 {
				t.Fatalf("step %d of %d versions touched %d records", steps, versions, counter.touched)
			}
			counter.touched = 0
			more = kv.Sweep(limit)
		}
		if steps != versions/limit {
			t.Errorf("%d versions took %d steps", versions, steps)
		}
	}
}
