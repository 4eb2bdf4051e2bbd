package conformance

import (
	"sync/atomic"
	"syscall"
	"time"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// renewedTTL is for cases in which a renewal falls into a grace period of half the TTL.
const renewedTTL = 12 * time.Second

// attemptBreaks is for a fault that breaks the stream of one attempt. The nodes see no stream end.
func attemptBreaks(fault proxy.Handler) func(*rig) {
	return func(r *rig) {
		hold, streams := r.present(shortGrace, renewedTTL)
		var calls atomic.Int32
		r.Handle("WatchLease", func(c *proxy.Call) {
			if calls.Add(1) == 1 {
				fault(c)
			} else {
				noQuorum(c)
			}
		})
		streams[0].Intercept(shuttingDown)
		r.until("a second attempt", func() bool { return calls.Load() > 1 })
		streams[1].Intercept((*proxy.Call).Abort)
		hold.lostByDisconnect()
	}
}

// bothCut requires that a block has ended, or was reported, before its successor starts.
func bothCut(grant *grantKind, form string) func(*rig) {
	return func(r *rig) {
		r.withGrace(longGrace)
		s, streams := r.presentBlock(grant, form)
		s.compete(s.markSuccessor)
		r.until("the successor to wait", func() bool { return grant.awaited(r) })
		r.disconnect(streams)
		s.expires()
		s.reportsLoss()
	}
}

// breakCases are about rules 6 to 9.
var breakCases = map[string]func(*rig){
	// Rule 6.
	"Presence/ExplainedEnds": func(r *rig) {
		hold, streams := r.present(shortGrace, longTTL)
		r.Handle("WatchLease", noQuorum)
		streams.intercept(shuttingDown)
		hold.outlastsGrace(shortGrace)
		r.breakHold("m")
		r.Handle("WatchLease", nil)
		hold.event("lost") // a new stream checks the grants
	},

	// The nodes are at their limit of streams. One stream is broken, so a rejection must not break the other.
	"Presence/Overloaded": func(r *rig) {
		hold, streams := r.present(shortGrace, renewedTTL)
		r.Handle("WatchLease", overloaded)
		streams[0].Intercept(shuttingDown)
		r.until("a rejected attempt", func() bool { return len(r.attempts()) > 2 })
		streams[1].Cut()
		before := len(r.attempts())
		hold.outlastsGrace(shortGrace)
		r.require(len(r.attempts())-before <= 12, "%d attempts within about a second", len(r.attempts())-before)
		r.Handle("WatchLease", nil)
		r.attached()
		hold.outlastsGrace(shortGrace)
	},

	"Presence/UnexplainedEnds": func(r *rig) {
		hold, streams := r.present(shortGrace, longTTL)
		r.Handle("WatchLease", noQuorum)
		streams[0].Intercept(rejectWith(connect.CodeDeadlineExceeded, conclavev1.ErrorReason_ERROR_REASON_OUTCOME_UNKNOWN))
		streams[1].Intercept(rejectWith(connect.CodeFailedPrecondition, conclavev1.ErrorReason_ERROR_REASON_WRONG_STATE))
		hold.lostByDisconnect()
	},

	"Presence/ProxyError":       attemptBreaks((*proxy.Call).BadGateway),
	"Presence/AbandonedAttempt": attemptBreaks((*proxy.Call).Hang),

	"Presence/RefusedConnection": func(r *rig) {
		hold, streams := r.present(shortGrace, longTTL)
		r.Handle("WatchLease", noQuorum) // on a connection that is already open
		r.must(r.StopListening())
		streams[0].Intercept(shuttingDown)
		r.elapse(2 * moment)
		streams[1].Cut()
		hold.outlastsGrace(shortGrace)
	},

	// Rule 7.
	"Presence/BothCut/lock": bothCut(lockGrant, "plain"),
	"Presence/BothCut/term": bothCut(termGrant, "plain"),
	"Presence/BothCut/job":  bothCut(jobGrant, "plain"),

	"Presence/Reconnect": func(r *rig) {
		hold, streams := r.present(longGrace, longTTL)
		r.disconnect(streams)
		r.elapse(longGrace / 4)
		r.Handle("WatchLease", nil)
		hold.outlastsGrace(longGrace)
		r.until("streams at two nodes", func() bool { return !r.attached().shareNode() })
	},

	// Rule 3. Like Envoy at a response's time limit, the proxy cuts both streams, and delays the close of a
	// connection that the client may reuse.
	"Presence/TotalTimeout": func(r *rig) {
		hold, streams := r.present(longGrace, longTTL)
		for _, stream := range streams {
			stream.CutAtNodeThen(func(c *proxy.Call) {
				if c.KeepsAlive() {
					r.elapse(2 * longGrace)
				}
				c.Abort()
			})
		}
		hold.outlastsGrace(longGrace + time.Second) // the nodes may report the cut late
	},

	// The attachment has renewed the lease, so an open stream would keep the mutex for the whole TTL.
	"Presence/LateAttachment": func(r *rig) {
		hold, streams := r.present(longGrace, longTTL)
		arrived, deliver := r.holdConfirmations()
		streams.cut()
		r.await("an attachment", arrived)
		hold.lostByDisconnect()
		close(deliver)
		r.take("m")
		r.require(!hold.held(), "a lost hold has returned")
	},

	// Promise R7: the holder learns of the loss after it resumes, without any response.
	"Presence/CutWhilePaused": func(r *rig) {
		hold, streams := r.present(shortGrace, longTTL)
		r.start("stall", fields{"of": hold})
		r.stopped()
		r.elapse(shortGrace + moment)
		r.require(r.mutex("m").Hold != nil, "a pause has ended the session")
		r.Handle("", (*proxy.Call).Hang)
		streams.cut()
		r.take("m")
		r.must(r.driver.cmd.Process.Signal(syscall.SIGCONT))
		hold.lostByDisconnect()
	},

	// Rule 8. The next renewal comes within the grace period, and no later one gets a response.
	"Presence/CutAtTheNodes": func(r *rig) {
		hold, streams := r.present(renewedTTL/2, renewedTTL)
		r.Handle("RenewLease", func(c *proxy.Call) {
			res := c.Fetch()
			if renewed, _ := res.Message.(*conclavev1.RenewLeaseResponse); renewed.GetDisconnected() {
				r.Handle("RenewLease", (*proxy.Call).Hang)
			}
			c.Reply(res)
		})
		streams[0].CutAtNode()
		streams[1].CutAtNode()
		hold.displaced()
	},

	// The client knows of this disconnect, and has attached again when the response arrives.
	"Presence/DisconnectedRenewal": func(r *rig) {
		hold, streams := r.present(renewedTTL/2, renewedTTL)
		expires := time.Now().Add(renewedTTL)
		arrived, deliver := make(chan struct{}), make(chan struct{})
		var delayed atomic.Bool
		r.Handle("RenewLease", func(c *proxy.Call) {
			res := c.Fetch()
			if renewed, ok := res.Message.(*conclavev1.RenewLeaseResponse); ok {
				if delayed.Swap(true) {
					c.Hang()
				}
				renewed.Disconnected, renewed.Ttl = true, nil
				close(arrived)
				r.wait(deliver)
			}
			c.Reply(res)
		})
		r.await("a renewal", arrived)
		before := len(r.attempts())
		r.disconnect(streams)
		r.until("the client to notice both ends", func() bool {
			indexes := make(map[uint32]bool)
			for _, c := range r.attempts()[before:] {
				indexes[presenceOf(c).GetIndex()] = true
			}
			return len(indexes) == len(streams)
		})
		r.Handle("WatchLease", nil)
		r.attached()
		close(deliver)
		r.elapse(moment)
		r.require(hold.held(), "the report of a known disconnect has ended the session")
		r.elapse(time.Until(expires))
		r.require(!hold.held(), "the renewal or an attachment has extended hold-until")
	},

	// Rule 9.
	"Presence/TimeToStop": bothCut(lockGrant, "never"),

	"Presence/ExitOnLoss": func(r *rig) {
		r.withGrace(longGrace, "DRIVER_EXIT_ON_LOSS=1")
		s, streams := r.presentBlock(lockGrant, "never")
		r.disconnect(streams)
		s.exitsFirst()
	},

	"Presence/ExitAfterClose": func(r *rig) {
		r.withGrace(longGrace, "DRIVER_EXIT_ON_LOSS=1")
		s, streams := r.presentBlock(lockGrant, "never")
		r.start("close", fields{"of": s.operation}).response()
		streams.cut()
		s.exitsFirst()
	},
}
