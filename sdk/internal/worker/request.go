package worker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/api/jobmeta"
	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/grant"
	"github.com/conclavehq/conclave/sdk/internal/jobs"
)

// maxAcksPerClaim is how many acks fit in a transaction beside a claim.
const maxAcksPerClaim = 127

func (w *Worker) claimRequest(n int, cfg Options) *conclavev1.ClaimJobsRequest {
	return &conclavev1.ClaimJobsRequest{
		Queue:    w.name,
		LeaseId:  w.session.lease.ID(),
		Max:      int32(min(max(n, math.MinInt32), jobs.MaxPerCall)),
		ClaimFor: durationpb.New(cfg.ClaimFor),
		Card:     claimCard(w.session.lease.Card, cfg.Purpose),
		Confirms: true,
	}
}

// claimOnce sends one request and waits for its response.
func (w *Worker) claimOnce(ctx context.Context, n int, wait time.Duration, cfg Options) ([]*Job, error) {
	req := w.claimRequest(n, cfg)
	req.Namespace = w.session.calls.NamespaceAddress()
	if wait > 0 {
		req.Wait = durationpb.New(wait)
	}
	claim := grant.Request[*conclavev1.ClaimJobsRequest, *conclavev1.ClaimJobsResponse]{
		Method: procedures.ClaimJobs, Req: req, IDField: &req.RequestId, Waits: wait > 0, Expires: true,
	}
	return sendClaim(ctx, w, cfg, wait, claim, (*conclavev1.ClaimJobsResponse).GetJobs)
}

// demand is how many jobs a request claims for free handlers, and how many ahead.
type demand struct{ slots, ahead int }

// exchange is the result of ackAndClaim.
type exchange struct {
	errs        []error // of each ack
	jobs        []*Job
	allowsAhead bool
}

// ackAndClaim acks up to maxAcksPerClaim jobs, and claims new jobs in the same transaction. If the transaction
// fails, for example because a claim has ended, it acks each job by itself.
func (w *Worker) ackAndClaim(ctx context.Context, done []*Job, want demand, cfg Options, result *conclavev1.Value) exchange {
	ctx, stop := grant.Outliving(ctx)
	defer stop()
	req := &conclavev1.TxnRequest{Namespace: w.session.calls.NamespaceAddress()}
	got := exchange{errs: make([]error, len(done))}
	acking, grants := make([]*Job, 0, len(done)), make([]*grant.Grant, 0, len(done))
	for i, j := range done {
		if got.errs[i] = j.beginFinish(); got.errs[i] == nil {
			acking, grants = append(acking, j), append(grants, j.grant)
			req.Success = append(req.Success, &conclavev1.TxnOp{Op: &conclavev1.TxnOp_AckJob{AckJob: j.ackRequest(result)}})
		}
	}
	if len(acking) == 0 {
		return got
	}
	defer w.session.lease.Grants.IntendAll(grants, grant.Finishing)()
	var acked, allowsAhead atomic.Bool
	ack := func() {
		if !acked.Swap(true) {
			for _, j := range acking {
				j.endAs(Done)
			}
		}
	}
	switch {
	case want != demand{}:
		claim := w.claimRequest(want.slots+want.ahead, cfg)
		claim.Ahead = int32(want.ahead)
		req.Success = append(req.Success, &conclavev1.TxnOp{Op: &conclavev1.TxnOp_ClaimJobs{ClaimJobs: claim}})
		jobsOf := func(res *conclavev1.TxnResponse) []*conclavev1.ClaimedJob {
			results := res.GetResponses()
			if len(results) <= len(acking) {
				return nil
			}
			ack()
			claimed := results[len(acking)].GetClaimJobs()
			allowsAhead.Store(claimed.GetAllowsAhead())
			return claimed.GetJobs()
		}
		txn := grant.Request[*conclavev1.TxnRequest, *conclavev1.TxnResponse]{
			Method: procedures.Txn, Req: req, IDField: &req.RequestId,
			GiveBack: func(ctx context.Context, res *conclavev1.TxnResponse) error { // the response may arrive after this call has returned
				var claims []unstarted
				for _, job := range jobsOf(res) {
					claims = append(claims, unstarted{w.name, job.GetJobId(), job.GetReceipt()})
				}
				w.session.returnClaims(ctx, claims, stoppedWaiting)
				return nil // a claim that nobody extends expires by itself
			},
		}
		// If only the claim has failed, the next claim reports why.
		got.jobs, _ = sendClaim(ctx, w, cfg, 0, txn, jobsOf)
	case len(acking) > 1:
		if _, err := call.Mutate(ctx, w.session.calls, procedures.Txn, req, &req.RequestId); err == nil {
			ack()
		}
	}
	if got.allowsAhead = allowsAhead.Load(); !acked.Load() {
		call.InParallel(acking, func(j *Job) { got.errs[slices.Index(done, j)] = j.sendOutcome(ctx, false, j.sendAck(result)) })
	}
	return got
}

