package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
)

func ringBytes(r *ring) (sum int) {
	for _, s := range r.segments {
		sum += cap(s.data)
	}
	return sum
}

// A ring returns the last value of a key or nothing, also if hashes collide.
func TestRingModel(t *testing.T) {
	type record struct {
		value []byte
		since uint64
	}
	random := rand.New(rand.NewPCG(1, 2))
	r, model, hits := ring{segmentBytes: 2 << 10}, map[string]record{}, 0
	for step := range uint64(200_000) {
		n := random.IntN(300)
		key, hash := fmt.Sprint("key/", n), uint32(n%250)
		if random.IntN(2) == 0 {
			var value []byte
			if length := []int{-1, 0, 10, 100, 3000}[random.IntN(5)]; length >= 0 {
				value = bytes.Repeat([]byte{byte(step)}, random.IntN(length+1))
			}
			r.set(hash, key, value, step)
			model[key] = record{value, step}
			continue
		}
		value, since, known := r.get(hash, key)
		if !known {
			continue
		}
		if want := model[key]; !bytes.Equal(value, want.value) || (value == nil) != (want.value == nil) || since != want.since {
			t.Fatalf("step %d: %s is %v since %d, want %v", step, key, value, since, want)
		}
		clear(value) // a copy
		hits++
	}
	if hits < 10_000 || ringBytes(&r) > ringSegments*r.segmentBytes {
		t.Errorf("%d hits in %d bytes", hits, ringBytes(&r))
	}
}

// Records that fit stay, however often they are overwritten, and writes allocate nothing.
func TestRingKeepsWhatFits(t *testing.T) {
	r, value := ring{segmentBytes: 16 << 10}, make([]byte, 200)
	var all []string
	for n := range 480 { // 94% of the ring
		all = append(all, fmt.Sprint("key/", n))
	}
	write := func() {
		for n, key := range all {
			r.set(uint32(n), key, value, 1)
		}
	}
	if allocations := testing.AllocsPerRun(5, write); allocations != 0 || len(r.index) != len(all) {
		t.Errorf("%v allocations, and %d of %d records are kept", allocations, len(r.index), len(all))
	}
}
