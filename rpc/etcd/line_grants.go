package etcd

import (
	"hash/maphash"
	"sync"
)

// rememberedGrants is the capacity of recentGrants.
const rememberedGrants = 4096

// recentGrants remembers keys that Lock and Campaign calls have returned. No withdrawal can delete such a
// key, so a repeated call leaves it unchanged, as etcd does. Forgetting one only costs that call a write.
// The zero value is ready to use.
type recentGrants struct {
	mu      sync.Mutex
	created map[uint64]int64 // create revisions, by the hash of the namespace and the key
}

var grantSeed = maphash.MakeSeed()

func grantHash(p *place) uint64 {
	return maphash.Comparable(grantSeed, struct {
		namespace uint32
		key       string
	}{p.where.ID, p.key})
}

func (g *recentGrants) add(p *place) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.created == nil {
		g.created = make(map[uint64]int64)
	}
	if len(g.created) == rememberedGrants {
		for other := range g.created {
			delete(g.created, other)
			break
		}
	}
	g.created[grantHash(p)] = p.created
}

// find returns the create revision with which a place's key was last returned, or 0.
func (g *recentGrants) find(p *place) int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.created[grantHash(p)]
}
