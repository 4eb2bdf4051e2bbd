package mutex

import (
	"fmt"
	"math"
	"slices"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// This file finds waits that could never end. A cycle of sessions that wait for each other is not yet
// a deadlock: one session may serve many tasks at a time, each with locks of its own. So a request
// says which holds last until its wait has ended, and only those count.

// A wait with a timeout ends by itself, and a wait that was not read counts as ending too. So no wait is rejected
// that could have ended, and a cycle may be missed where more waits than these are connected.
const (
	maxGraphWaits   = 1000 // waits
	maxWaitersAhead = 100  // in the same queue
	// maxCycleSteps limits how many waiters one request examines, from format 9 on.
	maxCycleSteps = 10_000
)

// checkCycle rejects a request that would wait forever, because the holders that block it
// wait for a hold that it keeps.
func checkCycle(tx core.Tx, at string, w *storagev1.MutexWaiterRecord) *logv1.Refusal {
	caller := &blocked{&core.Queued[*storagev1.MutexWaiterRecord]{Ticket: core.NewestTicket, Waiter: w}, at}
	if !mayCloseCycle(tx, caller) {
		return nil
	}
	g := readWaitGraph(tx, caller)
	if g.reduce(); g.waits[0].ends {
		return nil
	}
	cycle := g.shortestCycle()
	if cycle == nil && core.Since(tx, core.Format15) { // the caller waits for a deadlock of others
		return nil
	}
	return &logv1.Refusal{Reason: logv1.Reason_REASON_DEADLOCK, Detail: describeCycle(cycle), Circle: cycle}
}

// mayCloseCycle rules out most requests without reading their wait-for graph.
func mayCloseCycle(tx core.Tx, caller *blocked) bool {
	keeps := caller.Waiter.GetKeeps()
	if slices.ContainsFunc(keeps, func(hold *logv1.HoldRef) bool {
		return slices.Contains(caller.wants(), hold.GetName()) || loadMutex(tx, hold.GetName()).Waiting > 0
	}) {
		return true
	}
	// A multi-lock is queued at only one of its mutexes, so it may need a kept mutex that has no waiters.
	return len(keeps) > 0 && core.Since(tx, core.Format15) && slices.ContainsFunc(caller.wants(), func(name string) (kept bool) {
		scanKeptTickets(tx, name, func(int64, string) bool {
			kept = true
			return false
		})
		return kept
	})
}

// A blocked wait, and the mutex in whose queue it waits.
type blocked struct {
	*core.Queued[*storagev1.MutexWaiterRecord]
	at string
}

// wants returns the mutexes that a wait needs before it ends.
func (b *blocked) wants() []string { return wantedBy(b.Waiter, b.at) }

// keeping returns the first hold of a mutex that lasts until the wait has ended, nil if there is none.
func (b *blocked) keeping(name string) *logv1.HoldRef {
	for _, hold := range b.Waiter.GetKeeps() {
		if hold.GetName() == name {
			return hold
		}
	}
	return nil
}

// waitGraph is the wait-for graph of one request. It starts from the state in which all holds
// have ended except those that its waits keep. A wait that can be granted then ends, and releases
// what it keeps. The waits that remain are deadlocked.
//
// Releasing a hold never blocks a wait, so the result does not depend on the order, and each
// record is read about once.
type waitGraph struct {
	r       core.Tx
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
	// current is its record, and remaining has only the holds that are still kept.
	current, remaining *storagev1.MutexRecord
	holds              map[uint32]*graphHold
	keepers            []*graphWait
	demands            []*graphDemand // those that are not met yet
	pending            bool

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
func readWaitGraph(tx core.Tx, caller *blocked) *waitGraph {
	g := &waitGraph{r: tx, waits: []*graphWait{{blocked: caller}}, mutexes: map[string]*graphMutex{}, limits: map[string]int64{}, steps: math.MaxInt}
	if core.Since(tx, core.Format9) {
		g.steps = maxCycleSteps
	}
	seen := map[int64]bool{}
	for i := 0; i < len(g.waits); i++ {
		w := g.waits[i]
		for _, name := range w.wants() {
			if g.mutexes[name] == nil {
				g.addMutex(name)
				g.addKeepers(name, seen)
			}
			m, d := g.mutexes[name], g.demand(name, w.Queued)
			if d.canceled && name != w.at {
				continue // it gets its turn where it is queued
			}
			d.wait, d.overtakes = w, d.part.GetUnits() > 0 && sharesAlready(tx, name, w.Waiter)
			m.demands, m.lastTicket = append(m.demands, d), max(m.lastTicket, w.Ticket)
			w.unmet++
		}
	}
	for _, w := range g.waits {
		for _, hold := range w.Waiter.GetKeeps() {
			if m := g.mutexes[hold.GetName()]; m != nil && (core.Since(tx, core.Format15) || w.keeping(m.name) == hold) {
				g.keep(w, m, hold)
			}
		}
	}
	return g
}

func (g *waitGraph) addMutex(name string) {
	m := &graphMutex{name: name, current: loadMutex(g.r, name), remaining: &storagev1.MutexRecord{}, pending: true}
	if m.current.Limit > 0 { // a limit of 0 is a pause, which an administrator ends
		m.remaining.Limited, m.remaining.Limit = m.current.Limited, m.current.Limit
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
			if p := mutexWaiters.Find(g.r, at, ticket); g.unbounded(p) {
				g.waits = append(g.waits, &graphWait{blocked: &blocked{p, at}})
			}
		}
		return len(g.waits) < maxGraphWaits
	})
}

