package conformance

import (
	"errors"
	"slices"
	"time"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// enter begins a block of the driver's shared object for the mutex "m".
func (r *rig) enter(with fields) *operation {
	with["name"] = "m"
	block := r.start("enter", with)
	block.ok()
	return block
}

// stillHolds requires that the driver and the cluster agree that a hold is current.
func (o *operation) stillHolds() {
	o.require(o.held(), "the hold of a running block has ended")
	o.do("put", fields{"key": "k", "value": "v", "guard": o})
}

// lockInSession makes the driver hold the mutex "m" in a session that outlasts the hold.
func (r *rig) lockInSession(session *operation) *operation {
	hold := r.start("lock", fields{"name": "m", "session": session})
	hold.ok()
	return hold
}

// committed reports whether the key of a commit request exists.
func (r *rig) committed() bool {
	_, err := r.root.Get(r.brief(), "k")
	r.require(err == nil || errors.Is(err, conclave.ErrKeyNotFound), "%v", err)
	return err == nil
}

// holdCases are about changing and releasing holds.
var holdCases = map[string]func(*rig){
	"BlockReleasesItsOwnSlot": func(r *rig) {
		first, second := r.enter(fields{"slots": 2}), r.enter(fields{"slots": 2})
		r.do("release", fields{"of": second})
		first.stillHolds()
		third := r.enter(fields{"slots": 2})
		r.do("release", fields{"of": first})
		third.stillHolds()
	},

	"UnidentifiedBlocksKeepTheirSlots": func(r *rig) {
		var blocks []*operation
		for range 3 {
			blocks = append(blocks, r.enter(fields{"slots": 3, "direct": true}))
		}
		r.do("release", fields{"of": blocks[1]})
		blocks[0].stillHolds()
		blocks[2].stillHolds()
		r.do("release", fields{"of": blocks[2]})
		blocks[0].stillHolds()
		r.do("release", fields{"of": blocks[0]})
		r.take("m")
	},

	"LostBlockSparesItsSuccessor": func(r *rig) {
		for _, direct := range []bool{false, true} {
			lost := r.enter(fields{"direct": direct})
			r.breakHold("m")
			r.until("the loss", func() bool { return !lost.held() })
			successor := r.enter(fields{"direct": direct})
			r.start("release", fields{"of": lost}).fails()
			successor.stillHolds()
			r.start("release", fields{"of": successor}).response() // it may report the other block's loss
			r.require(r.mutex("m").Hold == nil, "the mutex is held after both blocks have ended")
		}
	},

	"CommitReleases": func(r *rig) {
		session := r.session(longTTL)
		hold := r.lockInSession(session)
		arrived, deliver := r.delay("Txn")
		commit := r.start("commit", fields{"of": hold, "key": "k"})
		r.await("the transaction", arrived)
		r.require(r.committed() && r.mutex("m").Hold == nil, "the transaction did not both write and release")
		r.require(!hold.held(), "the hold passes its check, although another client can have the mutex")
		deliver <- true
		commit.ok()
		r.do("release", fields{"of": hold})
		hold.never("lost")
		r.require(len(r.Calls("ReleaseMutex"))+len(r.Calls("ReleaseLocks")) == 0, "the client sent a second release")
		r.relock(session)
	},

	"CommitWithAFalseComparisonReleases": func(r *rig) {
		r.do("put", fields{"key": "k", "value": "v"})
		session := r.session(longTTL)
		r.do("commit", fields{"of": r.lockInSession(session), "key": "k"})
		r.relock(session)
	},

	"RejectedCommitReleases": func(r *rig) {
		r.Handle("Txn", func(c *proxy.Call) {
			c.Reject(connect.CodeResourceExhausted, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_QUOTA_EXCEEDED})
		})
		session := r.session(longTTL)
		r.start("commit", fields{"of": r.lockInSession(session), "key": "k"}).fails("QUOTA_EXCEEDED")
		r.relock(session)
	},

	"UnknownCommitReleases": func(r *rig) {
		session := r.session(longTTL)
		hold := r.lockInSession(session)
		r.Handle("Txn", (*proxy.Call).Abort)
		r.start("commit", fields{"of": hold, "key": "k", "timeout_ms": time.Second}).fails("OUTCOME_UNKNOWN")
		r.require(!hold.held(), "the hold passes its check, although it may have been released")
		r.Handle("Txn", (*proxy.Call).Pass)
		r.relock(session)
	},

	"BrokenHoldCommitsNothing": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		hold := r.lock(longTTL)
		r.breakHold("m", conclave.Immediately())
		successor := r.take("m")
		r.start("commit", fields{"of": hold, "key": "k"}).fails()
		r.require(!r.committed(), "a former holder has written")
		r.must(successor.Unlock(r.brief()))
	},

	// The comparison is false, so the release is in the branch that does not run.
	"BrokenHoldCommitsNoBranch": func(r *rig) {
		r.do("put", fields{"key": "k", "value": "v"})
		r.Handle("WatchLease", (*proxy.Call).Hang)
		hold := r.lock(longTTL)
		r.breakHold("m")
		r.start("commit", fields{"of": hold, "key": "k"}).fails()
		r.require(len(r.Calls("Txn")) > 0, "the client has learned of the break too early")
		for _, call := range r.Calls("Txn") {
			txn := call.Request.(*conclavev1.TxnRequest)
			guarded := slices.ContainsFunc(txn.GetGuards(), func(g *conclavev1.Guard) bool { return g.GetMutex().GetName() == "m" })
			released := slices.ContainsFunc(txn.GetFailure(), func(op *conclavev1.TxnOp) bool { return op.GetReleaseLocks() != nil })
			r.require(guarded || released, "the other branch is not fenced: %v", txn)
		}
	},

	// Readers may have the mutex, so the writer must not continue.
	"UnknownDowngrade": func(r *rig) {
		hold := r.lock(longTTL)
		r.Handle("ChangeLock", unacknowledged)
		r.start("downgrade", fields{"of": hold, "timeout_ms": time.Second}).fails("OUTCOME_UNKNOWN")
		r.require(!hold.held(), "the hold passes its check, although it may be shared")
		hold.event("lost")
		r.take("m")
	},
}
