package mutex

import (
	"slices"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// The limits of GetWaitGraph.
const (
	maxConnectedMutexes = 100
	maxContendedMutexes = 1000
	maxGraphEdges       = 5000
	// maxGraphSteps limits the holders, waiters and owned items that are read in all.
	maxGraphSteps = 50_000
)

// graphReader collects the result of GetWaitGraph. Unlike the deadlock check, it also counts a
// wait that is not separate as a wait of all holds of its session.
type graphReader struct {
	r       core.Reader
	visible *queryv1.Visible
	result  *queryv1.GetWaitGraphResult
	limit   int
	steps   int
	added   map[string]bool
	edges   map[graphEdge]bool
}

// graphEdge identifies a wait by its ticket, and a mutex that is held during it.
type graphEdge struct {
	holds  string
	ticket int64
}

// GetWaitGraph returns the mutexes that the named mutex's holders wait for, and the mutexes whose holders wait for it,
// directly or not.
// Without a name, it returns all mutexes with waiters.
func GetWaitGraph(r core.Reader, q *queryv1.GetWaitGraph) (*queryv1.GetWaitGraphResult, *logv1.Refusal) {
	g := &graphReader{
		r: r, visible: q.GetVisible(), result: &queryv1.GetWaitGraphResult{}, limit: maxConnectedMutexes, steps: maxGraphSteps,
		added: map[string]bool{}, edges: map[graphEdge]bool{},
	}
	if q.GetName() == "" {
		g.limit = maxContendedMutexes
		g.addContended()
		for _, node := range g.result.Mutexes {
			g.waitsOfHolders(node.Mutex.Name)
		}
		return g.result, nil
	}
	g.add(q.GetName())
	whole, _ := GetMutex(r, &queryv1.GetMutex{Name: q.GetName(), Waiters: maxGraphFanOut})
	g.result.Mutexes[0].Mutex = whole.Mutex
	g.follow(q.GetName(), g.waitsOfHolders)
	g.follow(q.GetName(), g.holdsOfWaiters)
	return g.result, nil
}

// addContended adds the mutexes with waiters. It reads one waiter of each, and no other mutex.
func (g *graphReader) addContended() {
	table := keys.Prefix(g.r.Namespace(), keys.MutexWaiter)
	for from, end := table, keys.After(table); ; {
		name := ""
		core.ScanVisible(g.r, g.visible, from, end, func(key, _ []byte) bool {
			name, _, _ = keys.ReadName(key[len(table):])
			return false
		})
		if name == "" || !g.add(name) {
			return
		}
		from = keys.After(mutexWaiters.Prefix(g.r, name))
	}
}

// follow adds the mutexes that next leads to, breadth first.
func (g *graphReader) follow(first string, next func(name string) []string) {
	seen := map[string]bool{first: true}
	for pending := []string{first}; len(pending) > 0; pending = pending[1:] {
		for _, name := range next(pending[0]) {
			if !seen[name] && g.add(name) {
				seen[name], pending = true, append(pending, name)
			}
		}
	}
}

// add adds a mutex if it is new, and returns false if the graph is full.
func (g *graphReader) add(name string) bool {
	if g.added[name] {
		return true
	}
	if len(g.added) == g.limit {
		g.result.Truncated = true
		return false
	}
	node := &queryv1.WaitGraphMutex{Mutex: mutexInfo(g.r, name, loadMutex(g.r, name))}
	if node.Mutex.Waiting > 0 {
		if head := mutexWaiters.Head(g.r, name); head != nil {
			node.WaitedSinceMs = head.Waiter.GetCard().GetSinceMs()
		}
		node.Mutex.AnyOf = anyOf(g.r, node.Mutex)
	}
	g.added[name], g.result.Mutexes = true, append(g.result.Mutexes, node)
	return true
}

// step reports whether one more entry of a list may be read, of which *read have been.
func (g *graphReader) step(read *int) bool {
	*read, g.steps = *read+1, g.steps-1
	if *read > maxGraphFanOut || g.steps < 0 {
		g.result.Truncated = true
		return false
	}
	return true
}

// connect adds an edge, and returns false if it is hidden or the graph is full.
func (g *graphReader) connect(holds, waitsFor string, p *core.Queued[*storagev1.MutexWaiterRecord]) bool {
	// A holder that waits for its own mutex is upgrading, or asks for another share.
	if p == nil || holds == waitsFor || !core.IsVisible(g.visible, holds) || !core.IsVisible(g.visible, waitsFor) {
		return false
	}
	if edge := (graphEdge{holds, p.Ticket}); !g.edges[edge] {
		if len(g.edges) == maxGraphEdges {
			g.result.Truncated = true
			return false
		}
		g.edges[edge] = true
		g.result.Waits = append(g.result.Waits, &logv1.Blocked{Holds: holds, WaitsFor: waitsFor, LeaseId: p.Waiter.LeaseId, Card: p.Waiter.Card})
	}
	return true
}

// waitsOfHolders adds the edges from a mutex, and returns where they lead.
func (g *graphReader) waitsOfHolders(name string) (targets []string) {
	wait := func(at string, ticket int64, keeps bool) {
		if p := mutexWaiters.Find(g.r, at, ticket); p != nil && (keeps || !p.Waiter.Separate) && g.connect(name, at, p) {
			targets = append(targets, at)
		}
	}
	var holders []int64
	if m := loadMutex(g.r, name); m.LeaseId != 0 {
		holders = append(holders, m.LeaseId)
	} else if sharers := 0; m.Used > 0 {
		scanShares(g.r, name, func(_ uint32, share *storagev1.MutexShareRecord) bool {
			if share.LeaseId != 0 && !slices.Contains(holders, share.LeaseId) {
				holders = append(holders, share.LeaseId)
			}
			return g.step(&sharers)
		})
	}
	for _, leaseID := range holders {
		for _, p := range g.ownedItems(leaseID, ownedMutexWait, ownedAsk) {
			wait(p.Name, p.Ticket, false)
		}
	}
	keepers := 0
	scanKeptTickets(g.r, name, func(ticket int64, at string) bool {
		wait(at, ticket, true)
		return g.step(&keepers)
	})
	return targets
}

// holdsOfWaiters adds the edges to a mutex, and returns those of their sources that have waiters.
func (g *graphReader) holdsOfWaiters(name string) (sources []string) {
	waiters := 0
	mutexWaiters.Scan(g.r, name, func(w *core.Queued[*storagev1.MutexWaiterRecord]) bool {
		if !g.step(&waiters) {
			return false
		}
		var holds []string
		if !w.Waiter.Separate {
			for _, p := range g.ownedItems(w.Waiter.LeaseId, ownedMutex, ownedShare) {
				holds = append(holds, p.Name)
			}
		}
		for _, kept := range w.Waiter.GetKeeps() {
			if CheckHeld(g.r, kept) == nil {
				holds = append(holds, kept.GetName())
			}
		}
		for _, held := range holds {
			if g.connect(held, name, w) && loadMutex(g.r, held).Waiting > 0 {
				sources = append(sources, held)
			}
		}
		return true
	})
	return sources
}

// ownedItems returns the first owned items of some kinds of a session.
func (g *graphReader) ownedItems(leaseID int64, kinds ...core.OwnedKind) (found []core.OwnedItem) {
	read := 0
	for _, kind := range kinds {
		prefix := core.OwnedKey(g.r, leaseID, kind, nil)
		g.r.Scan(prefix, keys.After(prefix), func(key, _ []byte) bool {
			if !g.step(&read) {
				return false
			}
			found = append(found, core.ReadOwnedItem(g.r, key[len(prefix)-1:]))
			return true
		})
	}
	return found
}
