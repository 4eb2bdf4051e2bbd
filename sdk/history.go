package conclave

import (
	"context"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// HistoryQuery selects records of the history. Its zero value selects all that have ended or changed.
type HistoryQuery struct {
	// Name is a mutex, an election, a service or a partition group. Part is the ID of an instance, or the number of a partition.
	Name, Part string
	// The records must overlap this period. To ask who had it at one time, set both to that time.
	Since, Until time.Time
	// Lost selects only what its holder did not end: expiries, disconnects, breaks, handovers and time limits.
	Lost bool
	// Limit is the size of the page: at most 1000, and by default 100. Page is History.NextPage of the previous one.
	Limit int
	Page  string
}

// History is a page of records, newest first.
type History struct {
	Records []HistoryRecord
	// NextPage is empty on the last page.
	NextPage string
	Coverage
}

// Coverage says how complete a response about the past is.
type Coverage struct {
	// Period is the part of the requested period that is recorded. It is zero if there is none.
	Period Period
	// Any records may be missing in Gaps. In Summarized, only those of busy or ever new names may be.
	Gaps, Summarized []Period
	// Restricted reports that the user may not read all resources that the query matches.
	Restricted bool
}

// Period includes both of its ends.
type Period struct{ Since, Until time.Time }

// HistoryRecord describes a hold, a term, an instance or an assignment of partitions.
type HistoryRecord struct {
	// Type is current, ended, status (an instance got the status in Cause) or summary (see Totals).
	Type     string
	Resource ResourceRef
	// Time is when it ended or changed. If it is current, it is when it began.
	Time time.Time
	// Holder had it, and HolderUser is its authenticated user. A summary has the identity of its first holder.
	Holder     Card
	HolderUser string
	Lease      LeaseID
	Token      Token
	Waited     time.Duration
	// Slot is that of a shared hold, and otherwise -1.
	Slot              int
	Instance, Address string
	Partitions        Partitions
	// Cause says why it ended, such as "released" or "session expired". The others describe an administrator's act.
	// Reason can also be "disconnected", or the error of a health check.
	Cause, Reason, Actor, User string
	// Lost reports that its holder did not end it.
	Lost   bool
	Totals HoldTotals
}

// HoldTotals adds up records that have ended.
type HoldTotals struct {
	// Count is their number. Lost and Waits count those that were lost, and those that were waited for.
	Count, Lost, Waits int64
	// Held omits those that were lost.
	Held, Waited, LongestWait time.Duration
	SeveralHolders            bool
}

// History returns who had locks, terms, instances and partitions, and why that ended.
func (c *Client) History(ctx context.Context, q HistoryQuery) (*History, error) {
	res, err := call.Read(ctx, c.calls, procedures.GetHistory, &conclavev1.GetHistoryRequest{
		Namespace: c.namespaceAddress(), Name: q.Name, Part: q.Part, Since: optionalTime(q.Since), Until: optionalTime(q.Until), Lost: q.Lost,
		Limit: pageLimit(q.Limit), PageToken: q.Page,
	})
	if err != nil {
		return nil, withOp(err, "get the history")
	}
	return &History{Records: each(res.GetRecords(), historyRecordFrom), NextPage: res.GetNextPageToken(), Coverage: coverageFrom(res.GetCoverage(), res.GetRestricted())}, nil
}

// ContendedLock is a mutex that was waited for.
type ContendedLock struct {
	Name string
	HoldTotals
}

// ContendedLocks returns the mutexes with the most waiting in a period: at most limit, which is up to 1000. Only holds that have
// ended count.
func (c *Client) ContendedLocks(ctx context.Context, within Period, limit int) ([]ContendedLock, Coverage, error) {
	res, err := call.Read(ctx, c.calls, procedures.ListContendedLocks, &conclavev1.ListContendedLocksRequest{
		Namespace: c.namespaceAddress(), Since: optionalTime(within.Since), Until: optionalTime(within.Until), Limit: pageLimit(limit),
	})
	if err != nil {
		return nil, Coverage{}, withOp(err, "list the contended locks")
	}
	return each(res.GetLocks(), func(l *conclavev1.ContendedLock) ContendedLock {
		return ContendedLock{Name: l.GetName(), HoldTotals: holdTotalsFrom(l.GetTotals())}
	}), coverageFrom(res.GetCoverage(), res.GetRestricted()), nil
}

// pageLimit converts a limit so that the server rejects one that is out of range.
func pageLimit(limit int) int32 { return int32(max(-1, min(limit, 1<<30))) }

func optionalTime(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

func historyRecordFrom(r *conclavev1.HistoryRecord) HistoryRecord {
	record := HistoryRecord{
		Type:     strings.ToLower(strings.TrimPrefix(r.GetType().String(), "TYPE_")),
		Resource: ResourceRef{Kind: kindName(r.GetResource().GetKind()), Name: r.GetResource().GetName()},
		Time:     timeFrom(r.GetTime()), Holder: cardFrom(r.GetHolder()), HolderUser: r.GetHolderUser(), Lease: LeaseID(r.GetLeaseId()), Token: Token(r.GetToken()),
		Waited: r.GetWaited().AsDuration(), Slot: -1, Instance: r.GetInstanceId(), Address: r.GetAddress(),
		Partitions: partitionsFrom(r.GetResource().GetName(), r.GetPartitions()),
		Cause:      r.GetCause(), Reason: r.GetReason(), Actor: r.GetActor(), User: r.GetUser(), Lost: r.GetLost(), Totals: holdTotalsFrom(r.GetTotals()),
	}
	if r.Slot != nil {
		record.Slot = int(r.GetSlot())
	}
	return record
}

func holdTotalsFrom(t *conclavev1.HoldTotals) HoldTotals {
	return HoldTotals{
		Count: t.GetCount(), Lost: t.GetLost(), Waits: t.GetWaits(), Held: t.GetHeld().AsDuration(), Waited: t.GetWaited().AsDuration(),
		LongestWait: t.GetLongestWait().AsDuration(), SeveralHolders: t.GetSeveralHolders(),
	}
}

func coverageFrom(c *conclavev1.Coverage, restricted bool) Coverage {
	period := func(p *conclavev1.Period) Period {
		return Period{Since: timeFrom(p.GetSince()), Until: timeFrom(p.GetUntil())}
	}
	return Coverage{Period: period(c.GetPeriod()), Gaps: each(c.GetGaps(), period), Summarized: each(c.GetSummarized(), period), Restricted: restricted}
}
