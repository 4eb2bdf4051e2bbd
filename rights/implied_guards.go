package rights

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// withoutImpliedGuards returns the part of a command that needs permissions. A guard for a hold or term that
// its transaction releases needs none: it reveals no more than the release, and clients add it by themselves.
func withoutImpliedGuards(cmd *logv1.Command) *logv1.Command {
	txn := cmd.GetTxn()
	implied := func(guard *logv1.Guard) bool { return releases(txn, guard) }
	if !slices.ContainsFunc(txn.GetGuards(), implied) {
		return cmd
	}
	return &logv1.Command{NamespaceId: cmd.GetNamespaceId(), Body: &logv1.Command_Txn{Txn: &logv1.Txn{
		Guards:   slices.DeleteFunc(slices.Clone(txn.GetGuards()), implied),
		Compares: txn.GetCompares(), Success: txn.GetSuccess(), Failure: txn.GetFailure(),
	}}}
}

// releases reports whether any branch of a transaction releases the hold or term of a guard.
func releases(txn *logv1.Txn, guard *logv1.Guard) bool {
	mutex, election := guard.GetMutex(), guard.GetElection()
	guarded := func(hold *logv1.HoldRef) bool {
		return mutex != nil && hold.GetName() == mutex.GetName() && hold.GetToken() == mutex.GetToken() && hold.GetSlot() == mutex.GetSlot()
	}
	ends := func(op *logv1.TxnOp) bool {
		if resign := op.GetResign(); resign != nil {
			return election != nil && resign.GetName() == election.GetName() && resign.GetTerm() == election.GetTerm()
		}
		return slices.ContainsFunc(op.GetReleaseLocks().GetHolds(), guarded) || op.GetTxn() != nil && releases(op.GetTxn(), guard)
	}
	return slices.ContainsFunc(txn.GetSuccess(), ends) || slices.ContainsFunc(txn.GetFailure(), ends)
}
