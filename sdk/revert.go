package conclave

import (
	"context"
	"iter"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// RevertOptions select what Revert undoes.
type RevertOptions struct {
	// To or ToTime is the state to return to. A time selects a state that is at most 100 ms older, by
	// the cluster time.
	To     Revision
	ToTime time.Time
	// Until or UntilTime is the end of the mistake. Without them, the mistake is each key's first
	// change, and also its first deletion.
	Until     Revision
	UntilTime time.Time
	// Overwrite, DeleteNew and Leased include the keys that are otherwise skipped with RevertChanged,
	// RevertNew and RevertLeased.
	Overwrite, DeleteNew, Leased bool
	// DryRun only reports the outcomes.
	DryRun bool
}

// RevertOutcome is the change to a key, or the reason why Revert skipped it.
type RevertOutcome string

// The outcomes of Revert.
const (
	RevertRestored RevertOutcome = "restored"
	RevertDeleted  RevertOutcome = "deleted"
	RevertChanged  RevertOutcome = "changed" // it changed again after the mistake
	RevertNew      RevertOutcome = "new"     // it did not exist
	RevertLeased   RevertOutcome = "leased"  // it has or had a lease
	RevertExpired  RevertOutcome = "expired" // its lease has ended
	RevertLock     RevertOutcome = "lock"    // it belongs to a lock or election of an etcd client
)

// RevertedKey is a key that differed from its earlier state.
type RevertedKey struct {
	Key     string
	Outcome RevertOutcome
}

// RevertStep is the result of one commit of Revert.
type RevertStep struct {
	// To and Until are the revisions that the options select.
	To, Until Revision
	Keys      []RevertedKey
}

// Revert writes the keys with a prefix back from their history, in key order, one step per iteration.
// It is not atomic, and is safe to repeat with the same options after any error. It fails with
// ErrCompacted if the history is gone.
func (c *Client) Revert(ctx context.Context, prefix string, o RevertOptions, opts ...BulkOption) iter.Seq2[RevertStep, error] {
	return func(yield func(RevertStep, error) bool) {
		req := &conclavev1.RevertKeysRequest{
			Namespace: c.namespaceAddress(), Prefix: prefix, ToRevision: int64(o.To), UntilRevision: int64(o.Until),
			Overwrite: o.Overwrite, DeleteNew: o.DeleteNew, Leased: o.Leased, DryRun: o.DryRun,
		}
		if !o.ToTime.IsZero() {
			req.ToTime = timestamppb.New(o.ToTime)
		}
		if !o.UntilTime.IsZero() {
			req.UntilTime = timestamppb.New(o.UntilTime)
		}
		effect := call.Repeats // a retry would omit the keys that the lost attempt has written
		if o.DryRun {
			effect = call.Reads
		}
		for {
			brief, cancel := stepContext(ctx, opts)
			res, err := call.Do(brief, c.calls, effect, procedures.RevertKeys, req)
			cancel()
			if err != nil {
				yield(RevertStep{}, withOp(err, "revert %q", prefix))
				return
			}
			step := RevertStep{To: Revision(res.GetToRevision()), Until: Revision(res.GetUntilRevision()), Keys: each(res.GetKeys(), revertedFrom)}
			if !yield(step, nil) || len(res.GetNext()) == 0 {
				return
			}
			req.From, req.ToRevision, req.UntilRevision = res.GetNext(), res.GetToRevision(), res.GetUntilRevision()
			req.ToTime, req.UntilTime = nil, nil
		}
	}
}

func revertedFrom(k *conclavev1.RevertedKey) RevertedKey {
	outcome := strings.ToLower(strings.TrimPrefix(k.GetOutcome().String(), "OUTCOME_"))
	return RevertedKey{Key: k.GetKey() + string(k.GetKeyBytes()), Outcome: RevertOutcome(outcome)}
}
