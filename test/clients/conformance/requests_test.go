package conformance

import (
	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// requestCases are about requests and grants that would otherwise outlast their callers (promises R10 and R12).
var requestCases = map[string]func(*rig){
	// The block delays the revocation of the session that both share.
	"Shared/CloseCancelsWaits": func(r *rig) {
		s := cell{grant: lockGrant, form: "never"}.begin(r, fields{"ttl_ms": longTTL})
		r.require(s.entered(), "the block was rejected")
		r.take("m")
		wait := r.start("lock", fields{"name": "m", "ttl_ms": longTTL})
		r.waiters("m", 1)
		r.start("close", fields{"of": s.operation})
		wait.fails()
		r.waiters("m", 0)
		r.require(r.mutex(resource).Hold != nil, "the lock was released while its code was running")
	},

	"CancelAfterAnInternalError": func(r *rig) {
		r.Handle("AcquireMutex", func(c *proxy.Call) {
			if res := c.Fetch(); res.Message == nil {
				c.Reply(res)
				return
			}
			c.Reject(connect.CodeInternal, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_INTERNAL})
		})
		r.start("lock", fields{"name": "m", "session": r.session(longTTL)}).fails()
		r.take("m")
	},

	"Enclosed/OwnTerm": func(r *rig) {
		cell{grant: termGrant, form: "waiting"}.begin(r, fields{"name": inner, "value": "term", "ttl_ms": longTTL}).fails("DEADLOCK")
	},

	// The application never resigns.
	"Shared/LostTermFreesItsSession": func(r *rig) {
		term := r.start("campaign", fields{"name": resource, "ttl_ms": ttl})
		term.ok()
		termGrant.interrupt(r)
		term.event("lost")
		r.elapse(ttl * 3 / 4)
		r.require(len(r.Calls("RevokeLease")) == 0, "the session was revoked while the successor had to wait")
		r.until("the idle session to be closed", func() bool { return len(r.Calls("RevokeLease")) > 0 })
	},
}
