package replica

// StateMemory returns the size of the records that all replicas must keep in memory.
func (h *Host) StateMemory() (bytes int64) {
	for _, r := range h.All() {
		// The method is not in Machine because that interface is released.
		if m, ok := r.machine.Machine.(interface{ HotBytes() int64 }); ok {
			bytes += m.HotBytes()
		}
	}
	return bytes
}
