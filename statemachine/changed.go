package statemachine

import "sync"

// changedNamespaces collects the namespaces that commands have concerned. It is no part of the state.
type changedNamespaces struct {
	mu  sync.Mutex
	ids map[uint32]struct{}
}

func (c *changedNamespaces) add(touched []*namespace) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ids == nil {
		c.ids = make(map[uint32]struct{})
	}
	for _, ns := range touched {
		c.ids[uint32(ns.id)] = struct{}{}
	}
}

// TakeChanged returns the namespaces that commands or a snapshot may have changed since the last
// call. It is for one reader.
func (m *Machine) TakeChanged() map[uint32]struct{} {
	m.changed.mu.Lock()
	defer m.changed.mu.Unlock()
	taken := m.changed.ids
	m.changed.ids = nil
	return taken
}

// FilesVersion returns a number that changes with each flush and compaction. Those can change the
// estimated size of any namespace.
func (m *Machine) FilesVersion() uint64 {
	m.mu.RLock()
	defer m.mu.RUnlock()
	if m.mu.db == nil {
		return 0
	}
	return m.mu.db.FilesVersion()
}
