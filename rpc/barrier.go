package rpc

import (
	"github.com/conclavehq/conclave/internal/api/procedures"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// maxParties bounds a round of a barrier, which begins and ends in one commit.
const maxParties = 1000

// barrierCalls are the unary calls of BarrierService.
func barrierCalls() []*procedure {
	return []*procedure{
		waiting(procedures.EnterBarrier, planEnterBarrier),
		waiting(procedures.LeaveBarrier, planLeaveBarrier),
		changing(procedures.CancelBarrier, planCancelBarrier),
		changing(procedures.BreakBarrier, planBreakBarrier),
		asking(procedures.GetBarrier, planGetBarrier),
		asking(procedures.ListBarriers, planListBarriers),
	}
}

func planEnterBarrier(req *conclavev1.EnterBarrierRequest) (out change[*conclavev1.EnterBarrierResponse], err error) {
	wait := translate.WaitMillis(req.GetWait(), req.GetWaitForever())
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		between(c, "parties", req.GetParties(), 1, maxParties)
		if _, known := conclavev1.OnLoss_name[int32(req.GetOnLoss())]; !known {
			c.invalid("on_loss", "must be an OnLoss value, not %d", req.GetOnLoss())
		}
		c.lease("lease_id", req.GetLeaseId())
		c.wait(req.GetWait(), req.GetWaitForever())
		if wait == 0 {
			c.invalid("wait", "must be greater than 0 unless wait_forever is set: a barrier waits for the other parties")
		}
		c.card(req.GetCard())
	})
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_EnterBarrier{EnterBarrier: &logv1.EnterBarrier{
		Name: req.GetName(), Parties: req.GetParties(), OnLoss: logv1.OnLoss(req.GetOnLoss()), LeaseId: req.GetLeaseId(),
		WaitMs: wait, Card: translate.LogCard(req.GetCard()),
	}}}
	out.respond = func(result *logv1.Result) *conclavev1.EnterBarrierResponse {
		return &conclavev1.EnterBarrierResponse{Round: result.GetEnterBarrier().GetRound(), Lost: result.GetLost()}
	}
	out.ticket = func(result *logv1.Result) int64 { return result.GetEnterBarrier().GetTicket() }
	out.granted = func(result *logv1.Result, end *queryv1.TicketEvent) *conclavev1.EnterBarrierResponse {
		return &conclavev1.EnterBarrierResponse{Round: end.GetToken(), Lost: result.GetLost()}
	}
	return out, err
}

func planLeaveBarrier(req *conclavev1.LeaveBarrierRequest) (out change[*conclavev1.LeaveBarrierResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		c.lease("lease_id", req.GetLeaseId())
		c.wait(req.GetWait(), req.GetWaitForever())
	})
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_LeaveBarrier{LeaveBarrier: &logv1.LeaveBarrier{
		Name: req.GetName(), Round: req.GetRound(), LeaseId: req.GetLeaseId(),
		WaitMs: translate.WaitMillis(req.GetWait(), req.GetWaitForever()), Lost: req.GetLost(),
	}}}
	out.respond = func(*logv1.Result) *conclavev1.LeaveBarrierResponse { return &conclavev1.LeaveBarrierResponse{} }
	out.ticket = func(result *logv1.Result) int64 { return result.GetLeaveBarrier().GetTicket() }
	out.granted = func(*logv1.Result, *queryv1.TicketEvent) *conclavev1.LeaveBarrierResponse {
		return &conclavev1.LeaveBarrierResponse{}
	}
	return out, err
}

func planCancelBarrier(req *conclavev1.CancelBarrierRequest) (out change[*conclavev1.CancelBarrierResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		c.lease("lease_id", req.GetLeaseId())
	})
	cancel := &logv1.CancelBarrier{Name: req.GetName(), LeaseId: req.GetLeaseId()}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_CancelBarrier{CancelBarrier: cancel}}
	out.respond = func(*logv1.Result) *conclavev1.CancelBarrierResponse { return &conclavev1.CancelBarrierResponse{} }
	return out, err
}

func planBreakBarrier(req *conclavev1.BreakBarrierRequest) (out change[*conclavev1.BreakBarrierResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		c.reason("reason", req.GetReason())
		c.optionalName("actor", req.GetActor())
	})
	end := &logv1.BreakBarrier{Name: req.GetName(), Reason: req.GetReason(), Actor: req.GetActor()}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_BreakBarrier{BreakBarrier: end}}
	out.respond = func(result *logv1.Result) *conclavev1.BreakBarrierResponse {
		return &conclavev1.BreakBarrierResponse{Parties: result.GetBreakBarrier().GetParties()}
	}
	return out, err
}

func planGetBarrier(req *conclavev1.GetBarrierRequest) (out question[*conclavev1.GetBarrierResponse], err error) {
	err = asked(req, func(c *check) {
		c.name("name", req.GetName())
		c.page("parties", req.GetParties())
	})
	out.namespace = req.GetNamespace()
	out.query = &queryv1.Query{Body: &queryv1.Query_GetBarrier{
		GetBarrier: &queryv1.GetBarrier{Name: req.GetName(), Parties: pageSize(req.GetParties())},
	}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.GetBarrierResponse {
		return &conclavev1.GetBarrierResponse{Barrier: translate.Barrier(answer.GetGetBarrier().GetBarrier())}
	}
	return out, err
}

func planListBarriers(req *conclavev1.ListBarriersRequest) (out question[*conclavev1.ListBarriersResponse], err error) {
	err = asked(req, func(c *check) { c.listing(req) })
	out.namespace = req.GetNamespace()
	out.query = &queryv1.Query{Body: &queryv1.Query_ListBarriers{
		ListBarriers: &queryv1.ListBarriers{Prefix: req.GetPrefix(), After: req.GetAfter(), Limit: pageSize(req.GetLimit())},
	}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.ListBarriersResponse {
		page := answer.GetListBarriers()
		return &conclavev1.ListBarriersResponse{Barriers: translate.Each(page.GetBarriers(), translate.Barrier), More: page.GetMore()}
	}
	return out, err
}
