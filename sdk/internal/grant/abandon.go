package grant

import (
	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// LeaveToExpire makes Abandon do nothing. That is for a session under which unknown code may run, and for a lease
// whose ID another session may have by now.
func (s *Session) LeaveToExpire() { s.settled.Store(true) }

// Abandon gives up the holds, terms and partitions of a closed session that cannot be revoked, once all code under it has
// ended (promise R14). It does so in the background, and retries until the client is closed.
func (s *Session) Abandon() {
	if !s.shared.Lapsed.Has(s.id, s.Card.GetHost(), s.Card.GetPid()) || s.settled.Swap(true) {
		return
	}
	s.Blocks.afterAllCode(func() { s.client.Start(s.sendAbandon) })
}

// sendAbandon calls AbandonLease. Repeating that is harmless, as for a read.
func (s *Session) sendAbandon() {
	c := s.client
	_, err := call.Retry(c.Ctx, &call.Attempts{Client: c, Effect: call.Reads, Optional: true}, procedures.AbandonLease,
		&conclavev1.AbandonLeaseRequest{Namespace: c.NamespaceAddress(), LeaseId: s.id})
	if err != nil {
		c.Log.Debug("session: its grants end when it expires", "session", s.id, "error", err)
	}
}

// afterAllCode calls f once no function runs under a grant, however long that has outlasted its time to stop.
func (all *Blocks) afterAllCode(f func()) {
	all.mu.Lock()
	running := all.running > 0
	if running {
		all.afterCode = f
	}
	all.mu.Unlock()
	if !running {
		f()
	}
}

// codeEndedLocked counts the end of a block's function, and returns what to call without the lock, or nil.
func (all *Blocks) codeEndedLocked() (then func()) {
	if all.running--; all.running == 0 {
		then, all.afterCode = all.afterCode, nil
	}
	return then
}
