package etcd

import (
	"hash/maphash"
	"sync"
)

// maxSafeVersions is the capacity of safeVersions.
const maxSafeVersions = 4096

// safeVersions remembers versions of keys that a successful Lock, Campaign or Proclaim call has written.
// No withdrawal names such a version, so a call that finds it leaves the key unchanged, as etcd does.
// Forgetting one only costs that call a write. The zero value is ready to use.
type safeVersions struct {
	mu        sync.Mutex
	revisions map[uint64]int64 // by keyHash
}

var keySeed = maphash.MakeSeed()

func keyHash(namespace uint32, key string) uint64 {
	return maphash.String(keySeed, key) + uint64(namespace)
}

func (v *safeVersions) add(namespace uint32, key string, revision int64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.revisions == nil {
		v.revisions = make(map[uint64]int64)
	}
	if len(v.revisions) == maxSafeVersions {
		for other := range v.revisions {
			delete(v.revisions, other)
			break
		}
	}
	v.revisions[keyHash(namespace, key)] = revision
}

// find returns the mod revision of a key's last safe version, or 0.
func (v *safeVersions) find(namespace uint32, key string) int64 {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.revisions[keyHash(namespace, key)]
}