// step reports whether one more waiter may be examined. A waiter that is not examined blocks nobody.
func (g *waitGraph) step() bool {
	g.steps--
	return g.steps >= 0
}

// unbounded reports whether only a grant ends a wait.
func (g *waitGraph) unbounded(p *core.Queued[*storagev1.MutexWaiterRecord]) bool {
	return p.Waiter.UntilMs == 0 && core.LeaseAlive(g.r, p.Waiter.LeaseId)
}

// awaitsCancel reports whether a waiter exceeds a limit that was lowered, and so is canceled at its turn.
func (g *waitGraph) awaitsCancel(w *storagev1.MutexWaiterRecord) bool {
	return core.Since(g.r, core.Format15) && slices.ContainsFunc(w.GetParts(), func(part *logv1.LockPart) bool {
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

func (g *waitGraph) demand(name string, p *core.Queued[*storagev1.MutexWaiterRecord]) *graphDemand {
	d := &graphDemand{ticket: p.Ticket, part: partOf(name, p.Waiter), upgrades: p.Waiter.GetUpgrades(), canceled: g.awaitsCancel(p.Waiter)}
	if d.upgrades != 0 {
		d.own = loadShare(g.r, name, d.upgrades-1).GetUnits()
	}
	return d
}

// keep records that a hold lasts until a wait ends, if the hold is current.
func (g *waitGraph) keep(w *graphWait, m *graphMutex, ref *logv1.HoldRef) {
	m.keepers = append(m.keepers, w)
	if checkHold(g.r, m.current, ref) != nil {
		return
	}
	hold := m.holds[ref.GetSlot()]
	if hold == nil {
		hold = &graphHold{mutex: m, slot: ref.GetSlot()}
		if m.holds == nil {
			m.holds = map[uint32]*graphHold{}
		}
		m.holds[hold.slot] = hold
		if m.remaining.LeaseId = m.current.LeaseId; m.current.LeaseId == 0 {
			hold.units = loadShare(g.r, m.name, hold.slot).Units
			m.remaining.Used += hold.units
			if m.current.Upgradable == hold.slot+1 {
				m.remaining.Upgradable = m.current.Upgradable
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
		m.remaining.LeaseId = 0
		m.remaining.Used -= hold.units
		if m.remaining.Upgradable == hold.slot+1 {
			m.remaining.Upgradable = 0
		}
		if !m.pending {
			g.pending, m.pending = append(g.pending, m), true
		}
	}
}

// fits reports whether the holds that are still kept leave capacity for a waiter. An upgrade needs
// all holds but its own to end. No waiter gets a turn during an exclusive hold, even to be canceled.
func (m *graphMutex) fits(d *graphDemand) bool {
	if d.canceled {
		return m.remaining.LeaseId == 0
	}
	if d.upgrades == 0 {
		return fits(m.remaining, d.part)
	}
	own := int64(0)
	if m.remaining.Upgradable == d.upgrades {
		own = d.own
	}
	return m.remaining.LeaseId == 0 && m.remaining.Used == own
}

// blockedAhead reports whether a waiter before a ticket does not fit.
func (g *waitGraph) blockedAhead(m *graphMutex, ticket int64) bool {
	if !m.aheadRead {
		m.aheadRead = true
		before := 0
		mutexWaiters.Scan(g.r, m.name, func(p *core.Queued[*storagev1.MutexWaiterRecord]) bool {
			if before++; p.Ticket >= m.lastTicket || before > maxWaitersAhead || !g.step() {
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

// shortestCycle returns the shortest cycle of stuck waits through the caller's.
func (g *waitGraph) shortestCycle() []*logv1.Blocked {
	type step struct {
		*graphWait
		from *step
		by   string // the mutex that the previous step waits for
	}
	caller := g.waits[0]
	steps, seen, asked := []*step{{graphWait: caller}}, map[*graphWait]bool{}, map[string]bool{}
	for i := 0; i < len(steps); i++ {
		for _, name := range steps[i].wants() {
			if asked[name] {
				continue
			}
			asked[name] = true
			if caller.keeping(name) != nil {
				cycle := []*logv1.Blocked{}
				waits := name
				for s := steps[i]; s != nil; s = s.from {
					holds := s.by
					if s.from == nil {
						holds = name
					}
					cycle = append(cycle, &logv1.Blocked{Card: s.Waiter.Card, LeaseId: s.Waiter.LeaseId, Holds: holds, WaitsFor: waits})
					waits = s.by
				}
				slices.Reverse(cycle)
				return cycle
			}
			for _, w := range g.mutexes[name].keepers {
				if !w.ends && !seen[w] {
					seen[w] = true
					steps = append(steps, &step{w, steps[i], name})
				}
			}
		}
	}
	return nil
}

// describeCycle describes the first five waits of a cycle.
func describeCycle(cycle []*logv1.Blocked) string {
	var parts []string
	for i, b := range cycle {
		if i == 5 {
			parts = append(parts, fmt.Sprintf("and %d more", len(cycle)-i))
			break
		}
		who := b.GetCard().GetIdentity()
		if i == 0 {
			who = "the caller"
		}
		if who == "" {
			who = fmt.Sprintf("session %d", b.GetLeaseId())
		}
		parts = append(parts, fmt.Sprintf("%s holds %q and waits for %q", who, b.GetHolds(), b.GetWaitsFor()))
	}
	return strings.Join(parts, "; ")
}
