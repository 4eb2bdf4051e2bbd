package conclave

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/conclavehq/conclave/internal/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// txnRelease is an operation that ends a hold or a term.
type txnRelease struct {
	*tenure
	op *conclavev1.TxnOp
	// leave ends it without the transaction.
	leave func(context.Context, *requestID) error
}

func (r txnRelease) line() lineKey {
	key := r.session.grants.keyOf(r.grant)
	return lineKey{kind: key.kind, name: key.name}
}

func (t *Txn) releases() (all []txnRelease) {
	for _, op := range slices.Concat(t.then, t.orElse) {
		all = append(all, op.releases...)
	}
	return all
}

// send commits the transaction. What it may release ends here first, as with Unlock.
func (t *Txn) send(ctx context.Context, req *conclavev1.TxnRequest) (*conclavev1.TxnResponse, error) {
	all := t.releases()
	if len(all) == 0 {
		return mutate(ctx, t.client, procedures.Txn, req, &req.RequestId)
	}
	s := all[0].session
	if slices.ContainsFunc(all, func(r txnRelease) bool { return r.session != s }) {
		return nil, invalid("the holds and terms that it ends must belong to one session")
	}
	ctx, stop := outliving(ctx)
	defer stop()
	var (
		ending []txnRelease
		lost   error
	)
	for _, r := range all {
		lost = cmp.Or(lost, r.grant.err())
	}
	for _, r := range all {
		if r.grant.err() == nil { // otherwise Unlock reports the loss
			r.once.Do(func() {
				s.grants.remove(r.grant, ErrReleased)
				ending = append(ending, r)
			})
		}
	}
	ops := t.request()
	leaveRest := func(ctx context.Context, res *conclavev1.TxnResponse) {
		for _, e := range ending {
			if !slices.ContainsFunc(all, func(r txnRelease) bool { return r.tenure == e.tenure && ran(r.op, ops, res) }) {
				if err := s.leave(ctx, e.leave, e.line()); ctx.Err() == nil {
					s.undone(e.line().name, err)
				}
			}
		}
	}
	if lost != nil {
		leaveRest(ctx, nil)
		return nil, lost
	}
	id := t.client.quickIDs.begin()
	res, err := mutateAs(ctx, t.client, id, procedures.Txn, req, &req.RequestId)
	if !errors.Is(err, ErrOutcomeUnknown) || len(ending) == 0 {
		id.end()
		leaveRest(ctx, res)
		return res, err
	}
	// A second release could end another count of a reentrant hold, so learn the outcome first.
	resolve := func() error {
		defer id.end()
		res, err := mutateAs(s.ctx, t.client, id, procedures.Txn, req, &req.RequestId)
		if err == nil || isOutcome(err) {
			leaveRest(s.ctx, res)
		}
		return err
	}
	if !s.releaseInBackground(resolve, each(ending, txnRelease.line)...) {
		id.end()
	}
	return nil, err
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
