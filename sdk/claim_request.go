package conclave

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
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

func (w *Worker) claimRequest(n int, cfg claimConfig) *conclavev1.ClaimJobsRequest {
	return &conclavev1.ClaimJobsRequest{
		Queue:    w.name,
		LeaseId:  int64(w.session.id),
		Max:      narrow(min(n, maxJobsPerCall)),
		ClaimFor: durationpb.New(cfg.claimFor),
		Card:     withProcess(w.session.describe(cfg.purpose)),
		Confirms: true,
	}
}

// claimOnce sends one request and waits for its response.
func (w *Worker) claimOnce(ctx context.Context, n int, wait time.Duration, cfg claimConfig) ([]*Job, error) {
	req := w.claimRequest(n, cfg)
	req.Namespace, req.Wait = w.client.namespaceAddress(), optional(wait)
	claim := grant.Request[*conclavev1.ClaimJobsRequest, *conclavev1.ClaimJobsResponse]{
		Key: grant.QueueKey{Kind: conclavev1.Lost_KIND_CLAIM, Name: w.name}, Method: procedures.ClaimJobs, Req: req, IDField: &req.RequestId,
	}
	if wait > 0 {
		claim.Withdraw = w.cancelClaim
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

// ackAndClaim acks up to maxAcksPerClaim jobs, and claims others in the same transaction. If that fails,
// for example because one of the claims has ended, it acks each job by itself.
func (w *Worker) ackAndClaim(ctx context.Context, done []*Job, want demand, cfg claimConfig, opts []AckOption) exchange {
	ctx, stop := grant.Outliving(ctx)
	defer stop()
	req := &conclavev1.TxnRequest{Namespace: w.client.namespaceAddress()}
	got := exchange{errs: make([]error, len(done))}
	acking := make([]*Job, 0, len(done))
	for i, j := range done {
		if got.errs[i] = j.beginFinish(); got.errs[i] == nil {
			acking, req.Success = append(acking, j), append(req.Success, j.OpAck(opts...).op)
		}
	}
	if len(acking) == 0 {
		return got
	}
	defer w.session.lease.Grants.IntendAll(each(acking, func(j *Job) *grant.Grant { return j.grant }), grant.Finishing)()
	var acked, allowsAhead atomic.Bool
	ack := func() {
		if !acked.Swap(true) {
			for _, j := range acking {
				j.endAs(EndedDone)
			}
		}
	}
	switch {
	case want != demand{}:
		claim := w.claimRequest(want.slots+want.ahead, cfg)
		claim.Ahead = narrow(want.ahead)
		req.Success = append(req.Success, &conclavev1.TxnOp{Op: &conclavev1.TxnOp_ClaimJobs{ClaimJobs: claim}})
		txn := grant.Request[*conclavev1.TxnRequest, *conclavev1.TxnResponse]{
			// No cancel can hit this request, so it need not wait until others are undone.
			Key:    grant.QueueKey{Kind: conclavev1.Lost_KIND_CLAIM, Name: w.name, Ask: w.session.asks.Add(1)},
			Method: procedures.Txn, Req: req, IDField: &req.RequestId,
		}
		// If only the claim has failed, the next one reports why.
		got.jobs, _ = sendClaim(ctx, w, cfg, 0, txn, func(res *conclavev1.TxnResponse) []*conclavev1.ClaimedJob {
			results := res.GetResponses()
			if len(results) <= len(acking) {
				return nil
			}
			ack()
			claimed := results[len(acking)].GetClaimJobs()
			allowsAhead.Store(claimed.GetAllowsAhead())
			return claimed.GetJobs()
		})
	case len(acking) > 1:
		if _, err := call.Mutate(ctx, w.client.calls, procedures.Txn, req, &req.RequestId); err == nil {
			ack()
		}
	}
	if got.allowsAhead = allowsAhead.Load(); !acked.Load() {
		inParallel(acking, func(j *Job) { got.errs[slices.Index(done, j)] = j.sendOutcome(ctx, false, j.sendAck(opts)) })
	}
	return got
}

// sendClaim sends a request that claims jobs, and returns those that the application may start. jobsOf
// returns the jobs of a response, which may arrive after sendClaim has returned.
func sendClaim[Req, Res procedures.Message](
	ctx context.Context, w *Worker, cfg claimConfig, wait time.Duration, claim grant.Request[Req, Res], jobsOf func(Res) []*conclavev1.ClaimedJob,
) ([]*Job, error) {
	s := w.session
	defer s.requesting(w.name)()
	claim.Session, claim.Settled = s.lease, s.requesting(w.name)
	claim.GiveBack = func(_ context.Context, res Res) error {
		s.returnClaims(s.lease.Ctx, each(jobsOf(res), func(job *conclavev1.ClaimedJob) unstarted {
			return unstarted{w.name, JobID(job.GetJobId()), Token(job.GetReceipt())}
		}), stoppedWaiting)
		return nil // a claim that nobody extends expires by itself
	}
	defer s.awaitClaims(cfg.claimFor, wait, claim.Withdraw)()
	sent := s.lease.Deadline.Now()
	res, granted, err := claim.Acquire(ctx, func(res Res) []grant.Key {
		return each(jobsOf(res), func(job *conclavev1.ClaimedJob) grant.Key {
			return grant.Key{Kind: conclavev1.Lost_KIND_CLAIM, Name: w.name, Token: job.GetReceipt(), Job: job.GetJobId()}
		})
	})
	if err != nil {
		return nil, err
	}
	var jobs, unconfirmed []*Job
	late := sent.Age() > cfg.claimFor/3
	for i, claimed := range jobsOf(res) {
		if granted[i].Err() != nil {
			continue
		}
		later := cfg.confirmLater && claimed.GetMayStart()
		job := newJob(w, claimed, i, granted[i], sent, cfg.claimFor, later && !late)
		if jobs = append(jobs, job); late || claimed.GetUnconfirmed() && !later {
			unconfirmed = append(unconfirmed, job)
		}
	}
	return w.deliver(ctx, jobs, unconfirmed)
}

// deliver extends the unconfirmed claims of a batch, and returns the jobs that the application
// may start. The others go back to the queue.
func (w *Worker) deliver(ctx context.Context, jobs, unconfirmed []*Job) (ready []*Job, err error) {
	s := w.session
	failures := make([]error, len(jobs))
	inParallel(unconfirmed, func(j *Job) { failures[slices.Index(jobs, j)] = s.claims.extendNow(ctx, j) })
	var failed []*Job
	for i, j := range jobs {
		lost := j.ctx.Err() != nil
		if failures[i] == nil && !lost {
			ready = append(ready, j)
			continue
		}
		failed = append(failed, j)
		if !lost && !errors.Is(failures[i], context.DeadlineExceeded) {
			err = failures[i] // rejected, as the next one would be
		}
		s.client.calls.Log.Warn("job: a claim could not be confirmed; returning the job",
			"queue", w.name, "job", j.ID, "error", cmp.Or(failures[i], context.Cause(j.ctx)))
	}
	s.giveBack(failed, tooLate)
	switch {
	case len(ready) > 0:
		s.delivering(w.name, ready[0].Receipt)
		return ready, nil
	case len(failed) > 0 && s.lease.Err() != nil:
		return nil, s.lease.Err()
	case len(failed) > 0 && ctx.Err() != nil:
		return nil, call.ContextError(ctx)
	}
	return nil, err
}

func (w *Worker) cancelClaim(ctx context.Context) error {
	s := w.session
	req := &conclavev1.CancelClaimRequest{
		Namespace: s.client.namespaceAddress(),
		Queue:     w.name,
		LeaseId:   int64(s.id),
	}
	_, err := call.Mutate(ctx, s.client.calls, procedures.CancelClaim, req, &req.RequestId)
	return err
}

// processID distinguishes this process from containers that have the same host name and PID.
var processID = rand.Text()[:13]

// withProcess returns the owner metadata of a claim. Labels that are at their limits stay as they are.
func withProcess(card *conclavev1.Card) *conclavev1.Card {
	labeled := proto.CloneOf(card)
	labeled.Labels = jobs.AddIfFits(card.GetLabels(), map[string]string{jobmeta.ProcessLabel: processID})
	return labeled
}
