package replica

// StateMemory returns the size of the records that all replicas must keep in memory.
func (h *Host) StateMemory() (bytes int64) {
	for _, r := range h.All() {
		bytes += r.Memory()
	}
	return bytes
}

// Memory returns the size of the records that the replica must keep in memory.
func (r *Replica) Memory() int64 {
	// The method is not in Machine because that interface is released.
	if m, ok := r.machine.Machine.(interface{ HotBytes() int64 }); ok {
		return m.HotBytes()
	}
	return 0
}
