package router

import (
	"errors"
	"slices"

	"github.com/conclavehq/conclave/cluster/internal/api"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// CheckFormat returns an error unless all nodes support a command.
func (r *Router) CheckFormat(command *logv1.Command) error {
	encoded, err := command.MarshalVT()
	if err != nil {
		return err
	}
	return r.catalog.CheckFormat(entry.MarksOf(encoded).Format)
}

// downgrade returns a command in a form that all nodes support, or rejects it. The command must be
// valid, and encoded is its encoding.
func (r *Router) downgrade(command *logv1.Command, encoded []byte) ([]byte, error) {
	err := r.catalog.CheckFormat(entry.MarksOf(encoded).Format)
	if err == nil {
		return encoded, nil
	}
	if errors.Is(err, api.ErrUnavailable) { // the nodes may well support it
		return nil, err
	}
	if dropUserName(command) || dropStack(command) || dropConfirms(command) {
		if encoded, err = command.MarshalVT(); err != nil {
			return nil, err
		}
		return r.downgrade(command, encoded)
	}
	if nack := command.GetNackJob(); nack.GetNotFailed() {
		nack.NotFailed = false // until all nodes are upgraded, each attempt counts
		return command.MarshalVT()
	}
	if acquire := command.GetAcquireMutex(); len(acquire.GetKeeps()) > 0 {
		acquire.Keeps = nil // until then, a wait that cannot end lasts until its bound
		return command.MarshalVT()
	}
	if deletion := command.GetDeleteNamespace(); deletion.GetLastRevision() != 0 {
		deletion.LastRevision = 0 // until then, deletions are not recorded
		return command.MarshalVT()
	}
	return nil, err
}

// dropUserName leaves the user of a command to the audit log. Like the functions below, it reports
// whether it changed the command.
func dropUserName(command *logv1.Command) (dropped bool) {
	dropped, command.UserName = command.GetUserName() != "", ""
	return dropped
}

// dropStack leaves a failed job with only its reason.
func dropStack(command *logv1.Command) (dropped bool) {
	if bury := command.GetBuryJob(); bury.GetStack() != "" {
		bury.Stack, dropped = "", true
	}
	drop := func(nack *logv1.NackJob) {
		if nack.GetStack() != "" {
			nack.Stack, dropped = "", true
		}
	}
	drop(command.GetNackJob())
	eachOp(command.GetTxn(), func(op *logv1.TxnOp) { drop(op.GetNackJob()) })
	return dropped
}

// dropConfirms makes a claim count even if it never reaches its worker.
func dropConfirms(command *logv1.Command) (dropped bool) {
	drop := func(claim *logv1.ClaimJobs) {
		if claim.GetConfirms() {
			claim.Confirms, dropped = false, true
		}
	}
	drop(command.GetClaimJobs())
	eachOp(command.GetTxn(), func(op *logv1.TxnOp) { drop(op.GetClaimJobs()) })
	return dropped
}

// eachOp visits the operations of a transaction, including nested ones.
func eachOp(txn *logv1.Txn, visit func(*logv1.TxnOp)) {
	for _, op := range slices.Concat(txn.GetSuccess(), txn.GetFailure()) {
		visit(op)
		eachOp(op.GetTxn(), visit)
	}
}
