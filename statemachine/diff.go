package statemachine

import (
	"cmp"
	"fmt"
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
)

// answerDiff answers DiffKeys.
func answerDiff(r *reader, q *queryv1.DiffKeys, out *queryv1.Answer) (refusal *logv1.Refusal) {
	result := &queryv1.DiffKeysResult{}
	if result.Revision, refusal = r.resolve(q.GetRevision(), q.GetTimeMs()); refusal != nil {
		return refusal
	}
	if result.UntilRevision, refusal = r.resolve(q.GetUntilRevision(), q.GetUntilMs()); refusal != nil {
		return refusal
	}
	until := cmp.Or(result.GetUntilRevision(), r.revision)
	if until < result.GetRevision() {
		return &logv1.Refusal{
			Reason: logv1.Reason_REASON_INVALID_ARGUMENT,
			Detail: fmt.Sprintf("the mistake cannot end at revision %d, which is before revision %d", until, result.GetRevision()),
		}
	}
	result.Keys, result.Next = r.kv.Diff(q.GetPrefix(), q.GetFrom(), result.GetRevision())
	result.Keys = slices.DeleteFunc(result.Keys, func(d *queryv1.KeyDiff) bool { return d.GetFirstChange() > until })
	for _, d := range result.GetKeys() {
		lease := d.GetOld().GetLeaseId()
		d.LeaseEnded = lease != 0 && !core.LeaseAlive(r, lease)
	}
	out.Body = &queryv1.Answer_DiffKeys{DiffKeys: result}
	return nil
}

// resolve returns a readable revision: the given one, or else that of a time. It is 0 if both are.
func (r *reader) resolve(revision, ms int64) (_ int64, refusal *logv1.Refusal) {
	if revision == 0 && ms != 0 {
		if revision, refusal = r.revisionAt(ms); refusal != nil {
			return 0, refusal
		}
	}
	return revision, r.kv.Readable(revision, r.revision)
}
