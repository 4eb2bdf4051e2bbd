package pipeline

import (
	"sync"

	"github.com/conclavehq/conclave/internal/net/budget"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// load counts the unanswered calls of a stream.
type load struct {
	mu           sync.Mutex
	freed        sync.Cond
	calls, bytes int
	closed       bool
	// node is what all streams share.
	node *budget.Budget
	// claims has the calls that count toward their namespace's share of node, by ID. It is nil under an
	// ordinary load.
	claims map[uint64]budget.Claim
}

func (l *load) init(node *budget.Budget) { l.freed.L, l.node = &l.mu, node }

// add waits until the stream has room, and divides the calls into those that the node admits and the
// others, which do not count. open is false if the stream has ended.
func (l *load) add(calls []*conclavev1.Call, procedures table) (admitted, rejected []*conclavev1.Call, open bool) {
	bytes := 0
	for _, call := range calls {
		bytes += len(call.GetRequest())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.closed && l.calls > 0 && (l.calls+len(calls) > maxCalls || l.bytes+bytes > maxBytes) {
		l.freed.Wait()
	}
	if l.closed {
		return nil, nil, false
	}
	if l.node.ReserveUncounted(len(calls), bytes) {
		l.calls, l.bytes = l.calls+len(calls), l.bytes+bytes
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

// claimLocked adds a call if its namespace may use the node's budget.
func (l *load) claimLocked(call *conclavev1.Call, procedure *Procedure) bool {
	request := call.GetRequest()
	claim, ok := l.node.ReserveFor(len(request), func() string { return procedure.share(request) })
	if !ok {
		return false
	}
	if l.claims == nil {
		l.claims = make(map[uint64]budget.Claim)
	}
	l.claims[call.GetCallId()].ReleaseShare() // if the client reuses an ID
	l.claims[call.GetCallId()] = claim
	l.calls, l.bytes = l.calls+1, l.bytes+len(request)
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

func (l *load) removeLocked(calls, bytes int) {
	l.calls -= calls
	l.bytes -= bytes
	if !l.closed {
		l.node.Release(calls, bytes)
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
		l.node.Release(l.calls, l.bytes) // what nobody will hear of
	}
	for _, claim := range l.claims {
		claim.ReleaseShare()
	}
	l.closed, l.claims = true, nil
	l.freed.Signal()
}
