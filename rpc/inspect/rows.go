package inspect

import (
	"time"

	"github.com/conclavehq/conclave/internal/stats"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// Each type in this file describes one resource, or several together. Plus adds counts, and keeps the
// longest duration and the latest time.

// Namespace describes the leases and locks of a namespace.
type Namespace struct {
	Leases, Locks, LockWaiters int64
	// LongestBlocking is the longest hold of a lock that has waiters.
	LongestHold, LongestBlocking time.Duration
	// Disconnected counts the sessions in the grace period of release_on_disconnect.
	Disconnected int64
}

// Plus returns the row for both.
func (a Namespace) Plus(b Namespace) Namespace {
	return Namespace{
		Leases: a.Leases + b.Leases, Locks: a.Locks + b.Locks, LockWaiters: a.LockWaiters + b.LockWaiters,
		LongestHold: max(a.LongestHold, b.LongestHold), LongestBlocking: max(a.LongestBlocking, b.LongestBlocking),
		Disconnected: a.Disconnected + b.Disconnected,
	}
}

func lockRow(m *queryv1.MutexInfo, now time.Time) Namespace {
	row := Namespace{LockWaiters: m.GetWaiting()}
	if hold := m.GetHold(); hold.GetLeaseId() != 0 {
		row.Locks, row.LongestHold = 1, since(hold.GetCard().GetSinceMs(), now)
	}
	if row.LockWaiters > 0 {
		row.LongestBlocking = row.LongestHold
	}
	return row
}

// since returns the time since a Unix time in milliseconds. It is 0 if that is unset or in the future.
func since(ms int64, now time.Time) time.Duration {
	if ms == 0 {
		return 0
	}
	return max(0, now.Sub(time.UnixMilli(ms)))
}

// Queue describes a queue.
type Queue struct {
	Ready, Delayed, Claimed, Blocked, Dead, Done, Workers int64
	// Unattended is 1 for a queue with ready jobs and no worker, unless it is paused.
	Unattended int64
	// Paused is 1 for a paused queue, and Limited for one whose policy holds its ready jobs back.
	Paused, Limited int64
	// Stalled is how long jobs have waited for claimed ones without any new claim.
	Stalled time.Duration
	// Oldest is how long the oldest job has been ready.
	Oldest time.Duration
	// These are totals since the queue was created. Plus drops them, because they would fall when one
	// of the queues is deleted.
	Enqueued, Acked, Failed int64
}

// Plus returns the row for both.
func (a Queue) Plus(b Queue) Queue {
	return Queue{
		Ready: a.Ready + b.Ready, Delayed: a.Delayed + b.Delayed, Claimed: a.Claimed + b.Claimed, Blocked: a.Blocked + b.Blocked,
		Dead: a.Dead + b.Dead, Done: a.Done + b.Done, Workers: a.Workers + b.Workers, Unattended: a.Unattended + b.Unattended,
		Paused: a.Paused + b.Paused, Limited: a.Limited + b.Limited, Oldest: max(a.Oldest, b.Oldest), Stalled: max(a.Stalled, b.Stalled),
	}
}

func (a Queue) rank() int {
	switch {
	case a.Dead+a.Ready+a.Delayed+a.Claimed+a.Blocked > 0:
		return rankOf(a.Dead)
	case a.Done+a.Workers+a.Paused > 0:
		return rankIdle
	}
	return rankUnused
}

// queueRow needs the time since the shard's last commit, during which the log clock has not advanced.
func queueRow(q *queryv1.QueueStats, idle time.Duration) Queue {
	row := Queue{
		Ready: q.GetReady(), Delayed: q.GetDelayed(), Claimed: q.GetClaimed(), Blocked: q.GetBlocked(), Dead: q.GetDead(), Done: q.GetDone(),
		Workers: q.GetWorkers(), Unattended: count(q.GetReady() > 0 && q.GetWorkers() == 0 && q.GetPause() == nil),
		Paused: count(q.GetPause() != nil), Limited: count(q.GetPause() == nil && q.GetHeldBy() != queryv1.HeldBy_HELD_BY_UNSPECIFIED),
		Enqueued: q.GetEnqueuedTotal(), Acked: q.GetAckedTotal(), Failed: q.GetNackedTotal() + q.GetExpiredTotal(),
	}
	if row.Ready > 0 {
		row.Oldest = time.Duration(q.GetOldestReadyMs())*time.Millisecond + idle
	}
	if q.StalledMs != nil {
		row.Stalled = time.Duration(q.GetStalledMs())*time.Millisecond + idle
	}
	return row
}

// Election describes an election.
type Election struct{ Leaderless, Candidates int64 }

// Plus returns the row for both.
func (a Election) Plus(b Election) Election {
	return Election{Leaderless: a.Leaderless + b.Leaderless, Candidates: a.Candidates + b.Candidates}
}

// UnownedAfter is how long partitions may be without an owner, as while a new group settles.
const UnownedAfter = 3 * time.Second

// Group describes a partition group.
type Group struct {
	// Unowned counts the partitions without an owner. Vanished is 1 for a group whose last member has left.
	Unowned, Vanished int64
}

// Plus returns the row for both.
func (a Group) Plus(b Group) Group {
	return Group{Unowned: a.Unowned + b.Unowned, Vanished: a.Vanished + b.Vanished}
}

// Unowned returns how many partitions of a group have no owner, unless that has just begun.
func Unowned(g *queryv1.GroupInfo, now time.Time) int64 {
	return g.GetUnowned() * count(since(g.GetUnownedMs(), now) > UnownedAfter)
}

// Service describes a service.
type Service struct {
	Serving, NotServing int64
	// Unavailable is 1 for a service without a serving instance.
	Unavailable int64
}

// Plus returns the row for both.
func (a Service) Plus(b Service) Service {
	return Service{Serving: a.Serving + b.Serving, NotServing: a.NotServing + b.NotServing, Unavailable: a.Unavailable + b.Unavailable}
}

func serviceRow(s *queryv1.ServiceSummary) Service {
	return Service{Serving: s.GetServing(), NotServing: s.GetInstances() - s.GetServing(), Unavailable: count(s.GetServing() == 0)}
}

// Schedule describes a schedule.
type Schedule struct {
	// Failing is 1 for a schedule that could not add its last job.
	Paused, Failing int64
	// LastRunMs and LastMissedMs are Unix times, or 0.
	LastRunMs, LastMissedMs int64
	// Plus drops these totals, as for a queue.
	Missed, Skipped int64
}

// Plus returns the row for both.
func (a Schedule) Plus(b Schedule) Schedule {
	return Schedule{
		Paused: a.Paused + b.Paused, Failing: a.Failing + b.Failing,
		LastRunMs: max(a.LastRunMs, b.LastRunMs), LastMissedMs: max(a.LastMissedMs, b.LastMissedMs),
	}
}

func scheduleRow(s *queryv1.ScheduleInfo) Schedule {
	return Schedule{
		Paused: count(s.GetPaused()), Failing: count(s.GetProblem() != ""),
		LastRunMs: s.GetLastMs(), LastMissedMs: s.GetLastMissedMs(), Missed: s.GetMissed(), Skipped: s.GetSkipped(),
	}
}

// Losses counts what a namespace's clients have lost since the first sample.
type Losses = stats.Losses

func count(b bool) int64 {
	if b {
		return 1
	}
	return 0
}
