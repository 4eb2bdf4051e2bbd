package conformance

import (
	"maps"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

const timeLimit = 3 * time.Second

// limitedKind is a request that can have a time limit.
type limitedKind struct {
	op, method string
	with       fields
}

var (
	limitedLock  = limitedKind{"lock", "AcquireMutex", nil}
	limitedShare = limitedKind{"lock", "AcquireLocks", fields{"slots": 2}}
	limitedTerm  = limitedKind{"campaign", "Campaign", nil}
)

// start requests it. No renewal happens during a case, and a successor that waits for the TTL fails it.
func (k limitedKind) start(r *rig) *operation {
	with := fields{"name": resource, "ttl_ms": longTTL, "limit_ms": timeLimit}
	maps.Copy(with, k.with)
	return r.start(k.op, with)
}

// succeed waits until another session has the resource.
func (k limitedKind) succeed(r *rig) {
	grant := lockGrant
	if k.op == "campaign" {
		grant = termGrant
	}
	next := grant.succeed(r.brief(), r, r.rival())
	r.require(next.err == nil, "the successor has failed: %v", next.err)
}

func (k limitedKind) endsUnlessExtended(r *rig) {
	held := k.start(r)
	held.ok()
	for range 4 {
		r.elapse(timeLimit / 3)
		r.do("extend", fields{"of": held})
	}
	held.never("lost")
	loss := held.event("lost")
	r.require(loss.Error == "TIME_LIMIT" && strings.Contains(loss.Message, "within 3s"), "the loss is %s: %s", loss.Error, loss.Message)
	r.start("extend", fields{"of": held}).fails()
	r.start("release", fields{"of": held}).response()
	k.succeed(r)
}

// failsIfDropped lets the proxy drop the field, as a node of 0.7.0 does.
func (k limitedKind) failsIfDropped(r *rig) {
	r.Handle(k.method, func(c *proxy.Call) {
		req := proto.Clone(c.Request).ProtoReflect()
		req.Clear(req.Descriptor().Fields().ByName("time_limit"))
		c.Rewrite(req.Interface())
		c.Pass()
	})
	k.start(r).fails("NOT_UPGRADED")
	k.succeed(r)
}

// extendsAfterAnOutage has an outage that is longer than the default timeout of every client.
func (k limitedKind) extendsAfterAnOutage(r *rig) {
	held := r.start(k.op, fields{"name": resource, "ttl_ms": longTTL, "limit_ms": time.Hour})
	held.ok()
	r.Handle("ExtendTimeLimit", (*proxy.Call).BadGateway)
	patient := r.start("extend", fields{"of": held})
	r.elapse(16 * time.Second)
	r.require(!patient.ended(), "the extension has ended during the outage")
	r.start("extend", fields{"of": held, "timeout_ms": time.Second / 2}).fails()
	r.Handle("ExtendTimeLimit", nil)
	patient.ok()
	held.never("lost")
}

// timeLimitCases are about promise R13.
var timeLimitCases = map[string]func(*rig){
	"TimeLimit/lock":          limitedLock.endsUnlessExtended,
	"TimeLimit/share":         limitedShare.endsUnlessExtended,
	"TimeLimit/term":          limitedTerm.endsUnlessExtended,
	"TimeLimit/Dropped/lock":  limitedLock.failsIfDropped,
	"TimeLimit/Dropped/share": limitedShare.failsIfDropped,
	"TimeLimit/Dropped/term":  limitedTerm.failsIfDropped,

	"TimeLimit/locks": func(r *rig) {
		s := cell{grant: locksGrant, form: "plain"}.begin(r, fields{"ttl_ms": longTTL, "limit_ms": timeLimit})
		r.require(s.entered(), "the block was rejected")
		s.compete(s.markSuccessor)
		s.passedOn()
		r.require(s.first("signaled", "") && s.first("exit", ""), "the successor started before the code had ended")
		s.fails("TIME_LIMIT")
		last := r.mutex(resource + "-2").LastBreak
		r.require(last != nil && last.TimedOut, "the second lock had no time limit")
	},

	"TimeLimit/ExtendFindsTheLoss": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		held := limitedLock.start(r)
		held.ok()
		r.until("the time limit", func() bool { return r.mutex(resource).Hold == nil })
		r.start("extend", fields{"of": held}).fails("TIME_LIMIT")
		held.event("lost")
	},

	"TimeLimit/ExtendOutlastsAnOutage/lock": limitedLock.extendsAfterAnOutage,
	"TimeLimit/ExtendOutlastsAnOutage/term": limitedTerm.extendsAfterAnOutage,

	"TimeLimit/ExtendEndsWithTheGrant": func(r *rig) {
		held := r.start("lock", fields{"name": resource, "ttl_ms": ttl, "limit_ms": time.Hour})
		held.ok()
		r.Freeze()
		r.start("extend", fields{"of": held}).fails("SESSION_EXPIRED")
	},

	"TimeLimit/LeaderCampaignsAgain": func(r *rig) {
		lead := r.start("lead", fields{"name": resource, "value": "v", "ttl_ms": longTTL, "limit_ms": timeLimit})
		lead.event("elected")
		next, err := r.rival().Election(resource).Campaign(r.brief(), "rival", conclave.WithPriority(-1))
		r.must(err)
		lead.event("lost")
		r.until("the next campaign", func() bool { return termGrant.awaited(r) })
		r.must(next.Resign(r.brief()))
		lead.event("elected")
	},
}
