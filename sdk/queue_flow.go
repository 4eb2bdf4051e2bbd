package conclave

import (
	"context"
	"iter"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/api/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/call"
)

// QueuePolicy has the limits of a queue. A zero is no limit.
type QueuePolicy struct {
	MaxRunning, MaxRunningPerLane int64
	// Rate jobs are claimed in each RatePeriod, and at most Burst at once.
	Rate, Burst int64
	RatePeriod  time.Duration
	JobTimeout  time.Duration
	// These are set by the options of the same names.
	RetainDone, ExpireDead time.Duration
}

// QueuePause describes the pause of a queue.
type QueuePause struct {
	Paused bool
	Reason string
	Since  time.Time
	// ResumesIn is 0 if the pause lasts until Resume.
	ResumesIn time.Duration
}

// HeldBy is what keeps the ready jobs of a queue from being claimed.
type HeldBy string

// The values of HeldBy.
const (
	HeldByPause             HeldBy = "pause"
	HeldByMaxRunning        HeldBy = "max-running"
	HeldByMaxRunningPerLane HeldBy = "max-running-per-lane"
	HeldByRate              HeldBy = "rate"
	HeldByLanePause         HeldBy = "lane-pause"
	HeldBySpace             HeldBy = "lack-of-space"
)

var heldByNames = map[conclavev1.HeldBy]HeldBy{
	conclavev1.HeldBy_HELD_BY_PAUSE:                HeldByPause,
	conclavev1.HeldBy_HELD_BY_MAX_RUNNING:          HeldByMaxRunning,
	conclavev1.HeldBy_HELD_BY_MAX_RUNNING_PER_LANE: HeldByMaxRunningPerLane,
	conclavev1.HeldBy_HELD_BY_RATE:                 HeldByRate,
	conclavev1.HeldBy_HELD_BY_LANE_PAUSE:           HeldByLanePause,
	conclavev1.HeldBy_HELD_BY_SPACE:                HeldBySpace,
}

// PolicyOption is a setting of a queue. Options: ExpireDead, JobTimeout, MaxRate,
// MaxRunning, MaxRunningPerLane and RetainDone.
type PolicyOption interface {
	applyPolicy(*conclavev1.SetQueuePolicyRequest)
}

type policyOptionFunc func(*conclavev1.SetQueuePolicyRequest)

func (f policyOptionFunc) applyPolicy(req *conclavev1.SetQueuePolicyRequest) { f(req) }

// MaxRunning limits the claimed jobs of all workers together. 0 removes the limit.
func MaxRunning(n int) PolicyOption {
	return policyOptionFunc(func(req *conclavev1.SetQueuePolicyRequest) { req.MaxRunning = new(int64(n)) })
}

// MaxRunningPerLane limits the claimed jobs of each lane, but not those without one. 0 removes the limit.
func MaxRunningPerLane(n int) PolicyOption {
	return policyOptionFunc(func(req *conclavev1.SetQueuePolicyRequest) { req.MaxRunningPerLane = new(int64(n)) })
}

// MaxRate limits how often jobs are claimed, including retries. Without options, it removes the limit.
func MaxRate(opts ...RateOption) PolicyOption {
	return policyOptionFunc(func(req *conclavev1.SetQueuePolicyRequest) {
		if req.Rate = rateOf(opts); req.Rate == nil {
			req.Rate = &conclavev1.Rate{}
		}
	})
}

// JobTimeout is WithJobTimeout for the jobs without that option, from their next claim on. 0 removes the limit.
func JobTimeout(d time.Duration) PolicyOption {
	return policyOptionFunc(func(req *conclavev1.SetQueuePolicyRequest) { req.JobTimeout = durationpb.New(d) })
}

// RetainDone is WithRetain for the jobs without that option. 0 restores the default.
func RetainDone(d time.Duration) PolicyOption {
	return policyOptionFunc(func(req *conclavev1.SetQueuePolicyRequest) { req.RetainDone = durationpb.New(d) })
}

// ExpireDead removes the jobs that die from now on after d. With 0, the default, they are kept.
func ExpireDead(d time.Duration) PolicyOption {
	return policyOptionFunc(func(req *conclavev1.SetQueuePolicyRequest) { req.ExpireDead = durationpb.New(d) })
}

// Set changes the given limits and keeps the others. It creates the queue if necessary, and ends no
// claim and no pause. Like Pause and Resume, it requires the
// queue's admin permission.
func (q *Queue) Set(ctx context.Context, opts ...PolicyOption) error {
	req := &conclavev1.SetQueuePolicyRequest{Namespace: q.client.namespaceAddress(), Queue: q.name}
	for _, opt := range opts {
		opt.applyPolicy(req)
	}
	_, err := call.Mutate(ctx, q.client.calls, procedures.SetQueuePolicy, req, &req.RequestId)
	return withOp(err, "set the policy of %q", q.name)
}

