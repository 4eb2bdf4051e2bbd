package replica

import (
	"cmp"
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// StateMemory returns the size of the records that all replicas must keep in memory.
func (h *Host) StateMemory() (bytes int64) {
	for _, r := range h.All() {
		bytes += r.Memory()
	}
	return bytes
}

// Memory returns the size of the records that the replica must keep in memory.
func (r *Replica) Memory() int64 { return r.machine.HotBytes() }

// MostMemory returns the n largest parts of StateMemory, the largest first.
func (h *Host) MostMemory(n int) (most []keys.MemoryUse) {
	for _, r := range h.All() {
		r.machine.EachMemoryUse(func(use keys.MemoryUse) {
			at, _ := slices.BinarySearchFunc(most, use, func(a, b keys.MemoryUse) int { return cmp.Compare(b.Bytes, a.Bytes) })
			if at < n {
				most = slices.Insert(most, at, use)
				most = most[:min(len(most), n)]
			}
		})
	}
	return most
}