// sendClaim sends a request that claims jobs, and returns the jobs that the application may start. jobsOf
// returns the jobs of a response.
func sendClaim[Req, Res procedures.Message](
	ctx context.Context, w *Worker, cfg Options, wait time.Duration, claim grant.Request[Req, Res], jobsOf func(Res) []*conclavev1.ClaimedJob,
) ([]*Job, error) {
	s := w.session
	defer s.requesting(w.name)()
	claim.Session, claim.Name, claim.Settled = s.lease, w.name, s.requesting(w.name)
	defer s.awaitClaims(w.name, cfg.ClaimFor, wait)()
	sent := s.lease.Deadline.Now()
	res, granted, err := claim.Acquire(ctx, func(res Res) []grant.Key {
		claimed := jobsOf(res)
		keys := make([]grant.Key, len(claimed))
		for i, job := range claimed {
			keys[i] = grant.Key{Kind: conclavev1.Lost_KIND_CLAIM, Name: w.name, Token: job.GetReceipt(), Job: job.GetJobId()}
		}
		return keys
	})
	if err != nil {
		return nil, err
	}
	var jobs, unconfirmed []*Job
	late := sent.Age() > cfg.ClaimFor/3
	for i, claimed := range jobsOf(res) {
		if granted[i].Err() != nil {
			continue
		}
		later := cfg.ConfirmLater && claimed.GetMayStart()
		job := newJob(w, claimed, i, granted[i], sent, cfg.ClaimFor, later && !late)
		if jobs = append(jobs, job); late || claimed.GetUnconfirmed() && !later {
			unconfirmed = append(unconfirmed, job)
		}
	}
	return w.deliver(ctx, jobs, unconfirmed)
}

// deliver extends the unconfirmed claims of a batch, and returns the jobs that the application
// may start. The other jobs go back to the queue.
func (w *Worker) deliver(ctx context.Context, jobs, unconfirmed []*Job) (ready []*Job, err error) {
	s := w.session
	failures := make([]error, len(jobs))
	call.InParallel(unconfirmed, func(j *Job) { failures[slices.Index(jobs, j)] = s.keeper.extendNow(ctx, j) })
	var failed []*Job
	for i, j := range jobs {
		lost := j.ctx.Err() != nil
		if failures[i] == nil && !lost {
			ready = append(ready, j)
			continue
		}
		failed = append(failed, j)
		if !lost && !errors.Is(failures[i], context.DeadlineExceeded) {
			err = failures[i] // rejected, as the next confirmation would be
		}
		s.calls.Log.Warn("job: a claim could not be confirmed; returning the job",
			"queue", w.name, "job", j.id, "error", cmp.Or(failures[i], context.Cause(j.ctx)))
	}
	s.giveBack(failed, tooLate)
	switch {
	case len(ready) > 0:
		s.delivering(w.name, ready[0].receipt)
		return ready, nil
	case len(failed) > 0 && s.lease.Err() != nil:
		return nil, s.lease.Err()
	case len(failed) > 0 && ctx.Err() != nil:
		return nil, call.ContextError(ctx)
	}
	return nil, err
}

// processID distinguishes this process from containers that have the same host name and PID.
var processID = rand.Text()[:13]

// claimCard returns the owner metadata of a claim. Labels that are at their limits stay as they are.
func claimCard(card *conclavev1.Card, purpose string) *conclavev1.Card {
	labeled := proto.CloneOf(card)
	labeled.Purpose = cmp.Or(purpose, card.GetPurpose())
	labeled.Labels = jobs.AddIfFits(card.GetLabels(), map[string]string{jobmeta.ProcessLabel: processID})
	return labeled
}
