package auth

import (
	"fmt"

	"github.com/conclavehq/conclave/cluster/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// withhold removes the holder from a refusal unless the caller may read the resource. The write
// permission suffices to be rejected because of another holder. The refusal keeps its revision, which
// may equal the current token: a token is not a credential.
func (p *proposal) withhold(o *api.Outcome) {
	refusal := o.Result.GetRefusal()
	if refusal.GetHolder() == nil {
		return
	}
	cmd := p.cmds[o.Index]
	encoded, err := cmd.MarshalVT()
	if err == nil {
		_, hidden := p.guard.table.Load().allow(p.ctx, cmd.GetNamespaceId(), func(found func(entry.Need)) {
			entry.Needs(encoded, func(need entry.Need) {
				if need.Right != logv1.Right_RIGHT_USER {
					need.Right = logv1.Right_RIGHT_READ
				}
				found(need)
			})
		})
		if hidden == nil {
			return
		}
	}
	o.Result = &logv1.Result{ // a copy: others may have the result, too
		Revision: o.Result.GetRevision(), Index: o.Result.GetIndex(), Replayed: o.Result.GetReplayed(),
		Refusal: &logv1.Refusal{
			Reason: refusal.GetReason(), Detail: refusal.GetDetail(), Revision: refusal.GetRevision(), RetryAfterMs: refusal.GetRetryAfterMs(),
		},
	}
}

// withholdCycle removes from a deadlock error the mutexes that the caller may not read, and
// their holders. The first entry of the cycle is the caller's own request.
func (p *proposal) withholdCycle(o *api.Outcome) {
	if len(o.Result.GetRefusal().GetCircle()) == 0 {
		return
	}
	t, namespace := p.guard.table.Load(), p.cmds[o.Index].GetNamespaceId()
	o.Result = o.Result.CloneVT() // others may have the result, too
	refusal := o.Result.GetRefusal()
	own := refusal.GetCircle()[0]
	hide := func(name *string) bool {
		_, denied := t.allow(p.ctx, namespace, func(found func(entry.Need)) {
			found(entry.Need{Right: logv1.Right_RIGHT_READ, Thing: logv1.Thing_THING_MUTEX, Name: []byte(*name)})
		})
		if denied == nil {
			return false
		}
		if *name != own.GetHolds() && *name != own.GetWaitsFor() {
			*name = ""
		}
		refusal.Detail = fmt.Sprintf("waiting for %q would complete a wait-for cycle; its details require read permission for its mutexes", own.GetWaitsFor())
		return true
	}
	for _, other := range refusal.GetCircle()[1:] {
		hide(&other.WaitsFor)
		if hide(&other.Holds) {
			other.Card, other.LeaseId = nil, 0
		}
	}
}