// Pause stops all claims for d, or with 0 until Resume. Running jobs continue, and jobs can still be
// enqueued. It creates the queue if necessary, and replaces an earlier pause.
func (q *Queue) Pause(ctx context.Context, reason string, d time.Duration) error {
	req := &conclavev1.PauseQueueRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, Reason: reason, Duration: durationpb.New(d)}
	_, err := call.Mutate(ctx, q.client.calls, procedures.PauseQueue, req, &req.RequestId)
	return withOp(err, "pause %q", q.name)
}

// Resume ends a pause, and does nothing without one.
func (q *Queue) Resume(ctx context.Context) error {
	req := &conclavev1.ResumeQueueRequest{Namespace: q.client.namespaceAddress(), Queue: q.name}
	_, err := call.Mutate(ctx, q.client.calls, procedures.ResumeQueue, req, &req.RequestId)
	return withOp(err, "resume %q", q.name)
}

func policyFrom(p *conclavev1.QueuePolicy) QueuePolicy {
	return QueuePolicy{
		MaxRunning: p.GetMaxRunning(), MaxRunningPerLane: p.GetMaxRunningPerLane(), JobTimeout: p.GetJobTimeout().AsDuration(),
		Rate: p.GetRate().GetTokens(), Burst: p.GetRate().GetBurst(), RatePeriod: p.GetRate().GetPeriod().AsDuration(),
		RetainDone: p.GetRetainDone().AsDuration(), ExpireDead: p.GetExpireDead().AsDuration(),
	}
}

func pauseFrom(p *conclavev1.QueuePause) QueuePause {
	if p == nil {
		return QueuePause{}
	}
	return QueuePause{Paused: true, Reason: p.GetReason(), Since: p.GetSince().AsTime(), ResumesIn: p.GetResumesIn().AsDuration()}
}

// Lane counts the jobs of a lane. The name is empty for the jobs without one.
type Lane struct {
	Name           string
	Ready, Claimed int64
	Paused         bool
}

// Lanes iterates over the lanes that are paused or have a ready or claimed job, in order of name. It
// fetches one page at a time.
func (q *Queue) Lanes(ctx context.Context) iter.Seq2[Lane, error] {
	return pages(ctx, q.client, procedures.ListLanes, func(last *conclavev1.Lane) *conclavev1.ListLanesRequest {
		return &conclavev1.ListLanesRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, After: last.GetLane(), Limit: pageSize}
	}, (*conclavev1.ListLanesResponse).GetLanes, func(l *conclavev1.Lane) Lane {
		return Lane{l.GetLane(), l.GetReady(), l.GetClaimed(), l.GetPaused()}
	}, "list the lanes of %q", q.name)
}

// PauseLane stops the claims of one lane until ResumeLane. Its running jobs continue. The queue must exist.
func (q *Queue) PauseLane(ctx context.Context, lane string) error {
	req := &conclavev1.PauseLaneRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, Lane: lane}
	_, err := call.Mutate(ctx, q.client.calls, procedures.PauseLane, req, &req.RequestId)
	return withOp(err, "pause lane %q of %q", lane, q.name)
}

// ResumeLane ends the pause of a lane, and does nothing without one.
func (q *Queue) ResumeLane(ctx context.Context, lane string) error {
	req := &conclavev1.ResumeLaneRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, Lane: lane}
	_, err := call.Mutate(ctx, q.client.calls, procedures.ResumeLane, req, &req.RequestId)
	return withOp(err, "resume lane %q of %q", lane, q.name)
}

// PurgeLane is Purge for one lane. It reads all jobs of the queue.
func (q *Queue) PurgeLane(ctx context.Context, lane, reason string, opts ...BulkOption) (removed int64, err error) {
	for cursor := (*conclavev1.JobCursor)(nil); ; {
		req := &conclavev1.PurgeLaneRequest{Namespace: q.client.namespaceAddress(), Queue: q.name, Lane: lane, Reason: reason, Cursor: cursor}
		res, err := bulkStep(ctx, q.client, opts, procedures.PurgeLane, req, &req.RequestId)
		removed += res.GetRemoved()
		if cursor = res.GetCursor(); err != nil || cursor == nil {
			return removed, withOp(err, "purge lane %q of %q", lane, q.name)
		}
	}
}
