package conformance

import (
	"slices"
	"time"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

func deny(c *proxy.Call, reason conclavev1.ErrorReason) {
	c.Reject(connect.CodePermissionDenied, &conclavev1.ErrorInfo{Reason: reason})
}

// addUserAgain responds from now on as a cluster does after the driver's user was deleted and added
// again: the client IDs and sessions that were used so far belong to another user. The user itself
// stays, because other cases share it.
func (r *rig) addUserAgain() {
	type identified interface{ GetRequestId() *conclavev1.RequestId }
	type inSession interface{ GetLeaseId() int64 }
	former := make(map[any]bool)
	for _, c := range r.Calls("") {
		if req, ok := c.Request.(identified); ok && req.GetRequestId() != nil {
			former[req.GetRequestId().GetClient()] = true
		}
		if req, ok := c.Request.(inSession); ok && req.GetLeaseId() != 0 {
			former[req.GetLeaseId()] = true
		}
	}
	r.Handle("", func(c *proxy.Call) {
		if req, ok := c.Request.(identified); ok && former[req.GetRequestId().GetClient()] {
			deny(c, conclavev1.ErrorReason_ERROR_REASON_NOT_OWNER)
		} else if req, ok := c.Request.(inSession); ok && former[req.GetLeaseId()] {
			deny(c, conclavev1.ErrorReason_ERROR_REASON_NOT_OWNER)
		} else {
			c.Pass()
		}
	})
}

// deniedAfterTheGrant loses the response with a grant, and denies some methods from then on. The session
// must not keep the mutex.
func deniedAfterTheGrant(r *rig, cancel bool, denied ...string) (session *operation) {
	session = r.session(ttl)
	arrived, deliver := r.delay("AcquireMutex")
	lock := r.start("lock", fields{"name": "m", "session": session})
	r.await("the grant", arrived)
	r.denyAll(denied...)
	if cancel {
		lock.cancel()
	} else {
		deliver <- false
	}
	lock.fails()
	r.take("m")
	return session
}

// deniedWait resends a wait for the mutex m, and denies it from then on. The session has the returned hold too.
func deniedWait(r *rig, with fields) (other *operation) {
	session := r.session(ttl)
	other = r.start("lock", fields{"name": "other", "session": session})
	other.ok()
	rival := r.take("m")
	with["name"], with["session"] = "m", session
	wait := r.start("lock", with)
	r.waiters("m", 1)
	r.denyAll("AcquireMutex", "AcquireLocks")
	r.Reset()
	wait.fails("PERMISSION_DENIED")
	r.waiters("m", 0)
	r.must(rival.Unlock(r.brief()))
	r.take("m")
	return other
}

func (r *rig) denyAll(methods ...string) {
	for _, method := range methods {
		r.Handle(method, func(c *proxy.Call) { deny(c, conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED) })
	}
}

// keepsItsSession requires that a hold outlasts the cleanup of another request in its session.
func (o *operation) keepsItsSession() {
	o.elapse(time.Second)
	o.never("lost")
	o.stillHolds()
}

// releaseAfterALoss breaks the first of two locks under a block, and denies each release that names one of some locks.
// Their session has the returned hold too, if the client shares sessions.
func releaseAfterALoss(r *rig, denied ...string) (other *operation) {
	other = r.acquired("other", blockTTL)
	s := cell{grant: locksGrant, form: "plain"}.begin(r, nil)
	r.require(s.entered(), "the block was rejected")
	r.Handle("ReleaseLocks", func(c *proxy.Call) {
		if slices.ContainsFunc(c.Request.(*conclavev1.ReleaseLocksRequest).GetHolds(), func(hold *conclavev1.HoldRef) bool {
			return slices.Contains(denied, hold.GetName())
		}) {
			deny(c, conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED)
		} else {
			c.Pass()
		}
	})
	r.breakHold(resource)
	s.fails()
	r.take(resource + "-2")
	return other
}

// userCases are about changes to the client's user.
var userCases = map[string]func(*rig){
	"DeniedResend": func(r *rig) {
		deniedAfterTheGrant(r, false, "AcquireMutex", "CancelRequest", "ReleaseMutex").lostByNow()
	},
	"DeniedRelease": func(r *rig) { deniedAfterTheGrant(r, true, "CancelRequest", "ReleaseMutex").lostByNow() },

	"DeniedWait":       func(r *rig) { deniedWait(r, fields{}).keepsItsSession() },
	"DeniedSharedWait": func(r *rig) { deniedWait(r, fields{"shared": true}).keepsItsSession() },
	// A cancellation needs no permission, and also releases a grant that needed no wait.
	"DeniedResendOfAGrant": func(r *rig) { deniedAfterTheGrant(r, false, "AcquireMutex", "ReleaseMutex").never("lost") },

	"DeniedReleaseOfALostLock": func(r *rig) { releaseAfterALoss(r, resource).keepsItsSession() },
	"DeniedReleaseAfterALoss":  func(r *rig) { releaseAfterALoss(r, resource, resource+"-2") },

	// The caller has left, so only the client can keep its session from holding the mutex forever.
	"DeniedBackgroundRelease": func(r *rig) {
		session := releasingInBackground(r)
		r.Handle("ReleaseMutex", func(c *proxy.Call) { deny(c, conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED) })
		r.take("m")
		session.lostByNow()
	},

	"LockAfterBackgroundRelease": func(r *rig) {
		again := r.start("lock", fields{"name": "m", "session": releasingInBackground(r)})
		r.elapse(ttl / 4)
		r.Handle("ReleaseMutex", (*proxy.Call).Pass)
		again.ok()
	},

	"UserAddedAgain": func(r *rig) {
		r.do("add", fields{"name": "c"})
		r.do("release", fields{"of": r.lock(longTTL)})
		r.addUserAgain()
		r.do("add", fields{"name": "c"})
		r.counted(2)
		r.lock(longTTL)
	},

	// A new request ID would apply the write twice.
	"UserAddedAgainDuringAWrite": func(r *rig) {
		r.do("add", fields{"name": "c"})
		arrived, deliver := r.delay("AddCounter")
		add := r.start("add", fields{"name": "c"})
		r.await("the write", arrived)
		r.addUserAgain()
		r.Handle("AddCounter", nil)
		deliver <- false
		add.fails("OUTCOME_UNKNOWN")
		r.do("add", fields{"name": "c"})
		r.counted(3)
	},
}

// releasingInBackground returns a session whose release of the mutex m has timed out, and is being retried.
func releasingInBackground(r *rig) *operation {
	session := r.session(ttl)
	hold := r.start("lock", fields{"name": "m", "session": session})
	hold.ok()
	r.Handle("ReleaseMutex", func(c *proxy.Call) {
		c.Reject(connect.CodeResourceExhausted, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_OVERLOADED})
	})
	r.start("release", fields{"of": hold}).fails()
	return session
}
