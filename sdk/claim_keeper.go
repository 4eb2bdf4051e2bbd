package conclave

import (
	"container/heap"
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

// concurrentClaims is how many claims are extended or returned concurrently. They share commits,
// so a worker with thousands of jobs extends them all in time.
const concurrentClaims = 128

// earlyDivisor lets a claim be extended a fifteenth of its delay early, so that extensions share commits. That must not
// confirm a job that still waits for a handler: see maxAheadWait.
const earlyDivisor = 15

// claimKeeper extends the claims of a session, each when half of its time is
// left. It has one goroutine while there are claims, and otherwise none.
type claimKeeper struct {
	session  *Session
	requests claimRequests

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

// CheckDeadlines ends the claims whose time has passed, and resets the timers of the others.
func (k *claimKeeper) checkDeadlines() {
	for _, j := range k.jobs() {
		j.deadline.Recheck()
		_ = j.ctx.Err() // checks the time limit
	}
}

// extendAll extends claims, and logs the failures.
func (k *claimKeeper) extendAll(jobs []*Job) {
	inParallel(jobs, func(j *Job) {
		err := k.extendNow(k.session.lease.Ctx, j)
		overtaken := j.isFinished() || errors.Is(err, ErrReleased) || isGone(err) && !errors.Is(j.grant.Err(), ErrLost) // by its own outcome
		if err != nil && !overtaken && k.session.lease.Err() == nil {
			k.session.client.warnOfJob("job: extending a claim failed", j.worker.name, j.ID, err)
		}
	})
}

// extendNow extends one claim, or drops it if it has already ended.
func (k *claimKeeper) extendNow(ctx context.Context, j *Job) error {
	if j.ctx.Err() != nil && k.session.lease.Err() == nil {
		k.remove(j)
		return nil
	}
	err := j.extend(ctx, "")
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
	lost := &Error{Reason: fault.Lost, Message: "timed out extending the claim", Token: j.Receipt}
	if j.rejected != nil {
		lost.Message += "; the last one was rejected: " + j.rejected.Error()
	}
	return lost
}

// extendIn returns the time until half of the claim is left, when it should be
// extended.
func (j *Job) extendIn() time.Duration {
	return max(0, j.deadline.Left()-j.claimFor/2)
}

// extend resets the claim to its full time. An empty note keeps the last one.
func (j *Job) extend(ctx context.Context, note string) error {
	if j.ctx.Err() != nil {
		return context.Cause(j.ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, j.deadline.Left())
	defer cancel()
	s := j.worker.session
	sent := j.deadline.Now()
	req := &conclavev1.ExtendClaimRequest{
		Namespace: s.client.namespaceAddress(),
		Queue:     j.worker.name,
		JobId:     uint64(j.ID),
		Receipt:   int64(j.Receipt),
		ClaimFor:  durationpb.New(j.claimFor),
		Note:      note,
	}
	_, err := call.Mutate(ctx, s.client.calls, procedures.ExtendClaim, req, &req.RequestId)
	switch {
	case err == nil:
		j.deadline.Extend(sent, j.claimFor)
	case isGone(err) && !j.isFinished(): // the job's own ack may have been faster, also in a transaction
		lost := &Error{Reason: fault.Lost, Message: "the claim is no longer valid", Token: j.Receipt, cause: err}
		if s.lease.Grants.EndIfLost(grant.OpenGrant{Grant: j.grant, Key: j.grant.Key}, lost) == grant.Ended {
			s.claims.remove(j)
		}
	}
	if ctx.Err() == nil {
		j.mu.Lock()
		defer j.mu.Unlock()
		j.rejected = err
	}
	return err
}

// inParallel calls do for each item, concurrentClaims at a time.
func inParallel[T any](items []T, do func(T)) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	slots := make(chan struct{}, concurrentClaims)
	for _, item := range items {
		slots <- struct{}{}
		tasks.Go(func() {
			defer func() { <-slots }()
			do(item)
		})
	}
}

// claimSchedule orders jobs by when their claims are due for an extension. The zero value is
// empty. Its exported methods are for package heap.
type claimSchedule struct {
	claims []dueClaim
	index  map[*Job]int // in claims
}

type dueClaim struct {
	job           *Job
	earliest, due time.Time
}

// set adds a job or changes its time.
func (s *claimSchedule) set(j *Job, due time.Time) {
	claim := dueClaim{job: j, earliest: due.Add(-time.Until(due) / earlyDivisor), due: due}
	if i, ok := s.index[j]; ok {
		s.claims[i] = claim
		heap.Fix(s, i)
		return
	}
	heap.Push(s, claim)
}

func (s *claimSchedule) remove(j *Job) {
	if i, ok := s.index[j]; ok {
		heap.Remove(s, i)
	}
}

// first returns the job that is due first, nil if there is none.
func (s *claimSchedule) first() (*Job, time.Time) {
	if len(s.claims) == 0 {
		return nil, time.Time{}
	}
	return s.claims[0].job, s.claims[0].due
}

// nearlyDue returns the job that is due first if its claim may be extended by now, and otherwise nil.
func (s *claimSchedule) nearlyDue(now time.Time) *Job {
	if len(s.claims) == 0 || now.Before(s.claims[0].earliest) {
		return nil
	}
	return s.claims[0].job
}

func (s *claimSchedule) Len() int { return len(s.claims) }

func (s *claimSchedule) Less(i, j int) bool { return s.claims[i].due.Before(s.claims[j].due) }

func (s *claimSchedule) Swap(i, j int) {
	s.claims[i], s.claims[j] = s.claims[j], s.claims[i]
	s.index[s.claims[i].job], s.index[s.claims[j].job] = i, j
}

func (s *claimSchedule) Push(x any) {
	if s.index == nil {
		s.index = make(map[*Job]int)
	}
	claim := x.(dueClaim)
	s.index[claim.job] = len(s.claims)
	s.claims = append(s.claims, claim)
}

func (s *claimSchedule) Pop() any {
	last := len(s.claims) - 1
	claim := s.claims[last]
	s.claims[last] = dueClaim{}
	s.claims = s.claims[:last]
	delete(s.index, claim.job)
	return claim
}
