package explain

import (
	"fmt"
	"slices"
	"strings"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/inspect"
	"github.com/conclavehq/conclave/rpc/inspect/sentence"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

func (e *Explainer) mutex() {
	g := e.Reader.Graph(e.name, e.Now)
	if len(g.Locks) == 0 {
		return
	}
	e.out.Graph, e.out.Revision = waitGraph(g), g.Revision
	m := g.Locks[0].MutexInfo
	if b := m.GetLastBreak(); b.GetTimedOut() {
		defer e.say(0, "{} lost mutex {} at {} by its time limit: {}",
			b.GetHolder(), translate.ResourceRef(logv1.Thing_THING_MUTEX, e.name), sentence.Time(b.GetAtMs()), b.GetReason())
	}
	if m.GetHold() == nil && m.GetWaiting() == 0 && m.GetDelayedForMs() == 0 {
		return
	}
	e.holders(0, m)
	for _, w := range m.GetWaiters() {
		e.say(1, "{} has been waiting since {}, at position {}", w.GetCard(), began(w.GetCard()), w.GetPosition())
		for _, part := range w.GetParts() {
			if part.GetName() != e.name {
				e.say(2, "it also needs mutex {}", translate.ResourceRef(logv1.Thing_THING_MUTEX, part.GetName()))
			}
		}
	}
	if m.GetHold() != nil {
		e.say(0, "to force its release: {}", sentence.Command("mutex break", "--reason TEXT", e.name))
	}
}

func waitGraph(g *inspect.Graph) *conclavev1.WaitGraph {
	out := &conclavev1.WaitGraph{
		Locks: translate.Each(g.Locks, translate.LockNode), Waits: translate.Each(g.Waits, translate.Blocked), Truncated: g.Truncated,
	}
	for _, wait := range out.Waits {
		if wait.Card != nil {
			wait.Card.Labels = nil
		}
	}
	for _, l := range g.Locks[0].Reach()[1:] {
		if l.Root() {
			out.RootBlockers = append(out.RootBlockers, l.GetName())
		}
	}
	if cycles := inspect.Cycles(g.Locks[0]); len(cycles) > 0 {
		out.Cycle = translate.Each(cycles[0], (*inspect.Lock).GetName)
	}
	return out
}

// holders describes the holders of a mutex and their waits.
func (e *Explainer) holders(depth int, m *queryv1.MutexInfo) {
	ref, holds := translate.ResourceRef(logv1.Thing_THING_MUTEX, m.GetName()), m.GetSharers()
	if len(holds) == 0 && m.GetHold() != nil {
		holds = append(holds, m.GetHold())
	}
	if m.GetAnyOf() > 1 {
		defer func(before int) { e.cycleFrom = before }(e.cycleFrom)
		e.cycleFrom = len(e.path)
	}
	for _, hold := range holds {
		if hold.GetLeaseId() == 0 {
			e.say(depth, "a slot of mutex {} waits for its former holder {} to stop; to end that: {}",
				ref, hold.GetCard(), sentence.Command("mutex break", fmt.Sprintf("--slot %d --now --reason TEXT", hold.GetSlot()), m.GetName()))
			continue
		}
		e.say(depth, "mutex {} is held by {} since {}, and expires in {} unless renewed",
			ref, hold.GetCard(), began(hold.GetCard()), sentence.Millis(max(0, hold.GetExpiresInMs())))
		e.timeLimit(depth+1, hold.GetTimeLimitMs(), hold.GetTimeLeftMs())
		e.waits(depth+1, hold.GetLeaseId(), hold.GetCard(), hold.GetWaitsFor())
	}
	switch {
	case m.GetDelayedForMs() > 0:
		e.say(depth, "mutex {} waits up to {} for its last holder to stop, whose hold was lost or broken; to end that: {}",
			ref, sentence.Millis(m.GetDelayedForMs()), sentence.Command("mutex break", "--now --reason TEXT", m.GetName()))
	case len(holds) == 0:
		e.say(depth, "mutex {} is free", ref)
	}
}

// target is a resource that a session waits for.
type target struct {
	thing logv1.Thing
	name  string
}

// session returns a session's possessions, or nil if it has ended or is hidden from the caller.
func (e *Explainer) session(leaseID int64) *queryv1.ListPossessionsResult {
	return e.ask(&queryv1.Query{Body: &queryv1.Query_ListPossessions{
		ListPossessions: &queryv1.ListPossessions{LeaseId: leaseID, Limit: maxListed},
	}}, logv1.Reason_REASON_LEASE_NOT_FOUND, logv1.Reason_REASON_NOT_OWNER).GetListPossessions()
}

// waits describes the resources that a session waits for, and their holders. A nested command waits
// with its own session; mutexes lists those waits.
func (e *Explainer) waits(depth int, leaseID int64, card *logv1.Card, mutexes []string) {
	switch i := slices.Index(e.path, leaseID); {
	case i >= e.cycleFrom && i < len(e.path)-1: // a session that waits for itself may have several tasks
		e.say(depth, "{} is listed above: this is a wait-for cycle", card)
		return
	case i >= 0:
		e.say(depth, "{} is listed above", card)
		return
	}
	e.path = append(e.path, leaseID)
	defer func() { e.path = e.path[:len(e.path)-1] }()
	var targets []target
	add := func(t target) {
		if !slices.Contains(targets, t) {
			targets = append(targets, t)
		}
	}
	for _, name := range mutexes {
		add(target{logv1.Thing_THING_MUTEX, name})
	}
	session := e.session(leaseID)
	if lease := session.GetLease(); lease.GetDisconnected() {
		e.say(depth, "{} is disconnected, and its session expires in {} unless it reconnects", card, sentence.Millis(lease.GetRemainingMs()))
	}
	for _, p := range session.GetPossessions() {
		if p.GetWaits() {
			add(target{p.GetThing(), string(p.GetName())})
		}
	}
	for _, t := range targets {
		e.say(depth, "{} waits for {} {}", card, strings.ToLower(strings.TrimPrefix(t.thing.String(), "THING_")), translate.ResourceRef(t.thing, t.name))
		if e.reads(t.thing, t.name) {
			e.awaited(depth+1, t)
		}
	}
}

// awaited describes why a resource is not available.
func (e *Explainer) awaited(depth int, t target) {
	switch t.thing {
	case logv1.Thing_THING_MUTEX:
		answer := e.ask(&queryv1.Query{Body: &queryv1.Query_GetMutex{GetMutex: &queryv1.GetMutex{Name: t.name, Waiters: maxListed}}})
		e.holders(depth, answer.GetGetMutex().GetMutex())
	case logv1.Thing_THING_ELECTION:
		e.leader(depth, e.getElection(t.name))
	case logv1.Thing_THING_BARRIER:
		for _, r := range e.getBarrier(t.name).GetRounds() {
			if !r.GetBegun() {
				text := "barrier {} waits for more parties: {} of {} have entered"
				if r.GetInside() == r.GetParties() {
					text = "barrier {} waits for renewals that show that no party was restarted: {} of {} have entered"
				}
				e.say(depth, text, translate.ResourceRef(t.thing, t.name), r.GetInside(), r.GetParties())
			}
		}
	case logv1.Thing_THING_COUNTER:
		e.count(depth, e.getCounter(t.name))
	}
}

func (e *Explainer) getElection(name string) *queryv1.ElectionInfo {
	return e.ask(&queryv1.Query{Body: &queryv1.Query_GetElection{
		GetElection: &queryv1.GetElection{Name: name, Candidates: maxListed},
	}}).GetGetElection().GetElection()
}

func (e *Explainer) election() {
	info := e.getElection(e.name)
	if info.GetLastHandOverTimedOut() {
		defer e.say(0, "an earlier term of election {} ended by its time limit: {}",
			translate.ResourceRef(logv1.Thing_THING_ELECTION, e.name), info.GetLastHandOverReason())
	}
	if info.GetLeader() == nil && info.GetWaiting() == 0 {
		return
	}
	e.leader(0, info)
	for _, c := range info.GetCandidates() {
		e.say(1, "{} has been a candidate since {}, priority {}", c.GetCard(), began(c.GetCard()), c.GetPriority())
	}
	if info.GetLeader() != nil {
		e.say(0, "to end the term: {}", sentence.Command("election resign", "--reason TEXT", e.name))
	}
}

func (e *Explainer) leader(depth int, info *queryv1.ElectionInfo) {
	ref, l := translate.ResourceRef(logv1.Thing_THING_ELECTION, info.GetName()), info.GetLeader()
	if left := info.GetDelayedForMs(); left > 0 {
		e.say(depth, "election {} waits up to {} for its last leader to stop after a handover; to end that: {}",
			ref, sentence.Millis(left), sentence.Command("election resign", "--now --reason TEXT", info.GetName()))
		return
	}
	if l == nil {
		e.say(depth, "election {} has no leader", ref)
		return
	}
	e.say(depth, "election {} is led by {} since {}, and expires in {} unless renewed",
		ref, l.GetCard(), began(l.GetCard()), sentence.Millis(max(0, l.GetExpiresInMs())))
	e.timeLimit(depth+1, l.GetTimeLimitMs(), l.GetTimeLeftMs())
	e.waits(depth+1, l.GetLeaseId(), l.GetCard(), nil)
}

// timeLimit describes the time limit of a hold or a term, if it has one.
func (e *Explainer) timeLimit(depth int, limitMS, leftMS int64) {
	if limitMS > 0 {
		e.say(depth, "it reaches its time limit of {} in {} unless extended", sentence.Millis(limitMS), sentence.Millis(leftMS))
	}
}
