package pipeline

import (
	"sync"

	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// load counts the unanswered calls of a stream, and their cost.
type load struct {
	mu          sync.Mutex
	freed       sync.Cond
	calls, cost int
	closed      bool
	// node is what all streams share.
	node *budget.Node
	// claims has the calls that count toward their namespace's share of node, by ID. It is nil under an
	// ordinary load.
	claims map[uint64]budget.Claim
}

func (l *load) init(node *budget.Node) { l.freed.L, l.node = &l.mu, node }

// costOf returns the cost of a call until it is answered.
func (l *load) costOf(call *conclavev1.Call, procedure *Procedure) int {
	if procedure.Call != nil && !procedure.Waits {
		return l.node.Call(budget.TaskBytes, len(call.GetRequest()))
	}
	return l.node.Call(budget.CallBytes, len(call.GetRequest()))
}

// add waits until the stream has room, and divides the calls into those that the node admits and the
// others, which do not count. open is false if the stream has ended.
//
// A stream may have a quarter of the node's memory for calls. If the node is full, a stream first waits for its
// own calls, so that only those without any are rejected.
func (l *load) add(calls []*conclavev1.Call, procedures table) (admitted, rejected []*conclavev1.Call, open bool) {
	cost, holders, shared := 0, true, &l.node.Calls
	for _, call := range calls {
		procedure := procedures.find(call.GetProcedure())
		cost, holders = cost+l.costOf(call, procedure), holders && procedure.Holder
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.closed && l.calls > 0 && (l.calls+len(calls) > maxCalls || l.cost+cost > shared.Size()/4 || !holders && !shared.Fits(cost)) {
		l.freed.Wait()
	}
	if l.closed {
		return nil, nil, false
	}
	if shared.ReserveUncounted(cost) {
		l.calls, l.cost = l.calls+len(calls), l.cost+cost
		return calls, nil, true
	}
	for _, call := range calls {
		if l.claimLocked(call, procedures.find(call.GetProcedure())) {
			admitted = append(admitted, call)
		} else {
			rejected = append(rejected, call)
		}
	}
	return admitted, rejected, true
}

// claimLocked adds a call if its namespace may use the node's budget, or if it keeps or releases something.
func (l *load) claimLocked(call *conclavev1.Call, procedure *Procedure) bool {
	request, cost := call.GetRequest(), l.costOf(call, procedure)
	claim, ok := l.node.Calls.ReserveFor(cost, func() string { return procedure.share(request) })
	if !ok && procedure.holds(request) {
		claim, ok = l.node.Calls.ReserveHolder(cost)
	}
	if !ok {
		return false
	}
	if l.claims == nil {
		l.claims = make(map[uint64]budget.Claim)
	}
	l.claims[call.GetCallId()].ReleaseShare() // if the client reuses an ID
	l.claims[call.GetCallId()] = claim
	l.calls, l.cost = l.calls+1, l.cost+cost
	return true
}

// removeWaiting removes a call that goes on to wait.
func (l *load) removeWaiting(call openCall) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unclaimLocked(call.id)
	l.removeLocked(1, call.size)
}

// removeAnswered removes the calls whose answers were sent.
func (l *load) removeAnswered(sent []*answers) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range sent {
		for i := 0; i < len(a.replies) && l.claims != nil; i++ {
			l.unclaimLocked(a.replies[i].GetCallId())
		}
		l.removeLocked(a.calls, a.size)
	}
}

func (l *load) unclaimLocked(id uint64) {
	l.claims[id].ReleaseShare()
	if delete(l.claims, id); len(l.claims) == 0 {
		l.claims = nil
	}
}

func (l *load) removeLocked(calls, cost int) {
	l.calls -= calls
	l.cost -= cost
	if !l.closed {
		l.node.Calls.Release(cost)
	}
	l.freed.Signal()
}

// lone reports whether the stream has no more than one open call, besides one whose answer may be
// with the caller already.
func (l *load) lone() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.calls <= 2
}

func (l *load) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.node.Calls.Release(l.cost) // what nobody will hear of
	}
	for _, claim := range l.claims {
		claim.ReleaseShare()
	}
	l.closed, l.claims = true, nil
	l.freed.Signal()
}
