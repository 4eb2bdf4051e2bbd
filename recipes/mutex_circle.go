package recipes

import (
	"fmt"
	"slices"
	"strings"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	storagev1 "github.com/conclavehq/conclave/proto/gen/conclave/storage/v1"
)

// This file finds waits that could never end. A circle of sessions that wait for each other is
// none yet: one session may serve many tasks at a time, each with locks of its own. So a request
// says which holds last until its wait has ended, and only those count.
//
// A wait with a bound ends by itself, and so does whatever was not read. So no wait is refused
// that could have ended, and a circle may be missed where more waits than these hang together.
const (
	maxCircle = 1000 // waits
	maxBefore = 100  // in the same line
	// maxCircleSteps limits how many waiters one request examines, from format 9 on.
	maxCircleSteps = 10_000
)

// A blocked wait, and the mutex in whose line it stands.
type blocked struct {
	*place[*storagev1.MutexWaiterRecord]
	at string
}

// wants returns the mutexes that a wait needs before it ends.
func (b *blocked) wants() []string { return wantedBy(b.waiter, b.at) }

// keeping returns the first hold of a mutex that lasts until the wait has ended, nil if there is none.
func (b *blocked) keeping(name string) *logv1.HoldRef {
	for _, hold := range b.waiter.GetKeeps() {
		if hold.GetName() == name {
			return hold
		}
	}
	return nil
}

func keptKey(r Reader, name string, ticket int64) []byte {
	return keys.I64(keys.Name(keys.Prefix(r.Namespace(), keys.MutexKept), name), ticket)
}

// rememberKeeps records for each mutex that a waiter keeps in whose line it stands.
func rememberKeeps(tx Tx, at string, p *place[*storagev1.MutexWaiterRecord]) {
	for _, hold := range p.waiter.GetKeeps() {
		tx.Set(keptKey(tx, hold.GetName(), p.ticket), []byte(at))
	}
}

func forgetKeeps(tx Tx, p *place[*storagev1.MutexWaiterRecord]) {
	for _, hold := range p.waiter.GetKeeps() {
		tx.Delete(keptKey(tx, hold.GetName(), p.ticket))
	}
}

// scanKept visits the waits that keep a hold of a mutex.
func scanKept(r Reader, name string, visit func(*blocked) bool) {
	scanKeptTickets(r, name, func(ticket int64, at string) bool {
		return visit(&blocked{mutexLine.find(r, at, ticket), at})
	})
}

// scanKeptTickets visits the ticket of each of those waits, and the mutex that it waits for.
func scanKeptTickets(r Reader, name string, visit func(ticket int64, at string) bool) {
	prefix := keys.Name(keys.Prefix(r.Namespace(), keys.MutexKept), name)
	r.Scan(prefix, keys.After(prefix), func(key, value []byte) bool {
		return visit(columnI64(key[len(prefix):]), string(value))
	})
}

// ownHolds returns the holds that are current and the caller's: nobody can say what others keep.
func ownHolds(r Reader, holds []*logv1.HoldRef) (own []*logv1.HoldRef) {
	for _, hold := range holds {
		m := loadMutex(r, hold.GetName())
		if checkHold(r, m, hold) == nil && checkOwner(r, holderOf(r, m, hold), false) == nil {
			own = append(own, hold)
		}
	}
	return own
}

// checkCircle refuses a request that would wait in the line of a mutex for ever, because whoever
// it waits for waits for a hold that it keeps.
func checkCircle(tx Tx, at string, w *storagev1.MutexWaiterRecord) *logv1.Refusal {
	caller := &blocked{&place[*storagev1.MutexWaiterRecord]{ticket: newest, waiter: w}, at}
	if !mayCloseCycle(tx, caller) {
		return nil
	}
	g := readWaitGraph(tx, caller)
	if g.reduce(); g.waits[0].ends {
		return nil
	}
	circle := g.wayBack()
	if circle == nil && since(tx, format15) { // the caller waits for a deadlock of others
		return nil
	}
	return &logv1.Refusal{Reason: logv1.Reason_REASON_DEADLOCK, Detail: describeCircle(circle), Circle: circle}
}

// mayCloseCycle rules out most requests without reading their wait-for graph.
func mayCloseCycle(tx Tx, caller *blocked) bool {
	keeps := caller.waiter.GetKeeps()
	if slices.ContainsFunc(keeps, func(hold *logv1.HoldRef) bool {
		return slices.Contains(caller.wants(), hold.GetName()) || loadMutex(tx, hold.GetName()).Waiting > 0
	}) {
		return true
	}
	// A multi-lock is queued at only one of its mutexes, so it may need a kept one that has no waiters.
	return len(keeps) > 0 && since(tx, format15) && slices.ContainsFunc(caller.wants(), func(name string) (kept bool) {
		scanKeptTickets(tx, name, func(int64, string) bool {
			kept = true
			return false
		})
		return kept
	})
}

// wayBack returns the shortest circle of stuck waits through the caller's.
func (g *waitGraph) wayBack() []*logv1.Blocked {
	type step struct {
		*graphWait
		from *step
		by   string // what the one before waits for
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
				circle := []*logv1.Blocked{}
				waits := name
				for s := steps[i]; s != nil; s = s.from {
					holds := s.by
					if s.from == nil {
						holds = name
					}
					circle = append(circle, &logv1.Blocked{Card: s.waiter.Card, LeaseId: s.waiter.LeaseId, Holds: holds, WaitsFor: waits})
					waits = s.by
				}
				slices.Reverse(circle)
				return circle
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

// describeCircle names the first few of a circle.
func describeCircle(circle []*logv1.Blocked) string {
	var parts []string
	for i, b := range circle {
		if i == 5 {
			parts = append(parts, fmt.Sprintf("and %d more", len(circle)-i))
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
