package conclave

import (
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

// Op is an operation of a transaction. There are more on Job, Hold and Term: OpAck, OpNack,
// OpUnlock and OpResign.
type Op struct {
	op *conclavev1.TxnOp
	// finishes is the job whose claim ends when the operation is committed.
	finishes *Job
	// nested has the jobs whose claims a nested transaction may end.
	nested []*Job
	// releases has the holds and terms that the operation ends, with those of nested ones.
	releases []txnRelease
}

// OpPut writes a key.
func OpPut(key, value string, opts ...PutOption) Op {
	return Op{op: &conclavev1.TxnOp{Op: &conclavev1.TxnOp_Put{Put: putRequest(key, value, opts)}}}
}

// OpDelete deletes a key, or many with WithPrefix, WithEnd or WithFromKey.
func OpDelete(key string, opts ...DeleteOption) Op {
	return Op{op: &conclavev1.TxnOp{Op: &conclavev1.TxnOp_Delete{Delete: deleteRequest(key, opts)}}}
}

// OpGet reads a key, or many with WithPrefix, WithEnd or WithFromKey. It sees the
// writes of earlier operations in the transaction.
func OpGet(key string, opts ...RangeOption) Op {
	return Op{op: &conclavev1.TxnOp{Op: &conclavev1.TxnOp_Range{Range: rangeRequest(key, opts)}}}
}

// OpEnqueue adds a job to a queue.
func OpEnqueue(queue string, body []byte, opts ...EnqueueOption) Op {
	return Op{op: &conclavev1.TxnOp{Op: &conclavev1.TxnOp_Enqueue{Enqueue: enqueueRequest(queue, body, opts)}}}
}

// OpTxn nests a transaction with its comparisons and operations. Only the
// outermost transaction can have guards.
func OpTxn(t *Txn) Op {
	nested := t.request()
	return Op{op: &conclavev1.TxnOp{Op: &conclavev1.TxnOp_Txn{Txn: nested}}, nested: t.claims(), releases: t.releases()}
}

// PreviousOption is an option of OpPut, Delete, OpDelete and Watch.
type PreviousOption interface {
	PutOption
	DeleteOption
	WatchOption
}

// WithPrevious also returns the previous version of each key. Put cannot return
// it; use a transaction with OpPut.
func WithPrevious() PreviousOption { return previousOption{} }

type previousOption struct{}

func (previousOption) applyPut(req *conclavev1.PutRequest)       { req.Previous = true }
func (previousOption) applyDelete(req *conclavev1.DeleteRequest) { req.Previous = true }
func (previousOption) applyWatch(w *watch)                       { w.req.Previous = true }
