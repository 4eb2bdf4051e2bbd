package test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/format/keys"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/recipes/core"
	"github.com/conclavehq/conclave/recipes/model"
)

// flowWorld runs random commands on a queue with a policy. It recounts the jobs instead of predicting them.
type flowWorld struct {
	*queueWorld
	policy *logv1.QueuePolicy
	paused bool
	until  int64 // of the pause, 0 without an end
	// tokens is an upper bound of the bucket, in thousandths.
	tokens int64
	jobs   []*queryv1.JobInfo // ready and claimed, after the last command
}

func newFlowWorld(t *testing.T, seed uint64) *flowWorld {
	w := &queueWorld{t: t, rng: rand.New(rand.NewPCG(seed, 14)), state: model.New(), sim: &simQueue{clock: 1}}
	for id := range int64(4) {
		w.newLease(id + 1)
	}
	return &flowWorld{queueWorld: w}
}

// Promises Q16 to Q20.
func TestQueueFlowKeepsItsLimits(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := newFlowWorld(t, seed)
			w.run(w.setPolicy())
			for range 500 {
				w.run(w.command())
			}
			w.run(&logv1.Command{Body: &logv1.Command_PurgeQueue{PurgeQueue: &logv1.PurgeQueue{Queue: worldQueue}}})
			w.must(&logv1.Command{Body: &logv1.Command_DeleteQueue{DeleteQueue: &logv1.DeleteQueue{Queue: worldQueue}}})
			for _, table := range []keys.Table{keys.Lane, keys.LaneOrder, keys.LaneJob, keys.LanedReady} {
				if left := w.state.Records(1, table); len(left) > 0 {
					t.Errorf("table %#x keeps %d records", table, len(left))
				}
			}
		})
	}
}

func (w *flowWorld) setPolicy() *logv1.Command {
	rate := &logv1.Rate{Tokens: 5 * w.rng.Int64N(2), PeriodMs: 1000, Burst: 3}
	if w.policy.GetRate() == nil {
		w.tokens = 3000
	}
	return &logv1.Command{Body: &logv1.Command_SetQueuePolicy{SetQueuePolicy: &logv1.SetQueuePolicy{
		Queue: worldQueue, MaxRunning: new(2 * w.rng.Int64N(4)), MaxRunningPerLane: new(w.rng.Int64N(3)), Rate: rate, JobTimeoutMs: new(700 * w.rng.Int64N(2)),
	}}}
}

