package rpc

import (
	"cmp"

	"github.com/conclavehq/conclave/internal/api/procedures"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// maxIDs bounds a block of IDs, so that a mistake does not use up those of years.
const maxIDs = 1_000_000_000

// counterCalls are the unary calls of CounterService and CounterAdminService.
func counterCalls() []*procedure {
	return []*procedure{
		changing(procedures.AddCounter, planAddCounter),
		changing(procedures.SetCounter, planSetCounter),
		changing(procedures.TakeIds, planTakeIds),
		changing(procedures.DeleteCounters, planDeleteCounters),
		waiting(procedures.AwaitCounter, planAwaitCounter),
		changing(procedures.CancelAwait, planCancelAwait),
		asking(procedures.GetCounter, planGetCounter),
		asking(procedures.ListCounters, planListCounters),
	}
}

func planAddCounter(req *conclavev1.AddCounterRequest) (out change[*conclavev1.AddCounterResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		if req.Min != nil && req.Max != nil && req.GetMin() > req.GetMax() {
			c.invalid("min", "must be at most max %d, not %d", req.GetMax(), req.GetMin())
		}
	})
	add := &logv1.AddCounter{Name: req.GetName(), Delta: req.GetDelta(), Min: req.Min, Max: req.Max, Clamp: req.GetClamp()}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_AddCounter{AddCounter: add}}
	out.respond = func(result *logv1.Result) *conclavev1.AddCounterResponse {
		return &conclavev1.AddCounterResponse{Before: result.GetAddCounter().GetBefore(), After: result.GetAddCounter().GetAfter()}
	}
	return out, err
}

func planSetCounter(req *conclavev1.SetCounterRequest) (out change[*conclavev1.SetCounterResponse], err error) {
	err = validated(req, func(c *check) { c.name("name", req.GetName()) })
	set := &logv1.SetCounter{Name: req.GetName(), Value: req.GetValue(), IfValue: req.IfValue, Given: req.GetGiven()}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_SetCounter{SetCounter: set}}
	out.respond = func(result *logv1.Result) *conclavev1.SetCounterResponse {
		return &conclavev1.SetCounterResponse{Before: result.GetSetCounter().GetBefore(), After: result.GetSetCounter().GetAfter()}
	}
	return out, err
}

func planTakeIds(req *conclavev1.TakeIdsRequest) (out change[*conclavev1.TakeIdsResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		between(c, "count", req.GetCount(), 0, maxIDs)
	})
	count := cmp.Or(req.GetCount(), 1)
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_TakeIds{TakeIds: &logv1.TakeIds{Name: req.GetName(), Count: count}}}
	out.respond = func(result *logv1.Result) *conclavev1.TakeIdsResponse {
		first := result.GetTakeIds().GetFirst()
		return &conclavev1.TakeIdsResponse{First: first, Last: first + count - 1}
	}
	return out, err
}

func planDeleteCounters(req *conclavev1.DeleteCountersRequest) (out change[*conclavev1.DeleteCountersResponse], err error) {
	err = validated(req, func(c *check) {
		if req.GetName() != "" || !req.GetPrefix() {
			c.name("name", req.GetName())
		}
		if req.GetAfter() != "" {
			c.name("after", req.GetAfter())
		}
	})
	del := &logv1.DeleteCounters{Name: req.GetName(), After: req.GetAfter(), Force: req.GetForce()}
	if req.GetPrefix() {
		del.RangeEnd = entry.PrefixEnd([]byte(req.GetName()))
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_DeleteCounters{DeleteCounters: del}}
	out.respond = func(result *logv1.Result) *conclavev1.DeleteCountersResponse {
		step := result.GetDeleteCounters()
		return &conclavev1.DeleteCountersResponse{Deleted: step.GetDeleted(), Kept: step.GetKept(), Next: step.GetNext()}
	}
	return out, err
}

func planAwaitCounter(req *conclavev1.AwaitCounterRequest) (out change[*conclavev1.AwaitCounterResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		c.lease("lease_id", req.GetLeaseId())
		c.wait(req.GetWait(), req.GetWaitForever())
		c.card(req.GetCard())
		c.separate(req)
	})
	await := &logv1.AwaitCounter{
		Name: req.GetName(), AtLeast: req.GetAtLeast(), LeaseId: req.GetLeaseId(), Separate: req.GetSeparate(),
		WaitMs: translate.WaitMillis(req.GetWait(), req.GetWaitForever()), Card: translate.LogCard(req.GetCard()),
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_AwaitCounter{AwaitCounter: await}}
	out.respond = func(result *logv1.Result) *conclavev1.AwaitCounterResponse {
		return &conclavev1.AwaitCounterResponse{Value: result.GetAwaitCounter().GetValue()}
	}
	out.ticket = func(result *logv1.Result) int64 { return result.GetAwaitCounter().GetTicket() }
	out.granted = func(_ *logv1.Result, end *queryv1.TicketEvent) *conclavev1.AwaitCounterResponse {
		return &conclavev1.AwaitCounterResponse{Value: end.GetToken()}
	}
	return out, err
}

func planCancelAwait(req *conclavev1.CancelAwaitRequest) (out change[*conclavev1.CancelAwaitResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		c.lease("lease_id", req.GetLeaseId())
	})
	cancel := &logv1.CancelAwait{Name: req.GetName(), LeaseId: req.GetLeaseId(), AtLeast: req.GetAtLeast()}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_CancelAwait{CancelAwait: cancel}}
	out.respond = func(*logv1.Result) *conclavev1.CancelAwaitResponse { return &conclavev1.CancelAwaitResponse{} }
	return out, err
}

func planGetCounter(req *conclavev1.GetCounterRequest) (out question[*conclavev1.GetCounterResponse], err error) {
	err = asked(req, func(c *check) {
		c.name("name", req.GetName())
		c.page("waiters", req.GetWaiters())
	})
	out.namespace = req.GetNamespace()
	out.query = &queryv1.Query{Body: &queryv1.Query_GetCounter{
		GetCounter: &queryv1.GetCounter{Name: req.GetName(), Waiters: pageSize(req.GetWaiters())},
	}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.GetCounterResponse {
		return &conclavev1.GetCounterResponse{Counter: translate.Counter(answer.GetGetCounter().GetCounter())}
	}
	return out, err
}

func planListCounters(req *conclavev1.ListCountersRequest) (out question[*conclavev1.ListCountersResponse], err error) {
	err = asked(req, func(c *check) { c.listing(req) })
	out.namespace = req.GetNamespace()
	out.query = &queryv1.Query{Body: &queryv1.Query_ListCounters{
		ListCounters: &queryv1.ListCounters{Prefix: req.GetPrefix(), After: req.GetAfter(), Limit: pageSize(req.GetLimit())},
	}}
	out.respond = func(answer *queryv1.Answer) *conclavev1.ListCountersResponse {
		page := answer.GetListCounters()
		return &conclavev1.ListCountersResponse{Counters: translate.Each(page.GetCounters(), translate.Counter), More: page.GetMore()}
	}
	return out, err
}
