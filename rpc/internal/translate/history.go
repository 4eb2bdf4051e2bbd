package translate

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/inspect"
)

// RecordedThings returns the types of resources with a history that a kind stands for, and whether there are any.
func RecordedThings(kind conclavev1.ResourceKind) (things []logv1.Thing, recorded bool) {
	things = slices.DeleteFunc(slices.Clone(inspect.Recorded), func(thing logv1.Thing) bool {
		return kind != conclavev1.ResourceKind_RESOURCE_KIND_UNSPECIFIED && kind != resourceKinds[thing]
	})
	return things, len(things) > 0
}

var recordTypes = map[logv1.HistoryRecord_Type]conclavev1.HistoryRecord_Type{
	logv1.HistoryRecord_TYPE_CURRENT: conclavev1.HistoryRecord_TYPE_CURRENT,
	logv1.HistoryRecord_TYPE_ENDED:   conclavev1.HistoryRecord_TYPE_ENDED,
	logv1.HistoryRecord_TYPE_STATUS:  conclavev1.HistoryRecord_TYPE_STATUS,
	logv1.HistoryRecord_TYPE_SUMMARY: conclavev1.HistoryRecord_TYPE_SUMMARY,
}

// HistoryRecord returns a record of the journal for the API.
func HistoryRecord(r *logv1.HistoryRecord) *conclavev1.HistoryRecord {
	return &conclavev1.HistoryRecord{
		Type: recordTypes[r.GetType()], Resource: ResourceRef(r.GetThing(), r.GetName()), Time: Timestamp(r.GetAtMs()),
		Holder: Card(r.GetCard()), HolderUser: r.GetCard().GetUser(), LeaseId: r.GetLeaseId(), Token: r.GetToken(), Waited: OptionalDuration(r.GetCard().GetWaitedMs()),
		Slot: r.Slot, InstanceId: r.GetInstanceId(), Address: r.GetAddress(), Partitions: Each(r.GetPartitions(), partitionRange),
		Cause: r.GetCause(), Reason: r.GetReason(), Actor: r.GetActor(), User: r.GetUser(), Lost: r.GetLost(), Totals: holdTotals(r.GetTally()),
	}
}

// ContendedLock returns the totals of a lock for the API.
func ContendedLock(r *logv1.HistoryRecord) *conclavev1.ContendedLock {
	return &conclavev1.ContendedLock{Name: r.GetName(), Totals: holdTotals(r.GetTally())}
}

func holdTotals(t *logv1.HistoryTally) *conclavev1.HoldTotals {
	if t == nil {
		return nil
	}
	return &conclavev1.HoldTotals{
		Count: t.GetCount(), Lost: t.GetLost(), Held: Duration(t.GetHeldMs()), Waits: t.GetWaits(), Waited: Duration(t.GetWaitedMs()),
		LongestWait: Duration(t.GetLongestWaitMs()), SeveralHolders: t.GetSeveralHolders(),
	}
}

// EndedHold returns a past hold for ListHolds.
func EndedHold(r *logv1.HistoryRecord) *conclavev1.EndedHold {
	hold := &conclavev1.EndedHold{Token: r.GetToken(), LeaseId: r.GetLeaseId(), Card: Card(r.GetCard()), Ended: Timestamp(r.GetAtMs())}
	if r.GetLost() {
		hold.Cause, hold.Reason, hold.Actor, hold.User = r.GetCause(), r.GetReason(), r.GetActor(), r.GetUser()
	}
	return hold
}

// Coverage says which part of a query's period its result covers. A gap at its beginning only shortens it.
func Coverage(q *queryv1.GetHistory, result *queryv1.GetHistoryResult) *conclavev1.Coverage {
	covered, gaps := &logv1.Period{FromMs: q.GetSinceMs(), ToMs: result.GetNowMs()}, result.GetGaps()
	if until := q.GetUntilMs(); until != 0 {
		covered.ToMs = min(covered.ToMs, until)
	}
	if len(gaps) > 0 && gaps[0].GetFromMs() <= covered.FromMs {
		covered.FromMs, gaps = gaps[0].GetToMs()+1, gaps[1:]
	}
	out := &conclavev1.Coverage{Gaps: Each(gaps, period)}
	if covered.FromMs > covered.ToMs {
		return out
	}
	out.Period = period(covered)
	for _, p := range result.GetSummarized() {
		if from, to := max(p.GetFromMs(), covered.FromMs), min(p.GetToMs(), covered.ToMs); from <= to {
			out.Summarized = append(out.Summarized, period(&logv1.Period{FromMs: from, ToMs: to}))
		}
	}
	return out
}

func period(p *logv1.Period) *conclavev1.Period {
	return &conclavev1.Period{Since: Timestamp(p.GetFromMs()), Until: Timestamp(p.GetToMs())}
}