func (w *flowWorld) command() *logv1.Command {
	job := &queryv1.JobInfo{JobId: 1}
	if len(w.jobs) > 0 {
		job = w.jobs[w.rng.IntN(min(len(w.jobs), 6))] // mostly a claimed one
	}
	id, receipt, c := job.GetJobId(), job.GetReceipt(), &logv1.Command{}
	switch n := w.rng.IntN(100); {
	case n < 22:
		c.Body = &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{
			Queue: worldQueue, Lane: []string{"", "a", "a", "b", "c"}[w.rng.IntN(5)], Group: []string{"", "", "g"}[w.rng.IntN(3)], AnyOrder: n%2 == 0,
			Priority: w.rng.Int32N(3), DelayMs: 200 * w.rng.Int64N(2), MaxAttempts: 3, BackoffMs: 100,
		}}
	case n < 45:
		c.Body = &logv1.Command_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{
			Confirms: w.rng.IntN(2) == 0, Ahead: w.rng.Int32N(3),
			Queue: worldQueue, LeaseId: w.leases[w.rng.IntN(4)], Max: 1 + w.rng.Int32N(3)*w.rng.Int32N(2), ClaimMs: simClaimMS, WaitMs: 600 * w.rng.Int64N(2),
		}}
	case n < 60:
		c.Body = &logv1.Command_AckJob{AckJob: &logv1.AckJob{Queue: worldQueue, JobId: id, Receipt: receipt}}
	case n < 66:
		c.Body = &logv1.Command_NackJob{NackJob: &logv1.NackJob{Queue: worldQueue, JobId: id, Receipt: receipt, NotFailed: n%2 == 0}}
	case n < 70:
		c.Body = &logv1.Command_ExtendClaim{ExtendClaim: &logv1.ExtendClaim{Queue: worldQueue, JobId: id, Receipt: receipt}}
	case n < 72:
		c.Body = &logv1.Command_BuryJob{BuryJob: &logv1.BuryJob{Queue: worldQueue, JobId: id}}
	case n < 74:
		c.Body = &logv1.Command_CancelJob{CancelJob: &logv1.CancelJob{Queue: worldQueue, JobId: id}}
	case n < 76:
		c.Body = &logv1.Command_KickSelectedJobs{KickSelectedJobs: &logv1.KickSelectedJobs{Queue: worldQueue, JobIds: []uint64{id}, Claimed: true}}
	case n < 78:
		lost := w.leases[0]
		w.leases = w.leases[1:]
		w.newLease(lost + 4)
		c.Body = &logv1.Command_RevokeLease{RevokeLease: &logv1.RevokeLease{LeaseId: lost}}
	case n < 80:
		length := 300 * w.rng.Int64N(3)
		if w.paused, w.until = true, 0; length > 0 {
			w.until = w.sim.clock + length
		}
		c.Body = &logv1.Command_PauseQueue{PauseQueue: &logv1.PauseQueue{Queue: worldQueue, ForMs: length}}
	case n < 85:
		w.paused = false
		c.Body = &logv1.Command_ResumeQueue{ResumeQueue: &logv1.ResumeQueue{Queue: worldQueue}}
	case n < 88:
		return w.setPolicy()
	default:
		passed := 1 + w.rng.Int64N(400)
		w.sim.clock, w.tokens = w.sim.clock+passed, min(3000, w.tokens+5*passed)
		w.paused = w.paused && (w.until == 0 || w.until > w.sim.clock)
		c.Body = &logv1.Command_ExpireTimers{ExpireTimers: &logv1.ExpireTimers{}}
	}
	return c
}

// count returns the number of jobs in a state, by lane.
func count(jobs []*queryv1.JobInfo, state logv1.JobState) (lanes map[string]int64, all int64) {
	lanes = map[string]int64{}
	for _, j := range jobs {
		if j.GetState() == state {
			lanes[j.GetLane()]++
			all++
		}
	}
	return lanes, all
}

