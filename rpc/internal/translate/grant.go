package translate

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// grantThings has the resource type of each kind of grant.
var grantThings = []logv1.Thing{
	conclavev1.Lost_KIND_MUTEX:      logv1.Thing_THING_MUTEX,
	conclavev1.Lost_KIND_ELECTION:   logv1.Thing_THING_ELECTION,
	conclavev1.Lost_KIND_CLAIM:      logv1.Thing_THING_QUEUE,
	conclavev1.Lost_KIND_BARRIER:    logv1.Thing_THING_BARRIER,
	conclavev1.Lost_KIND_PARTITIONS: logv1.Thing_THING_PARTITION,
}

// QueryGrant translates a valid grant of a request.
func QueryGrant(g *conclavev1.Grant) *queryv1.Grant {
	return &queryv1.Grant{Thing: grantThings[g.GetKind()], Name: g.GetName(), Token: g.GetToken(), JobId: g.GetJobId(), Slot: g.GetSlot()}
}

// Grant translates a grant for a response.
func Grant(g *queryv1.Grant) *conclavev1.Grant {
	kind := conclavev1.Lost_Kind(slices.Index(grantThings, g.GetThing()))
	return &conclavev1.Grant{Kind: kind, Name: g.GetName(), Token: g.GetToken(), JobId: g.GetJobId(), Slot: g.GetSlot()}
}

// GrantCheck returns the result of checking a session's grants.
func GrantCheck(found *queryv1.GetLeaseResult) *conclavev1.GrantCheck {
	return &conclavev1.GrantCheck{Lost: Each(found.GetLost(), func(l *queryv1.LostGrant) *conclavev1.Lost {
		g := Grant(l.GetGrant())
		return &conclavev1.Lost{
			Kind: g.GetKind(), Name: g.GetName(), Token: g.GetToken(), JobId: g.GetJobId(), Slot: g.GetSlot(),
			Cause: l.GetCause(), Reason: l.GetReason(), Actor: l.GetActor(), User: l.GetUser(),
		}
	})}
}

// ReleaseLocksCommand returns the command for a release.
func ReleaseLocksCommand(req *conclavev1.ReleaseLocksRequest) *logv1.ReleaseLocks {
	return &logv1.ReleaseLocks{Holds: Each(req.GetHolds(), LogHoldRef)}
}

// ReleaseLocksResponse returns the response to a release.
func ReleaseLocksResponse(revision int64, r *logv1.ReleaseLocksResult) *conclavev1.ReleaseLocksResponse {
	return &conclavev1.ReleaseLocksResponse{Revision: revision, Lost: Each(r.GetLost(), HoldRef)}
}

// ResignCommand returns the command for a resignation.
func ResignCommand(req *conclavev1.ResignRequest) *logv1.Resign {
	return &logv1.Resign{Name: req.GetName(), Term: req.GetTerm(), To: req.GetTo()}
}

// ResignResponse returns the response to a resignation.
func ResignResponse(revision int64, r *logv1.ResignResult) *conclavev1.ResignResponse {
	return &conclavev1.ResignResponse{Revision: revision, NextTerm: r.GetNextTerm()}
}
