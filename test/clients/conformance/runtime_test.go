package conformance

import (
	"context"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

const (
	// closeLimit is the time that closing a session may take during an outage.
	closeLimit = 8 * time.Second
	// stopLimit is that of a loop, which first tries to give up its grant for the client's request timeout.
	stopLimit = 17*time.Second + closeLimit
)

// waitsFor is a cell whose block waits for its code in a way that a cancellation ends. Other signals end no wait.
func waitsFor(grant *grantKind, form, ending string) func(*rig) {
	return func(r *rig) {
		c := cell{grant, "elsewhere", ending}
		if r.client.cancels {
			c.form = form
		}
		c.play(r)
	}
}

// endsInAnOutage requires that an operation ends soon after the cluster has become unavailable.
func (r *rig) endsInAnOutage(limit time.Duration, end func() *operation) {
	r.Handle("", noQuorum)
	r.Reset()
	ctx, cancel := context.WithTimeout(r.ctx, limit)
	defer cancel()
	_, ended := end().next(ctx, "")
	r.require(ended, "it has not ended within %v", limit)
}

func (o *operation) canceled() *operation {
	o.cancel()
	return o
}

// runtimeCases are about what a client shares with the application and its runtime.
var runtimeCases = map[string]func(*rig){
	"SignalEndsNoWait/job/task/signal":      waitsFor(jobGrant, "task", "signal"),
	"SignalEndsNoWait/term/task/partition":  waitsFor(termGrant, "task", "partition"),
	"SignalEndsNoWait/lock/task/close":      waitsFor(lockGrant, "task", "close"),
	"SignalEndsNoWait/lock/executor/signal": waitsFor(lockGrant, "executor", "signal"),

	// A copy of the process that repeats the ID of a GrantLease would get the same session.
	"SessionHasItsOwnClientID": func(r *rig) {
		for _, ttl := range []time.Duration{longTTL, 2 * longTTL} {
			r.do("release", fields{"of": r.lock(ttl)})
		}
		users := make(map[string]*proxy.Call)
		for _, call := range r.Calls("") {
			request, ok := call.Request.(interface{ GetRequestId() *conclavev1.RequestId })
			if !ok || request.GetRequestId() == nil {
				continue
			}
			id := request.GetRequestId().GetClient()
			if first := users[id]; first != nil {
				r.require(first.Method != "GrantLease" && call.Method != "GrantLease", "%s and %s have the same client ID", first.Method, call.Method)
			}
			users[id] = call
		}
	},

	"ForkWithoutHooks": func(r *rig) {
		hold := r.lock(longTTL)
		r.streaming("WatchLease")
		r.do("add", fields{"name": "c"})
		r.require(!r.do("fork", fields{"of": hold, "name": "c", "direct": true}).Held, "the child has inherited the hold")
		r.do("add", fields{"name": "c"})
		r.counted(3)
		r.require(hold.held() && r.mutex("m").Hold != nil, "the parent has lost its hold")
	},

	// The renewals need new connections, also to a node that the client has not called before.
	"BusyApplication": func(r *rig) {
		pipe, ttl := filepath.Join(r.t.TempDir(), "pipe"), r.failoverTTL()
		r.must(syscall.Mkfifo(pipe, 0o600))
		r.restart("CONCLAVE_ENDPOINTS=" + strings.ReplaceAll(strings.Join(r.URLs, ","), "127.0.0.1", "localhost"))
		s := cell{grant: lockGrant, form: "busy"}.begin(r, fields{"ttl_ms": ttl, "value": pipe})
		r.require(s.entered(), "the block was rejected")
		r.until("a renewal", func() bool { return len(r.Calls("RenewLease")) > 0 })
		r.Freeze(r.Calls("RenewLease")[0].Node)
		r.elapse(ttl + ttl/4)
		r.require(!s.happened("signaled") && r.mutex(resource).Hold != nil, "the hold was lost")
	},

	"GreenThreads": func(r *rig) {
		r.restart("DRIVER_GEVENT=1")
		s := cell{grant: lockGrant, form: "blocking"}.begin(r, nil)
		r.require(s.entered(), "the block was rejected")
		r.until("a warning that names gevent", func() bool { return r.driver.wrote("gevent") })
	},

	"BoundedClose/session": func(r *rig) {
		session := r.session(longTTL)
		r.endsInAnOutage(closeLimit, func() *operation { return r.start("release", fields{"of": session}) })
	},

	"BoundedClose/term": func(r *rig) {
		leader := r.start("lead", fields{"name": "e", "value": "v", "ttl_ms": longTTL})
		leader.event("elected")
		r.endsInAnOutage(stopLimit, leader.canceled)
	},

	"BoundedClose/candidate": func(r *rig) {
		_, err := r.rival().Election(resource).Campaign(r.brief(), "rival")
		r.must(err)
		candidate := r.start("lead", fields{"name": resource, "value": "v", "ttl_ms": longTTL})
		r.until("the campaign", func() bool { return termGrant.awaited(r) })
		r.endsInAnOutage(stopLimit, candidate.canceled)
	},

	"BoundedClose/job": func(r *rig) {
		r.enqueue()
		worker := r.start("work", fields{"name": "q", "concurrency": 2, "claim_ms": longTTL, "grace_ms": grace, "ttl_ms": longTTL})
		worker.event("job")
		r.endsInAnOutage(stopLimit, worker.canceled)
	},

	// Only the response to the resignation reports the handover.
	"LeaderFailsAfterALoss": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		s := cell{grant: termGrant, form: "plain"}.begin(r, fields{"ttl_ms": longTTL})
		s.event("enter")
		termGrant.interrupt(r)
		r.do("finish", fields{"of": s.operation, "value": "declined"})
		s.event("enter")
	},

	"WorkerOutlastsItsClaims": func(r *rig) {
		r.enqueue()
		r.start("work", fields{"name": "q", "concurrency": 1, "claim_ms": time.Minute}).event("job")
		got := r.Calls("GrantLease")[0].Request.(*conclavev1.GrantLeaseRequest).GetTtl().AsDuration()
		r.require(got == time.Minute, "the session's TTL is %v", got)
		r.require(r.Calls("ClaimJobs")[0].Request.(*conclavev1.ClaimJobsRequest).GetConfirms(), "the claim does not set confirms")
	},
}
