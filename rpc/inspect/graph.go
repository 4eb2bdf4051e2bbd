package inspect

import (
	"slices"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// A hold with waiters is stuck once it has lasted stuckFactor times as long as the mean of those that were released
// among the last eight within recentHolds, twice as long as the longest of them, and minStuck. Without any, it must have been waited
// for during firstStuck.
const (
	stuckFactor = 10
	minStuck    = 10 * time.Second
	firstStuck  = 10 * time.Minute
	recentHolds = 50 * time.Hour
)

// Graph is a wait-for graph of mutexes. An edge means that a holder of one waits for another.
type Graph struct {
	Revision int64
	// Locks begins with the named mutex, if there is one.
	Locks     []*Lock
	Waits     []*logv1.Blocked
	Truncated bool
}

// Lock is a mutex in a Graph.
type Lock struct {
	*queryv1.MutexInfo
	// WaitedSinceMs is when its first waiter began to wait.
	WaitedSinceMs int64
	// Blocked counts its waiters, and those of the mutexes that wait for it, directly or not.
	Blocked int64
	// Usual is the mean of its recent holds. It is only set if HasUsual is.
	Usual    time.Duration
	HasUsual bool
	Stuck    bool

	waitsFor []*Lock
	// sessions has the sessions of its holders that wait, and for which locks.
	sessions map[int64][]*Lock
	// deadlocked is set if its first waiter depends on a wait-for cycle.
	deadlocked bool
}

// Root reports whether no holder of the lock waits for another one.
func (l *Lock) Root() bool { return len(l.waitsFor) == 0 }

// Graph reads the graph around a mutex or, without a name, that of all mutexes with waiters.
func (r *Reader) Graph(name string, now time.Time) *Graph {
	answer := r.Ask(&queryv1.Query{Body: &queryv1.Query_GetWaitGraph{GetWaitGraph: &queryv1.GetWaitGraph{Name: name}}})
	g := newGraph(answer.GetGetWaitGraph())
	g.Revision = answer.GetRevision()
	recent := &queryv1.GetHistory{Form: queryv1.GetHistory_FORM_TOTALS, Things: []logv1.Thing{logv1.Thing_THING_MUTEX}, SinceMs: now.Add(-recentHolds).UnixMilli(), Complete: true}
	for _, l := range g.Locks {
		if l.GetWaiting() > 0 && (name != "" || since(l.GetHold().GetCard().GetSinceMs(), now) > minStuck) { // an overview needs only the stuck ones
			recent.Names, recent.Limit = append(recent.Names, l.GetName()), recent.Limit+1
		}
	}
	if len(recent.Names) == 0 {
		return g
	}
	tallies := make(map[string]*logv1.HistoryTally)
	for _, total := range r.HistoryIfKnown(recent).GetRecords() {
		tallies[total.GetName()] = total.GetTally()
	}
	for _, l := range g.Locks {
		if l.GetWaiting() > 0 {
			l.judge(tallies[l.GetName()], now)
		}
	}
	return g
}

func newGraph(read *queryv1.GetWaitGraphResult) *Graph {
	g, byName := &Graph{Waits: read.GetWaits(), Truncated: read.GetTruncated()}, make(map[string]*Lock)
	for _, node := range read.GetMutexes() {
		l := &Lock{MutexInfo: node.GetMutex(), WaitedSinceMs: node.GetWaitedSinceMs(), sessions: make(map[int64][]*Lock)}
		g.Locks, byName[l.GetName()] = append(g.Locks, l), l
	}
	for _, wait := range g.Waits {
		from, to := byName[wait.GetHolds()], byName[wait.GetWaitsFor()]
		if from == nil || to == nil {
			continue
		}
		if from.sessions[wait.GetLeaseId()] = append(from.sessions[wait.GetLeaseId()], to); !slices.Contains(from.waitsFor, to) {
			from.waitsFor = append(from.waitsFor, to)
		}
	}
	g.findDeadlocked()
	for _, l := range g.Locks {
		for _, reached := range l.Reach() {
			reached.Blocked += l.GetWaiting()
		}
	}
	return g
}

// findDeadlocked assumes that all locks are deadlocked, and then clears those that can be released. One
// blocked holder blocks a waiter that needs the whole lock. A semaphore is blocked only by all its holders.
func (g *Graph) findDeadlocked() {
	waitedBy := make(map[*Lock][]*Lock)
	for _, l := range g.Locks {
		l.deadlocked = true
		for _, next := range l.waitsFor {
			waitedBy[next] = append(waitedBy[next], l)
		}
	}
	for pending := slices.Clone(g.Locks); len(pending) > 0; pending = pending[1:] {
		l, blocked := pending[0], int32(0)
		if !l.deadlocked {
			continue
		}
		for _, targets := range l.sessions {
			if slices.ContainsFunc(targets, func(next *Lock) bool { return next.deadlocked }) {
				blocked++
			}
		}
		if blocked < max(1, l.GetAnyOf()) {
			l.deadlocked, pending = false, append(pending, waitedBy[l]...)
		}
	}
}

// Reach returns the lock and those that it waits for, directly or not, the closest first.
func (l *Lock) Reach() []*Lock {
	reached, seen := []*Lock{l}, map[*Lock]bool{l: true}
	for i := 0; i < len(reached); i++ {
		for _, next := range reached[i].waitsFor {
			if !seen[next] {
				seen[next], reached = true, append(reached, next)
			}
		}
	}
	return reached
}

// Cycles returns disjoint cycles that some locks are in or wait for. In a cycle, each lock waits for
// the next, and the last for the first. It omits the cycles that another holder of a semaphore can end.
func Cycles(from ...*Lock) (cycles [][]*Lock) {
	const onPath, done = 1, 2
	state, inCycle := make(map[*Lock]int), make(map[*Lock]bool)
	var path []*Lock
	var visit func(*Lock)
	visit = func(l *Lock) {
		if !l.deadlocked {
			return
		}
		switch state[l] {
		case onPath:
			if cycle := path[slices.Index(path, l):]; !slices.ContainsFunc(cycle, func(l *Lock) bool { return inCycle[l] }) {
				cycles = append(cycles, slices.Clone(cycle))
				for _, member := range cycle {
					inCycle[member] = true
				}
			}
		case 0:
			state[l], path = onPath, append(path, l)
			for _, next := range l.waitsFor {
				visit(next)
			}
			state[l], path = done, path[:len(path)-1]
		}
	}
	for _, l := range from {
		visit(l)
	}
	return cycles
}

// judge compares the current hold with recent ones, which may be nil.
func (l *Lock) judge(recent *logv1.HistoryTally, now time.Time) {
	held := since(l.GetHold().GetCard().GetSinceMs(), now)
	stuck := min(held, since(l.WaitedSinceMs, now)) > firstStuck
	if released := recent.GetCount() - recent.GetLost(); released > 0 {
		l.Usual, l.HasUsual = time.Duration(recent.GetHeldMs()/released)*time.Millisecond, true
		stuck = held > max(stuckFactor*l.Usual, 2*time.Duration(recent.GetLongestHoldMs())*time.Millisecond, minStuck)
	}
	l.Stuck = stuck && l.GetHold().GetLeaseId() != 0
}
