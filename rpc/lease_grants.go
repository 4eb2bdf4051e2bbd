package rpc

import (
	"context"
	"fmt"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// The calls of LeaseService that act on a session's grants.

func planExtendTimeLimit(req *conclavev1.ExtendTimeLimitRequest) (out change[*conclavev1.ExtendTimeLimitResponse], err error) {
	grants := req.GetGrants()
	isTerm := len(grants) == 1 && grants[0].GetKind() == conclavev1.Lost_KIND_ELECTION
	err = validated(req, func(c *check) {
		between(c, "grants", len(grants), 1, maxParts)
		for i, grant := range grants {
			c.within(fmt.Sprintf("grants[%d].", i), func() {
				if !isTerm && grant.GetKind() != conclavev1.Lost_KIND_MUTEX {
					c.invalid("kind", "must be KIND_MUTEX, or KIND_ELECTION for a single grant")
				}
				c.name("name", grant.GetName())
				c.token("token", grant.GetToken())
			})
		}
	})
	if err != nil {
		return out, err
	}
	out.of, out.command = req, &logv1.Command{}
	if isTerm {
		out.command.Body = &logv1.Command_ExtendTerm{ExtendTerm: &logv1.ExtendTerm{Name: grants[0].GetName(), Term: grants[0].GetToken()}}
	} else {
		extend := &logv1.ExtendHolds{}
		for _, grant := range grants {
			extend.Holds = append(extend.Holds, &logv1.HoldRef{Name: grant.GetName(), Slot: grant.GetSlot(), Token: grant.GetToken()})
		}
		out.command.Body = &logv1.Command_ExtendHolds{ExtendHolds: extend}
	}
	out.respond = func(*logv1.Result) *conclavev1.ExtendTimeLimitResponse { return &conclavev1.ExtendTimeLimitResponse{} }
	return out, nil
}

// abandonment has no request ID: a second one does no harm.
type abandonment struct {
	*conclavev1.AbandonLeaseRequest
}

func (abandonment) GetRequestId() *conclavev1.RequestId { return nil }

// AbandonLease proposes one step after another.
func (h leaseHandler) AbandonLease(ctx context.Context, req *conclavev1.AbandonLeaseRequest) (*conclavev1.AbandonLeaseResponse, error) {
	more := false
	step := func(req *conclavev1.AbandonLeaseRequest) (out change[*conclavev1.AbandonLeaseResponse], err error) {
		out.of = abandonment{req}
		out.command = &logv1.Command{Body: &logv1.Command_AbandonLease{AbandonLease: &logv1.AbandonLease{LeaseId: req.GetLeaseId()}}}
		out.respond = func(result *logv1.Result) *conclavev1.AbandonLeaseResponse {
			more = result.GetAbandonLease().GetMore()
			return &conclavev1.AbandonLeaseResponse{}
		}
		return out, validated(out.of, func(c *check) { c.lease("lease_id", req.GetLeaseId()) })
	}
	for {
		if res, err := mutate(ctx, h.core, req, step); err != nil || !more {
			return res, err
		}
	}
}
