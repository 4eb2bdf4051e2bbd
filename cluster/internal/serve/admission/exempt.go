package admission

import (
	"slices"
	"strings"

	"github.com/conclavehq/conclave/cluster/internal/serve/quota"
	"github.com/conclavehq/conclave/internal/api/jobmeta"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
)

// A command that ends work must succeed at a limit (promise S6), also if its client knows nothing of limits.
// So the leader removes its optional payload before it logs the command. No removed field is part of a
// request's fingerprint, so a retry is recognized whether or not it is trimmed.

// shortText is the most bytes of a reason, a note or a worker's name at a limit.
const shortText = 96

// operation is a command, or an operation of a transaction.
type operation interface {
	GetPut() *logv1.Put
	GetDeleteRange() *logv1.DeleteRange
	GetTxn() *logv1.Txn
	GetEnqueue() *logv1.Enqueue
	GetClaimJobs() *logv1.ClaimJobs
	GetAckJob() *logv1.AckJob
	GetNackJob() *logv1.NackJob
}

// eachOperation visits an operation and all that are nested in it, in both branches.
func eachOperation(op operation, visit func(operation)) {
	visit(op)
	for _, branch := range [...][]*logv1.TxnOp{op.GetTxn().GetSuccess(), op.GetTxn().GetFailure()} {
		for _, nested := range branch {
			eachOperation(nested, visit)
		}
	}
}

// onlyReads reports whether there is a transaction, and it changes nothing.
func onlyReads(txn *logv1.Txn) bool {
	writes := func(op *logv1.TxnOp) bool { return op.GetRange() == nil && !onlyReads(op.GetTxn()) }
	return txn != nil && !slices.ContainsFunc(txn.GetSuccess(), writes) && !slices.ContainsFunc(txn.GetFailure(), writes)
}

// trimmer changes one command.
type trimmer struct {
	*batch
	command *logv1.Command
	changed bool
}

// trim removes what a command would store beyond the levels of the memory and the space for jobs. tenant may be nil.
func (b *batch) trim(c *candidate, tenant *quota.Tenant, l levels) (err error) {
	t := trimmer{batch: b, command: c.decode()}
	if l != (levels{}) {
		t.slowDown(tenant, l[jobSpace])
	}
	if l[memory] == full || l[jobSpace] == full {
		if t.command.GetRequestId() != nil && onlyReads(t.command.GetTxn()) && !b.resent(c) {
			t.command.RequestId, t.changed = nil, true // its response need not be stored
		}
		t.reasons()
		eachOperation(t.command, func(op operation) {
			t.claim(op.GetClaimJobs())
			if nack := op.GetNackJob(); nack.GetDelayMs() < 0 && !nack.GetNotFailed() { // the limit may have rejected its handler
				nack.LackedSpace, t.changed = true, true
			}
		})
	}
	if l[jobSpace] == full {
		t.jobs()
	}
	if t.changed {
		c.trimmed = true
		c.encoded, err = t.command.MarshalVT()
	}
	return err
}

// cut truncates a text at the end of a character.
func (t *trimmer) cut(text *string, limit int) {
	if len(*text) > limit {
		*text, t.changed = strings.ToValidUTF8((*text)[:limit], ""), true
	}
}

// reasons trims the texts that are stored both in memory and on disk.
func (t *trimmer) reasons() {
	switch body := t.command.GetBody().(type) {
	case *logv1.Command_RevokeLease:
		t.cut(&body.RevokeLease.Reason, shortText)
	case *logv1.Command_BreakMutex:
		t.cut(&body.BreakMutex.Reason, shortText)
	case *logv1.Command_HandOver:
		t.cut(&body.HandOver.Reason, shortText)
	case *logv1.Command_BreakBarrier:
		t.cut(&body.BreakBarrier.Reason, shortText)
		t.cut(&body.BreakBarrier.Actor, shortText) // each waiting party gets a copy
	case *logv1.Command_PauseQueue:
		t.cut(&body.PauseQueue.Reason, shortText)
	}
}

// claim trims the card, which is copied to the wait and to each job. It also limits the number of jobs,
// because a claimed job is larger than a ready one. claim may be nil.
func (t *trimmer) claim(claim *logv1.ClaimJobs) {
	if card := claim.GetCard(); card.SizeVT() > shortText {
		t.cut(&card.Identity, shortText)
		t.cut(&card.Host, shortText)
		process := card.Labels[jobmeta.ProcessLabel]
		card.Purpose, card.User, card.Labels, t.changed = "", "", nil, true
		if t.cut(&process, shortText/3); process != "" {
			card.Labels = map[string]string{jobmeta.ProcessLabel: process}
		}
	}
	if claim.GetMax() > 1 && t.queue(t.command, claim.GetQueue()).GetClaimed() >= manyJobs {
		claim.Ahead = claim.Ahead / claim.Max // the one job is ahead only if all were
		claim.Max, t.changed = 1, true
	}
}

// jobs trims what is stored in the record of a job, which is only on disk.
func (t *trimmer) jobs() {
	if extend := t.command.GetExtendClaim(); extend != nil {
		t.cut(&extend.Note, shortText)
	}
	if bury := t.command.GetBuryJob(); bury != nil {
		t.cut(&bury.Reason, shortText)
		t.cut(&bury.Stack, 0)
	}
	eachOperation(t.command, func(op operation) {
		if nack := op.GetNackJob(); nack != nil {
			t.cut(&nack.Reason, shortText)
			nack.Stack, nack.AtLimit, t.changed = "", true, true
		}
	})
}
