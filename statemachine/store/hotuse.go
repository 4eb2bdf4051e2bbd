package store

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/conclavehq/conclave/internal/format/keys"
)

// hotUse counts the memory of the hot and derived records, by namespace and kind. Only the apply goroutine changes it.
type hotUse struct {
	total atomic.Int64
	// mu is held to change namespaces, and by other goroutines to read it.
	mu         sync.Mutex
	namespaces map[keys.Namespace]*[keys.Kinds]atomic.Int64
}

func (u *hotUse) add(key string, bytes int64) {
	if bytes == 0 {
		return
	}
	ns := keys.NamespaceOf(bytesOf(key))
	kinds := u.namespaces[ns]
	if kinds == nil {
		kinds = new([keys.Kinds]atomic.Int64)
		u.mu.Lock()
		if u.namespaces == nil {
			u.namespaces = make(map[keys.Namespace]*[keys.Kinds]atomic.Int64)
		}
		u.namespaces[ns] = kinds
		u.mu.Unlock()
	}
	kinds[keys.KindOf(bytesOf(key))].Add(bytes)
	u.total.Add(bytes)
}

// dropIfEmpty forgets the namespace of a key or prefix if it has no records.
func (u *hotUse) dropIfEmpty(key []byte) {
	ns := keys.NamespaceOf(key)
	kinds := u.namespaces[ns]
	for i := 0; kinds != nil && i < len(kinds); i++ {
		if kinds[i].Load() != 0 {
			return
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	delete(u.namespaces, ns)
}

func (u *hotUse) clear() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.namespaces = nil
	u.total.Store(0)
}

// EachMemoryUse visits the parts of HotBytes. visit must not call the DB.
func (d *DB) EachMemoryUse(visit func(keys.MemoryUse)) {
	d.hotUse.mu.Lock()
	defer d.hotUse.mu.Unlock()
	for _, ns := range slices.Sorted(maps.Keys(d.hotUse.namespaces)) {
		kinds := d.hotUse.namespaces[ns]
		for kind := range keys.Kinds {
			if bytes := kinds[kind].Load(); bytes > 0 {
				visit(keys.MemoryUse{Namespace: ns, Kind: kind, Bytes: bytes})
			}
		}
	}
}

// CoordinationBytes returns the memory that the grants, waits and instances of a namespace take now. Sessions
// do not count, because they cannot be told from the leases of keys.
func (v *View) CoordinationBytes(ns keys.Namespace) (bytes int64) {
	v.db.hotUse.mu.Lock()
	defer v.db.hotUse.mu.Unlock()
	if kinds := v.db.hotUse.namespaces[ns]; kinds != nil {
		for _, kind := range []keys.Kind{keys.KindLocks, keys.KindElections, keys.KindInstances, keys.KindBarriers, keys.KindPartitions} {
			bytes += kinds[kind].Load()
		}
	}
	return bytes
}

// HotBytes estimates the memory that the hot and derived tables take.
func (d *DB) HotBytes() int64 { return d.hotUse.total.Load() }

// hotOverhead is the memory of a hot record beside its key and value: the record, its place in the
// tree, and the allocator's rounding.
const hotOverhead = 112

// hotSize estimates the memory of a hot record; a nil value means that there is none. A timer with a value
// counts as the records that will replace it.
func hotSize(key string, value []byte) int64 {
	if value == nil {
		return 0
	}
	size := HotMemory(1, int64(len(key)+len(value)))
	if len(value) > 0 && keys.TableOf(bytesOf(key)) == keys.Timer { // no limit can stop a timer from firing
		return int64(value[0]) * size
	}
	return size
}

// HotMemory estimates the memory of hot records from their number and the total size of their keys and values.
func HotMemory(records, bytes int64) int64 { return records*hotOverhead + bytes }
