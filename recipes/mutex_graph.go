package recipes

import (
	"math"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// waitGraph is the wait-for graph of one request. It starts from the state in which all holds
// have ended except those that its waits keep. A wait that can be granted then ends, and releases
// what it keeps. The waits that remain are deadlocked.
//
// Releasing a hold never blocks a wait, so the result does not depend on the order, and each
// record is read about once.
type waitGraph struct {
	r       Tx
	waits   []*graphWait // the caller's first
	mutexes map[string]*graphMutex
	pending []*graphMutex    // those with demands to check
	steps   int              // how many more waiters may be examined
	limits  map[string]int64 // of the mutexes that awaitsCancel has read
}

// graphWait is a wait without a timeout, or the caller's.
type graphWait struct {
	*blocked
	holds []*graphHold
	unmet int // how many of its mutexes it cannot get yet
	ends  bool
}

// graphHold is a current hold that waits keep.
type graphHold struct {
	mutex   *graphMutex
	slot    uint32
	units   int64
	keepers int
}

// graphMutex is a mutex that a wait of the graph wants.
type graphMutex struct {
	name string
	// now is its record, and later has only the holds that are still kept.
	now, later *storagev1.MutexRecord
	holds      map[uint32]*graphHold
	keepers    []*graphWait
	demands    []*graphDemand // those that are not met yet
	pending    bool

	// ahead has the first waiters without a timeout, from the first that does not fit.
	ahead     []*graphDemand
	aheadRead bool
	// lastTicket is the highest ticket of the demands.
	lastTicket int64
}

// graphDemand is what one waiter wants of one mutex.
type graphDemand struct {
	wait   *graphWait // nil for a waiter that is only ahead of others
	ticket int64
	part   *logv1.LockPart
	// upgrades is as in the waiter's record, and own the units of the share that it upgrades.
	upgrades uint32
	own      int64
	// overtakes is set if the waiter shares the mutex already, and so passes the other waiters.
	overtakes bool
	// canceled is set if the waiter needs only its turn, at which it is canceled.
	canceled bool
}

// readWaitGraph reads the caller's wait, the waits without a timeout that keep something that it
// wants, and so on.
func readWaitGraph(tx Tx, caller *blocked) *waitGraph {
	g := &waitGraph{r: tx, waits: []*graphWait{{blocked: caller}}, mutexes: map[string]*graphMutex{}, limits: map[string]int64{}, steps: math.MaxInt}
	if since(tx, format9) {
		g.steps = maxCircleSteps
	}
	seen := map[int64]bool{}
	for i := 0; i < len(g.waits); i++ {
		w := g.waits[i]
		for _, name := range w.wants() {
			if g.mutexes[name] == nil {
				g.addMutex(name)
				g.addKeepers(name, seen)
			}
			m, d := g.mutexes[name], g.demand(name, w.place)
			if d.canceled && name != w.at {
				continue // it gets its turn where it is queued
			}
			d.wait, d.overtakes = w, d.part.GetUnits() > 0 && sharesAlready(tx, name, w.waiter)
			m.demands, m.lastTicket = append(m.demands, d), max(m.lastTicket, w.ticket)
			w.unmet++
		}
	}
	for _, w := range g.waits {
		for _, hold := range w.waiter.GetKeeps() {
			if m := g.mutexes[hold.GetName()]; m != nil && (since(tx, format15) || w.keeping(m.name) == hold) {
				g.keep(w, m, hold)
			}
		}
	}
	return g
}

func (g *waitGraph) addMutex(name string) {
	m := &graphMutex{name: name, now: loadMutex(g.r, name), later: &storagev1.MutexRecord{}, pending: true}
	if m.now.Limit > 0 { // a limit of 0 is a pause, which an administrator ends
		m.later.Limited, m.later.Limit = m.now.Limited, m.now.Limit
	}
	g.mutexes[name], g.pending = m, append(g.pending, m)
}

// addKeepers adds the waits that keep a hold of a mutex. seen has the tickets that were read.
func (g *waitGraph) addKeepers(name string, seen map[int64]bool) {
	scanKeptTickets(g.r, name, func(ticket int64, at string) bool {
		if !g.step() {
			return false
		}
		if !seen[ticket] {
			seen[ticket] = true
			if p := mutexLine.find(g.r, at, ticket); g.unbounded(p) {
				g.waits = append(g.waits, &graphWait{blocked: &blocked{p, at}})
			}
		}
		return len(g.waits) < maxCircle
	})
}

// step reports whether one more waiter may be examined. One that is not examined blocks nobody.
func (g *waitGraph) step() bool {
	g.steps--
	return g.steps >= 0
}

// unbounded reports whether only a grant ends a wait.
func (g *waitGraph) unbounded(p *place[*storagev1.MutexWaiterRecord]) bool {
	return p.waiter.UntilMs == 0 && leaseExists(g.r, p.waiter.LeaseId)
}

// awaitsCancel reports whether a waiter exceeds a limit that was lowered, and so is canceled at its turn.
func (g *waitGraph) awaitsCancel(w *storagev1.MutexWaiterRecord) bool {
	return since(g.r, format15) && slices.ContainsFunc(w.GetParts(), func(part *logv1.LockPart) bool {
		if part.GetUnits() <= 1 {
			return false // saves reading the mutex
		}
		limit, read := g.limits[part.GetName()]
		if !read {
			limit = loadMutex(g.r, part.GetName()).Limit
			g.limits[part.GetName()] = limit
		}
		return exceeds(part, limit)
	})
}

func (g *waitGraph) demand(name string, p *place[*storagev1.MutexWaiterRecord]) *graphDemand {
	d := &graphDemand{ticket: p.ticket, part: partOf(name, p.waiter), upgrades: p.waiter.GetUpgrades(), canceled: g.awaitsCancel(p.waiter)}
	if d.upgrades != 0 {
		d.own = loadShare(g.r, name, d.upgrades-1).GetUnits()
	}
	return d
}

// keep records that a hold lasts until a wait ends, if the hold is current.
func (g *waitGraph) keep(w *graphWait, m *graphMutex, ref *logv1.HoldRef) {
	m.keepers = append(m.keepers, w)
	if checkHold(g.r, m.now, ref) != nil {
		return
	}
	hold := m.holds[ref.GetSlot()]
	if hold == nil {
		hold = &graphHold{mutex: m, slot: ref.GetSlot()}
		if m.holds == nil {
			m.holds = map[uint32]*graphHold{}
		}
		m.holds[hold.slot] = hold
		if m.later.LeaseId = m.now.LeaseId; m.now.LeaseId == 0 {
			hold.units = loadShare(g.r, m.name, hold.slot).Units
			m.later.Used += hold.units
			if m.now.Upgradable == hold.slot+1 {
				m.later.Upgradable = m.now.Upgradable
			}
		}
	}
	hold.keepers++
	w.holds = append(w.holds, hold)
}

// reduce ends the waits that can end. It stops early when the caller's does.
func (g *waitGraph) reduce() {
	for len(g.pending) > 0 && !g.waits[0].ends {
		m := g.pending[0]
		g.pending, m.pending = g.pending[1:], false
		m.demands = slices.DeleteFunc(m.demands, func(d *graphDemand) bool {
			if !m.fits(d) || !d.overtakes && g.blockedAhead(m, d.ticket) {
				return false
			}
			if d.wait.unmet--; d.wait.unmet == 0 {
				g.end(d.wait)
			}
			return true
		})
	}
}

// end ends a wait, and releases the holds that no other wait keeps.
func (g *waitGraph) end(w *graphWait) {
	w.ends = true
	for _, hold := range w.holds {
		if hold.keepers--; hold.keepers > 0 {
			continue
		}
		m := hold.mutex
		m.later.LeaseId = 0
		m.later.Used -= hold.units
		if m.later.Upgradable == hold.slot+1 {
			m.later.Upgradable = 0
		}
		if !m.pending {
			g.pending, m.pending = append(g.pending, m), true
		}
	}
}

// fits reports whether the holds that are still kept leave room for a waiter. An upgrade needs
// all holds but its own to end. No waiter gets a turn during an exclusive hold, even to be canceled.
func (m *graphMutex) fits(d *graphDemand) bool {
	if d.canceled {
		return m.later.LeaseId == 0
	}
	if d.upgrades == 0 {
		return fits(m.later, d.part)
	}
	own := int64(0)
	if m.later.Upgradable == d.upgrades {
		own = d.own
	}
	return m.later.LeaseId == 0 && m.later.Used == own
}

// blockedAhead reports whether a waiter before a ticket does not fit.
func (g *waitGraph) blockedAhead(m *graphMutex, ticket int64) bool {
	if !m.aheadRead {
		m.aheadRead = true
		before := 0
		mutexLine.scan(g.r, m.name, func(p *place[*storagev1.MutexWaiterRecord]) bool {
			if before++; p.ticket >= m.lastTicket || before > maxBefore || !g.step() {
				return false
			}
			if g.unbounded(p) {
				m.ahead = append(m.ahead, g.demand(m.name, p))
			}
			return true
		})
	}
	for len(m.ahead) > 0 && m.fits(m.ahead[0]) {
		m.ahead = m.ahead[1:]
	}
	return len(m.ahead) > 0 && m.ahead[0].ticket < ticket
}
