package statemachine

import "github.com/conclavehq/conclave/internal/keys"

// HotBytes estimates the memory that the hot and derived tables take.
func (m *Machine) HotBytes() int64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.mu.db == nil {
		return 0
	}
	return m.mu.db.HotBytes()
}

// EachMemoryUse visits the parts of HotBytes. visit must not call the machine.
func (m *Machine) EachMemoryUse(visit func(keys.MemoryUse)) {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.mu.db != nil {
		m.mu.db.EachMemoryUse(visit)
	}
}

// Unload frees the memory of the hot and derived tables. Afterwards, the machine may only be saved and closed.
func (m *Machine) Unload() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.mu.db.Unload()
}