// run applies a command, and checks the queue.
func (w *flowWorld) run(cmd *logv1.Command) {
	result, before := w.apply(cmd), w.jobs
	if set := result.GetSetQueuePolicy(); set != nil {
		w.policy = set.GetPolicy()
	}
	require := func(holds bool, format string, args ...any) {
		if !holds {
			w.t.Fatalf("after %v: %s", cmd, fmt.Sprintf(format, args...))
		}
	}
	w.jobs = nil
	for _, state := range []logv1.JobState{claimed, ready} {
		page := w.ask(&queryv1.Query{Body: &queryv1.Query_PeekJobs{PeekJobs: &queryv1.PeekJobs{Queue: worldQueue, State: state, Limit: 1000}}})
		w.jobs = append(w.jobs, page.GetPeekJobs().GetJobs()...)
	}
	waiting, allWaiting := count(w.jobs, ready)
	running, allRunning := count(w.jobs, claimed)
	stats := w.ask(&queryv1.Query{Body: &queryv1.Query_GetQueue{GetQueue: &queryv1.GetQueue{Queue: worldQueue}}}).GetGetQueue().GetStats()
	require(stats.GetReady() == allWaiting && stats.GetClaimed() == allRunning, "the counts are %v, but %d are ready and %d claimed", stats, allWaiting, allRunning)
	var listed int64
	for _, lane := range w.ask(&queryv1.Query{Body: &queryv1.Query_ListLanes{ListLanes: &queryv1.ListLanes{Queue: worldQueue}}}).GetListLanes().GetLanes() {
		require(lane.GetReady() == waiting[lane.GetLane()] && lane.GetClaimed() == running[lane.GetLane()], "a lane counts %v", lane)
		listed += lane.GetReady() + lane.GetClaimed()
	}
	require(listed == allWaiting+allRunning, "the lanes count %d jobs", listed)

	most, perLane := w.policy.GetMaxRunning(), w.policy.GetMaxRunningPerLane()
	for _, j := range w.jobs[:allRunning] {
		require(j.GetTimeoutInMs() == 0 || j.GetDueInMs() <= j.GetTimeoutInMs(), "the claim of %v outlasts its time limit", j)
		if slices.ContainsFunc(before, func(old *queryv1.JobInfo) bool {
			return old.GetJobId() == j.GetJobId() && old.GetReceipt() == j.GetReceipt()
		}) {
			continue
		}
		w.tokens -= 1000
		require(!w.paused && (w.policy.GetRate() == nil || w.tokens >= 0), "job %d was claimed during a pause or without a token", j.GetJobId())
		require(most == 0 || allRunning <= most, "%d jobs run at a limit of %d", allRunning, most)
		require(perLane == 0 || j.GetLane() == "" || running[j.GetLane()] <= perLane, "the lanes run %v at a limit of %d", running, perLane)
		for lane := range waiting {
			full := lane != "" && perLane > 0 && running[lane] >= perLane
			require(cmd.GetClaimJobs() == nil || full || running[j.GetLane()] <= running[lane]+1, "job %d overtook lane %q; the lanes run %v", j.GetJobId(), lane, running)
		}
	}
	for lane := range waiting {
		held := w.paused || most > 0 && allRunning >= most || lane != "" && perLane > 0 && running[lane] >= perLane || w.policy.GetRate() != nil && w.tokens < 1000
		require(held || stats.GetWaitingWorkers() == 0, "a worker waits while lane %q has a claimable job: %v", lane, stats)
	}
}

func TestResumeServesWorkersInSteps(t *testing.T) {
	const workers = 2500
	w := newFlowWorld(t, 0)
	w.must(&logv1.Command{Body: &logv1.Command_PauseQueue{PauseQueue: &logv1.PauseQueue{Queue: worldQueue}}})
	enqueue := &logv1.Command{Body: &logv1.Command_Enqueue{Enqueue: &logv1.Enqueue{Queue: worldQueue}}}
	for range workers {
		w.must(enqueue)
		w.must(&logv1.Command{Body: &logv1.Command_ClaimJobs{ClaimJobs: &logv1.ClaimJobs{Queue: worldQueue, LeaseId: 1, WaitMs: -1}}})
	}
	expire := &logv1.Command{Body: &logv1.Command_ExpireTimers{ExpireTimers: &logv1.ExpireTimers{}}}
	var served []int
	for _, cmd := range []*logv1.Command{{Body: &logv1.Command_ResumeQueue{ResumeQueue: &logv1.ResumeQueue{Queue: worldQueue}}}, enqueue, expire, expire} {
		w.must(cmd)
		served = append(served, len(w.granted))
	}
	if want := []int{1000, 1000, 2000, workers}; !slices.Equal(served, want) {
		t.Errorf("the commands served %v workers, want %v", served, want)
	}
	if due, _ := core.NextDue(w.state.Begin(1, 1, 0)); due <= 1 {
		t.Errorf("a timer is still due at %d", due)
	}
}

// Guarantee Q18: a single worker alternates between lanes, which then all have no claimed job.
func TestLanesTakeTurns(t *testing.T) {
	s := newTally(t)
	s.sessions(1, 1, "1h")
	s.run("enqueue queue=q lane=a; enqueue queue=q lane=a; enqueue queue=q lane=b; enqueue queue=q lane=b")
	var order string
	for range 4 {
		job := s.must("claim-jobs queue=q lease=1").GetClaimJobs().GetJobs()[0]
		s.must("ack-job queue=q job=%d receipt=%d", job.GetJobId(), job.GetReceipt())
		order += job.GetLane()
	}
	if order != "abab" {
		t.Errorf("the lanes were served in the order %s", order)
	}
}
