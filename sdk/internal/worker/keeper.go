package worker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// claimKeeper extends the claims of a session, each when half of its time is
// left. It has one goroutine while there are claims, and otherwise none.
type claimKeeper struct {
	session *Session

	mu      sync.Mutex // protects the fields below
	due     claimSchedule
	wake    chan struct{} // holds a token after a claim was added
	running bool
}

// add keeps a claim, and first extends it after a delay.
func (k *claimKeeper) add(j *Job, delay time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.wake == nil {
		k.wake = make(chan struct{}, 1)
	}
	k.due.set(j, time.Now().Add(delay))
	if !k.running {
		k.running = k.session.lease.Start(k.run)
		return
	}
	if first, _ := k.due.first(); first != j {
		return // the timer is early enough
	}
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

func (k *claimKeeper) remove(j *Job) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.due.remove(j)
}

func (k *claimKeeper) run() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		wait, ok := k.next()
		if !ok {
			return
		}
		timer.Reset(wait)
		select {
		case <-k.session.lease.Ctx.Done():
			return
		case <-k.wake:
		case <-timer.C:
			k.extendAll(k.dueJobs())
		}
	}
}

// next returns the time until the first claim is due. It returns false if there
// are no claims; the next add then starts a new goroutine.
func (k *claimKeeper) next() (time.Duration, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	j, due := k.due.first()
	k.running = j != nil
	return time.Until(due), k.running
}

// dueJobs returns the jobs whose claims are due or nearly so. They are soon due
// again, in case their extension fails.
func (k *claimKeeper) dueJobs() []*Job {
	k.mu.Lock()
	defer k.mu.Unlock()
	var jobs []*Job
	now := time.Now()
	for range k.due.Len() {
		j := k.due.nearlyDue(now)
		if j == nil {
			break
		}
		jobs = append(jobs, j)
		k.due.set(j, now.Add(j.claimFor/10))
	}
	return jobs
}

// jobs returns the jobs that are claimed.
func (k *claimKeeper) jobs() []*Job {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Collect(maps.Keys(k.due.index))
}

// extendAll extends claims, and logs the failures.
func (k *claimKeeper) extendAll(jobs []*Job) {
	call.InParallel(jobs, func(j *Job) {
		err := k.extendNow(k.session.lease.Ctx, j)
		overtaken := j.isFinished() || errors.Is(err, fault.ErrReleased) || isGone(err) && !errors.Is(j.grant.Err(), fault.ErrLost) // by the job's own outcome
		if err != nil && !overtaken && k.session.lease.Err() == nil {
			k.session.warnOfJob("job: extending a claim failed", j.worker.name, j.id, err)
		}
	})
}

// extendNow extends one claim, or drops the claim if it has already ended.
func (k *claimKeeper) extendNow(ctx context.Context, j *Job) error {
	if j.ctx.Err() != nil && k.session.lease.Err() == nil {
		k.remove(j)
		return nil
	}
	err := j.Extend(ctx, "")
	k.mu.Lock()
	defer k.mu.Unlock()
	if _, open := k.due.index[j]; open && err == nil {
		k.due.set(j, time.Now().Add(j.extendIn()))
	}
	return err
}

// expired returns the cause for a claim that was not extended in time.
func (j *Job) expired() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	lost := fault.Info{Reason: fault.Lost, Message: "timed out extending the claim", Token: j.receipt}
	if j.rejected != nil {
		lost.Message += "; the last one was rejected: " + j.rejected.Error()
	}
	return j.worker.session.calls.Errors.Of(lost)
}

// extendIn returns the time until half of the claim is left, when it should be
// extended.
func (j *Job) extendIn() time.Duration {
	return max(0, j.deadline.Left()-j.claimFor/2)
}

// Extend resets the claim to its full time. An empty note keeps the last note.
func (j *Job) Extend(ctx context.Context, note string) error {
	if j.ctx.Err() != nil {
		return context.Cause(j.ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, j.deadline.Left())
	defer cancel()
	s := j.worker.session
	sent := j.deadline.Now()
	req := &conclavev1.ExtendClaimRequest{
		Namespace: s.calls.NamespaceAddress(),
		Queue:     j.worker.name,
		JobId:     j.id,
		Receipt:   j.receipt,
		ClaimFor:  durationpb.New(j.claimFor),
		Note:      note,
	}
	_, err := call.Mutate(ctx, s.calls, procedures.ExtendClaim, req, &req.RequestId)
	switch {
	case err == nil:
		j.deadline.Extend(sent, j.claimFor)
	case isGone(err) && !j.isFinished(): // the job's own ack may have been faster, also in a transaction
		lost := s.calls.Errors.Of(fault.Info{Reason: fault.Lost, Message: "the claim is no longer valid", Token: j.receipt, Cause: err})
		if s.lease.Grants.EndIfLost(grant.OpenGrant{Grant: j.grant, Key: j.grant.Key}, lost) == grant.Ended {
			s.keeper.remove(j)
		}
	}
	if ctx.Err() == nil {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.rejected = err
	}
	return err
}
