package rpc

import (
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// The calls of MutexService for mutexes that are shared, or taken several at once.

func planAcquireLocks(req *conclavev1.AcquireLocksRequest) (out change[*conclavev1.AcquireLocksResponse], err error) {
	if err := validated(req, func(c *check) { c.acquireLocks(req) }); err != nil {
		return out, err
	}
	acquire := &logv1.AcquireLocks{
		Parts:       translate.Each(req.GetParts(), translate.LogLockPart),
		LeaseId:     req.GetLeaseId(),
		Ask:         askOf(req),
		WaitMs:      translate.WaitMillis(req.GetWait(), req.GetWaitForever()),
		LockDelayMs: translate.Millis(req.GetLockDelay()),
		Card:        translate.LogCard(req.GetCard()),
		Keeps:       translate.Each(req.GetKeeps(), translate.LogHoldRef),
		Separate:    req.GetSeparate(),
		TimeLimitMs: translate.Millis(req.GetTimeLimit()),
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_AcquireLocks{AcquireLocks: acquire}}
	out.respond = func(result *logv1.Result) *conclavev1.AcquireLocksResponse {
		first := result.GetAcquireLocks()
		return &conclavev1.AcquireLocksResponse{
			Token: first.GetToken(), Slots: first.GetSlots(), Lost: result.GetLost(),
			TimeLimit: translate.OptionalDuration(result.GetAcquireLocks().GetTimeLimitMs()),
		}
	}
	out.ticket = func(result *logv1.Result) int64 { return result.GetAcquireLocks().GetTicket() }
	out.granted = func(result *logv1.Result, grant *queryv1.TicketEvent) *conclavev1.AcquireLocksResponse {
		return &conclavev1.AcquireLocksResponse{
			Token: grant.GetToken(), Slots: grant.GetSlots(), Ticket: result.GetAcquireLocks().GetTicket(), Lost: result.GetLost(),
			TimeLimit: translate.OptionalDuration(result.GetAcquireLocks().GetTimeLimitMs()),
		}
	}
	return out, nil
}

func planReleaseLocks(req *conclavev1.ReleaseLocksRequest) (out change[*conclavev1.ReleaseLocksResponse], err error) {
	if err := validated(req, func(c *check) { c.holds("holds", req.GetHolds()) }); err != nil {
		return out, err
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_ReleaseLocks{ReleaseLocks: translate.ReleaseLocksCommand(req)}}
	out.respond = func(result *logv1.Result) *conclavev1.ReleaseLocksResponse {
		return translate.ReleaseLocksResponse(result.GetRevision(), result.GetReleaseLocks())
	}
	return out, nil
}

func planCancelLocks(req *conclavev1.CancelLocksRequest) (out change[*conclavev1.CancelLocksResponse], err error) {
	if err := validated(req, func(c *check) { c.cancelLocks(req) }); err != nil {
		return out, err
	}
	cancel := &logv1.CancelLocks{LeaseId: req.GetLeaseId(), Ask: req.GetAsk()}
	for _, name := range req.GetNames() {
		cancel.Parts = append(cancel.Parts, &logv1.LockPart{Name: name})
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_CancelLocks{CancelLocks: cancel}}
	out.respond = func(result *logv1.Result) *conclavev1.CancelLocksResponse {
		return &conclavev1.CancelLocksResponse{Released: result.GetCancelLocks().GetReleased()}
	}
	return out, nil
}

func planChangeLock(req *conclavev1.ChangeLockRequest) (out change[*conclavev1.ChangeLockResponse], err error) {
	if err := validated(req, func(c *check) { c.changeLock(req) }); err != nil {
		return out, err
	}
	change := &logv1.ChangeLock{
		Hold:     translate.LogHoldRef(req.GetHold()),
		Alone:    req.GetAlone(),
		WaitMs:   translate.WaitMillis(req.GetWait(), req.GetWaitForever()),
		Ask:      askOf(req),
		Keeps:    translate.Each(req.GetKeeps(), translate.LogHoldRef),
		Separate: req.GetSeparate(),
	}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_ChangeLock{ChangeLock: change}}
	out.respond = func(result *logv1.Result) *conclavev1.ChangeLockResponse {
		return &conclavev1.ChangeLockResponse{Token: result.GetChangeLock().GetToken(), Lost: result.GetLost()}
	}
	out.ticket = func(result *logv1.Result) int64 { return result.GetChangeLock().GetTicket() }
	out.granted = func(result *logv1.Result, grant *queryv1.TicketEvent) *conclavev1.ChangeLockResponse {
		return &conclavev1.ChangeLockResponse{Token: grant.GetToken(), Lost: result.GetLost()}
	}
	return out, nil
}

func planSetMutexLimit(req *conclavev1.SetMutexLimitRequest) (out change[*conclavev1.SetMutexLimitResponse], err error) {
	err = validated(req, func(c *check) {
		c.name("name", req.GetName())
		between(c, "limit", req.GetLimit(), 0, maxUnits)
	})
	if err != nil {
		return out, err
	}
	limit := &logv1.SetMutexLimit{Name: req.GetName(), Limit: req.GetLimit(), Remove: req.GetRemove()}
	out.of, out.command = req, &logv1.Command{Body: &logv1.Command_SetMutexLimit{SetMutexLimit: limit}}
	out.respond = func(result *logv1.Result) *conclavev1.SetMutexLimitResponse {
		return &conclavev1.SetMutexLimitResponse{Revision: result.GetRevision()}
	}
	return out, nil
}
