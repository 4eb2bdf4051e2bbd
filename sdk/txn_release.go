package conclave

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
	"github.com/conclavehq/conclave/sdk/internal/fault"
	"github.com/conclavehq/conclave/sdk/internal/grant"
)

// txnRelease is an operation that ends a hold or a term.
type txnRelease struct {
	*tenure
	op    *conclavev1.TxnOp
	guard Guard
	// leave ends it without the transaction.
	leave func(context.Context, *call.RequestID) error
}

func (r txnRelease) queueKey() grant.QueueKey {
	key := r.grant.CurrentKey()
	return grant.QueueKey{Kind: key.Kind, Name: key.Name}
}

func (t *Txn) releases() (all []txnRelease) {
	for _, op := range slices.Concat(t.then, t.orElse) {
		all = append(all, op.releases...)
	}
	return all
}

// branches reports whether the transaction can commit without one of its operations.
func (t *Txn) branches() bool {
	return len(t.req.GetCompares()) > 0 || len(t.orElse) > 0 || slices.ContainsFunc(t.then, func(op Op) bool { return op.op.GetTxn() != nil })
}

// maxGuards is the service's limit for a transaction.
const maxGuards = 16

// addGuard adds a guard, unless the transaction has it already or is at the limit.
func addGuard(req *conclavev1.TxnRequest, g Guard) {
	if len(req.GetGuards()) < maxGuards && !slices.ContainsFunc(req.GetGuards(), func(other *conclavev1.Guard) bool { return proto.Equal(other, g.guard) }) {
		g.applyIf(req)
	}
}

// send commits the transaction. What it may release ends here first, as with Unlock.
func (t *Txn) send(ctx context.Context, req *conclavev1.TxnRequest) (*conclavev1.TxnResponse, error) {
	all := t.releases()
	if len(all) == 0 {
		return call.Mutate(ctx, t.client.calls, procedures.Txn, req, &req.RequestId)
	}
	s := all[0].session
	for _, r := range all {
		if r.session != s && (r.session.client != s.client || !r.session.shared() || !s.shared()) {
			return nil, invalidf("the holds and terms that it ends must belong to one session, or to one client's calls without a session")
		}
		defer r.session.use()()
	}
	ctx, stop := grant.Outliving(ctx)
	defer stop()
	var (
		ending []txnRelease
		lost   error
	)
	for _, r := range all {
		lost = cmp.Or(lost, r.grant.Err())
	}
	for _, r := range all {
		if r.grant.Err() != nil { // Unlock reports the loss, too
			r.grant.CodeEnded()
			r.grant.ReleaseLost(r.leave)
			r.grant.Settled()
			continue
		}
		r.grant.Settle(func() {
			r.grant.End(ErrReleased)
			if ending = append(ending, r); t.branches() {
				addGuard(req, r.guard) // the branch without the release is fenced, too
			}
		})
	}
	ops := t.request()
	// leaveRest returns the loss of a grant, if it finds one.
	leaveRest := func(ctx context.Context, res *conclavev1.TxnResponse) (loss error) {
		for _, e := range ending {
			if !slices.ContainsFunc(all, func(r txnRelease) bool { return r.tenure == e.tenure && ran(r.op, ops, res) }) {
				if err := e.session.lease.Release(ctx, e.leave, e.queueKey()); fault.IsLoss(err) {
					loss = err
				}
			}
		}
		return loss
	}
	if lost != nil {
		_ = leaveRest(ctx, nil) // one loss is enough
		return nil, lost
	}
	id := t.client.calls.QuickIDs.Begin()
	res, err := call.MutateAs(ctx, t.client.calls, id, procedures.Txn, req, &req.RequestId)
	if !errors.Is(err, ErrOutcomeUnknown) || len(ending) == 0 {
		id.End()
		loss := leaveRest(ctx, res)
		return res, explained(err, loss)
	}
	// A second release could end another count of a reentrant hold, so learn the outcome first.
	// If the first session ends meanwhile, the error gives up the others.
	resolve := sync.OnceValue(func() error {
		defer id.End()
		res, err := call.MutateAs(s.lease.Ctx, t.client.calls, id, procedures.Txn, req, &req.RequestId)
		if err == nil || fault.IsOutcome(err) {
			_ = leaveRest(s.lease.Ctx, res) // the caller has left
			return nil
		}
		return err
	})
	started := false
	for _, e := range ending {
		started = e.session.lease.ReleaseInBackground(resolve, e.queueKey()) || started
	}
	if !started {
		id.End()
	}
	return nil, err
}

// explained returns the error of a transaction. If a guard has failed because of a loss, it matches both.
func explained(err, loss error) error {
	e, ok := errors.AsType[*Error](loss)
	if !ok || !errors.Is(err, ErrGuardFailed) {
		return err
	}
	both := *e
	both.Op, both.cause = "", err
	return &both
}

// guardClaims fences both branches of a transaction with the claims that one of them ends. It returns their jobs.
func (t *Txn) guardClaims(req *conclavev1.TxnRequest) (jobs []*Job) {
	if !t.branches() {
		return nil
	}
	for _, j := range t.claims() {
		if !slices.Contains(jobs, j) {
			jobs = append(jobs, j)
			addGuard(req, j.Guard())
		}
	}
	return jobs
}

func (t *Txn) claims() (jobs []*Job) {
	for _, op := range slices.Concat(t.then, t.orElse) {
		if jobs = append(jobs, op.nested...); op.finishes != nil {
			jobs = append(jobs, op.finishes)
		}
	}
	return jobs
}

// staleClaim returns an error if one of the jobs is no longer claimed.
func staleClaim(ctx context.Context, jobs []*Job) error {
	for _, j := range jobs {
		if j.claim.IsStale(ctx) {
			return &Error{Reason: fault.StaleReceipt, Message: "the claim is no longer valid", Token: j.Receipt}
		}
	}
	return nil
}

// ran reports whether an operation of a transaction, or of a nested one, has a response.
func ran(op *conclavev1.TxnOp, req *conclavev1.TxnRequest, res *conclavev1.TxnResponse) bool {
	ops := req.GetFailure()
	if res.GetSucceeded() {
		ops = req.GetSuccess()
	}
	for i, response := range res.GetResponses() {
		if i < len(ops) && (ops[i] == op || ran(op, ops[i].GetTxn(), response.GetTxn())) {
			return true
		}
	}
	return false
}
