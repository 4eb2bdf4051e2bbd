// Package balance chooses an instance of a service for each request, for the SDK's Balancer and for gRPC. The rules
// are those of "Balancers" in docs/contributing/client-protocol.md.
package balance

import (
	"time"

	"github.com/conclavehq/conclave/internal/api/usable"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

const (
	// ranks is the number of ranks above usable.Never. A pool has a tier for each among the expired instances, and
	// above those one for each among the listed ones.
	ranks  = 2 * int(usable.Preferred)
	noTier = -1
	// wakesPerChoice is how many suspended entries each choice examines.
	wakesPerChoice = 8
)

// Filter selects and orders instances.
type Filter struct {
	Zone  string
	Where map[string]string
	// Callable, if set, must accept the address.
	Callable func(address string) bool
}

// Rank adjusts the rank that follows from an instance's status and weight.
func (f Filter) Rank(rank usable.Rank, address, zone string, metadata map[string]string) usable.Rank {
	for name, value := range f.Where {
		if metadata[name] != value {
			return usable.Never
		}
	}
	switch {
	case rank == usable.Never || f.Callable != nil && !f.Callable(address):
		return usable.Never
	case f.Zone == "" || f.Zone == zone:
		return rank + usable.Preferred
	}
	return rank
}

// Pool has the instances of one service. The time of a change or a choice does not depend on their number. It is not
// safe for concurrent use.
type Pool struct {
	// OnUsable, if set, is called when an address gets its first usable instance, or loses its last.
	OnUsable func(address string, usable bool)

	filter Filter
	// onFallback is called when the pool begins to choose expired instances.
	onFallback  func()
	fallingBack bool

	entries map[string]*entry // by ID
	peers   map[string]*peer  // by address
	listed  int               // how many usable entries have not expired
	// A usable entry is in active or, once it was drawn while suspended, in resting and in waking.
	active, resting [2 * ranks]weighted
	waking          []*entry
	expiring        []*entry      // oldest first
	usual           time.Duration // the time of a response, or 0
}

type entry struct {
	*conclavev1.Instance
	peer  *peer
	tier  int
	until time.Time // set if it has expired
	set   *weighted // nil if it is not usable, or was removed
	index int       // in set
}

// NewPool returns an empty pool.
func NewPool(filter Filter, onFallback func()) *Pool {
	return &Pool{filter: filter, onFallback: onFallback, entries: make(map[string]*entry), peers: make(map[string]*peer)}
}

// Apply takes a response of the service's watch.
func (p *Pool) Apply(res *conclavev1.WatchInstancesResponse, now time.Time) {
	gone := make(map[string]bool)
	if res.GetSnapshot() {
		for id := range p.entries {
			gone[id] = true
		}
	}
	for _, change := range res.GetChanges() {
		i := change.GetInstance()
		if a := p.peers[i.GetAddress()]; a != nil && a.expired != nil && a.expired.GetId() != i.GetId() {
			p.remove(a.expired) // its address has been reused
		}
		if gone[i.GetId()] = change.GetRemoved(); !change.GetRemoved() {
			p.put(i)
		}
	}
	for _, i := range res.GetExpired() {
		if e := p.entries[i.GetId()]; e != nil && gone[i.GetId()] {
			gone[i.GetId()] = false
			p.expire(e, i, now)
		}
	}
	for id, isGone := range gone {
		// A node that has restarted no longer knows the instances that had expired.
		if e := p.entries[id]; e != nil && isGone && (e.until.IsZero() || !res.GetSnapshot()) {
			p.remove(e)
		}
	}
	for len(p.expiring) > 0 && (p.expiring[0].set == nil || !now.Before(p.expiring[0].until)) {
		if e := shift(&p.expiring); e.set != nil {
			p.remove(e)
		}
	}
}

func shift(queue *[]*entry) *entry {
	first := (*queue)[0]
	(*queue)[0], *queue = nil, (*queue)[1:]
	return first
}

// put adds or replaces a listed instance.
func (p *Pool) put(i *conclavev1.Instance) {
	old := p.entries[i.GetId()]
	if old != nil && old.until.IsZero() && old.GetModRevision() == i.GetModRevision() && old.GetLeaseId() == i.GetLeaseId() {
		return // a snapshot repeats it
	}
	if p.peers[i.GetAddress()] == nil {
		p.peers[i.GetAddress()] = &peer{}
	}
	e := &entry{Instance: i, peer: p.peers[i.GetAddress()], tier: noTier}
	e.peer.conduct = conduct{} // it may have been restarted
	if rank := p.filter.Rank(usable.RankOf(i.GetStatus(), i.GetWeight()), i.GetAddress(), i.GetZone(), i.GetMetadata()); rank != usable.Never {
		e.tier, p.fallingBack = ranks+int(rank)-1, false
		p.active[e.tier].add(e)
	}
	if p.count(e, 1); old != nil {
		p.remove(old)
	}
	p.entries[i.GetId()] = e
}

// expire keeps a removed instance as a fallback, unless it was not usable or its address has another instance.
func (p *Pool) expire(e *entry, told *conclavev1.ExpiredInstance, now time.Time) {
	switch {
	case e.tier == noTier || e.peer.entries > 1 || e.GetAddress() != told.GetAddress():
		p.remove(e)
	case e.until.IsZero():
		e.set.remove(e)
		e.tier, e.until, e.peer.expired = e.tier-ranks, now.Add(told.GetUsableFor().AsDuration()), e
		p.active[e.tier].add(e)
		p.listed--
		p.expiring = append(p.expiring, e)
	}
}

func (p *Pool) remove(e *entry) {
	delete(p.entries, e.GetId())
	if e.set != nil {
		e.set.remove(e)
	}
	if e.peer.expired == e {
		e.peer.expired = nil
	}
	if p.count(e, -1); e.peer.entries == 0 {
		delete(p.peers, e.GetAddress())
	}
}

// count adds an entry to the numbers if sign is 1, and subtracts it if sign is -1.
func (p *Pool) count(e *entry, sign int) {
	a := e.peer
	if a.entries += sign; e.GetStatus() == conclavev1.InstanceStatus_INSTANCE_STATUS_DOWN {
		a.down += sign
	}
	if e.tier >= ranks {
		p.listed += sign
	}
	if e.tier != noTier {
		was := a.usable > 0
		if a.usable += sign; p.OnUsable != nil && was != (a.usable > 0) {
			p.OnUsable(e.GetAddress(), !was)
		}
	}
}

// HasListed reports whether an instance that has not expired is usable.
func (p *Pool) HasListed() bool { return p.listed > 0 }

// At reports whether an instance with an address is listed, and whether one of those is usable or down.
func (p *Pool) At(address string) (listed, isUsable, down bool) {
	a := p.peers[address]
	if a == nil || a.expired != nil {
		return false, false, false
	}
	return true, a.usable > 0, a.down > 0
}

// Choose returns an eligible instance of the best tier, at random by weight, or nil. One that is suspended comes
// after all others.
func (p *Pool) Choose(now time.Time, eligible func(*conclavev1.Instance) bool) *conclavev1.Instance {
	p.wake(now)
	lowest := ranks
	if p.listed == 0 {
		lowest = 0
	}
	for _, sets := range [...]*[2 * ranks]weighted{&p.active, &p.resting} {
		for tier := lowest + ranks - 1; tier >= lowest; tier-- {
			if e := p.draw(&sets[tier], now, eligible); e != nil {
				if tier < ranks && !p.fallingBack {
					p.fallingBack = true
					p.onFallback()
				}
				return e.Instance
			}
		}
	}
	return nil
}

// wake makes the resting entries active that are no longer suspended, a few at a time.
func (p *Pool) wake(now time.Time) {
	for range min(len(p.waking), wakesPerChoice) {
		switch e := shift(&p.waking); {
		case e.set != &p.resting[e.tier]: // it was removed, or has expired
		case e.peer.suspended(now, p.patience()):
			p.waking = append(p.waking, e)
		default:
			e.set.remove(e)
			p.active[e.tier].add(e)
		}
	}
}

// draw takes the entries that it cannot return out of the set, so that it draws none of them twice.
func (p *Pool) draw(set *weighted, now time.Time, eligible func(*conclavev1.Instance) bool) (e *entry) {
	var skipped []*entry
	for e = set.draw(); e != nil; e = set.draw() {
		if !e.until.IsZero() && !now.Before(e.until) {
			p.remove(e)
		} else if set == &p.active[e.tier] && e.peer.suspended(now, p.patience()) {
			set.remove(e)
			p.resting[e.tier].add(e)
			p.waking = append(p.waking, e)
		} else if !eligible(e.Instance) {
			set.remove(e)
			skipped = append(skipped, e)
		} else {
			break
		}
	}
	for _, other := range skipped {
		set.add(other)
	}
	return e
}
