package workload

import (
	"fmt"
	"slices"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/script"
)

// queueWalk takes random steps on a queue, and compares each result with the model.
type queueWalk struct {
	*trial
	queueModel
	q      *conclave.Queue
	worker *conclave.Session
	lanes  []string
}

func walkQueue(t *trial) {
	w := &queueWalk{trial: t, q: t.sdk.Queue("q"), worker: t.session("worker"), lanes: []string{"", "a", "b"}[:1+t.rand.IntN(3)]}
	w.enqueue()
	steps := []func(){w.enqueue, w.claim, w.claim, w.claim, w.finish, w.finish, w.finish, w.administer, w.bulk, w.limit}
	for range 30 {
		w.advance()
		anyOf(t, steps...)()
		if w.advance(); t.chance(3) {
			w.compare()
		}
	}
	w.compare()
}

func anyOf[T any](t *trial, choices ...T) T { return choices[t.rand.IntN(len(choices))] }

func (w *queueWalk) compare() {
	s, count := must(w.q.Stats(w.ctx)), func(state conclave.JobState) int { return len(w.in(state)) }
	w.Equal("Q1", "the ready, delayed, blocked, claimed, dead and done jobs", []int64{s.Ready, s.Delayed, s.Blocked, s.Claimed, s.Dead, s.Done},
		[]int{count(conclave.JobReady), count(conclave.JobDelayed), count(conclave.JobBlocked), count(conclave.JobClaimed), count(conclave.JobDead), count(conclave.JobDone)})
	if len(w.jobs) == 0 {
		return
	}
	state := w.state(anyOf(w.trial, w.jobs...))
	var listed []conclave.JobID
	for _, j := range collect(w.q.Peek(w.ctx, state)) {
		listed = append(listed, j.ID)
	}
	slices.Sort(listed)
	w.Equal("Q1", fmt.Sprint("the jobs that are ", state), listed, idsOf(w.in(state)))
}

// draw returns a new job and its options.
func (w *queueWalk) draw() (*modelJob, []conclave.EnqueueOption) {
	t := w.trial
	j := &modelJob{JobInfo: conclave.JobInfo{
		State: conclave.JobReady, Priority: anyOf(t, -300, -1, 0, 0, 0, 1, 300), Lane: anyOf(t, w.lanes...), MaxAttempts: 1 + t.rand.IntN(3),
		Group: anyOf(t, "", "", "", orderedGroup, unorderedGroup), DedupID: anyOf(t, "", "", "", "", "x", "y"), Retain: anyOf(t, 0, 0, time.Hour),
	}}
	opts := []conclave.EnqueueOption{conclave.WithPriority(j.Priority), conclave.WithLane(j.Lane), conclave.WithMaxAttempts(j.MaxAttempts),
		conclave.WithGroup(j.Group), conclave.WithDedup(j.DedupID), conclave.WithRetain(j.Retain), conclave.WithBackoff(time.Hour, time.Hour)}
	if j.Group == unorderedGroup {
		opts = append(opts, conclave.WithAnyOrder())
	}
	if t.chance(6) {
		j.State, opts = conclave.JobDelayed, append(opts, conclave.WithDelay(time.Hour))
	}
	return j, opts
}

func (w *queueWalk) enqueue() {
	txn, jobs := w.sdk.Txn(), make([]*modelJob, 8)
	for i := range jobs {
		var opts []conclave.EnqueueOption
		jobs[i], opts = w.draw()
		txn.Then(conclave.OpEnqueue("q", nil, opts...))
	}
	var got, want []conclave.JobID // of duplicates
	for i, result := range must(txn.Commit(w.ctx)).Results {
		j := jobs[i]
		if result.Duplicate {
			got = append(got, result.Job)
		}
		if same := w.withDedup(j.DedupID); len(same) > 0 {
			want = append(want, same[max(slices.Index(same, result.Job), 0)])
			continue
		}
		j.ID, w.jobs = result.Job, append(w.jobs, j)
	}
	w.Equal("Q5", "the duplicates", got, want)
}

func (w *queueWalk) claim() {
	most := 1 + w.rand.IntN(3)
	claims := must(w.worker.Worker("q", conclave.WithClaimFor(time.Hour)).TryClaim(w.ctx, most))
	for _, claim := range claims {
		var silent script.Checks // without pauses
		found := w.where(func(j *modelJob) bool { return j.ID == claim.ID })
		silent.Require("Q1", len(found) == 1, "job %d was claimed, but does not exist", claim.ID)
		j, rivals := found[0], w.claimable()
		silent.Require("Q10", j.State != conclave.JobDelayed, "job %d was claimed during its delay", j.ID)
		silent.Require("Q4", w.state(j) != conclave.JobBlocked, "job %d was claimed before its turn in the group", j.ID)
		silent.Require("Q16", slices.Contains(rivals, j), "job %d (%v) was claimed, but the limits and pauses allow only %v", j.ID, j.State, idsOf(rivals))
		for _, rival := range rivals {
			silent.Require("Q3", rival.Lane != j.Lane || !rival.precedes(j), "job %d was claimed before job %d", j.ID, rival.ID)
			silent.Require("Q18", w.running(rival.Lane) >= w.running(j.Lane), "lane %q was served before %q, which runs fewer jobs", j.Lane, rival.Lane)
		}
		j.State, j.claim, j.Attempt = conclave.JobClaimed, claim, j.Attempt+1
		silent.Equal("Q6", "the attempt", claim.Attempt, j.Attempt)
	}
	w.Require("Q16", len(claims) == most || len(w.claimable()) == 0, "a claim of %d got %d jobs, and left %v", most, len(claims), idsOf(w.claimable()))
}

// finish ends a claim as its worker, and then tries the old receipt.
func (w *queueWalk) finish() {
	claimed := w.in(conclave.JobClaimed)
	if len(claimed) == 0 {
		return
	}
	j, reason, stale := anyOf(w.trial, claimed...), anyOf(w.trial, "timeout", "crash"), conclave.ErrStaleReceipt
	switch w.rand.IntN(6) {
	case 0:
		w.OK(j.claim.Nack(w.ctx, conclave.WithReason(reason)))
		j.fail(conclave.JobDelayed, reason)
	case 1:
		must(w.sdk.Txn().Then(j.claim.OpNack(conclave.WithReason(reason), conclave.RetryIn(0))).Commit(w.ctx))
		j.fail(conclave.JobReady, reason)
	case 2:
		w.OK(j.claim.Nack(w.ctx, conclave.NotFailed()))
		w.kick(j)
	case 3:
		w.OK(j.claim.Bury(w.ctx, reason))
		j.State, j.lastError = conclave.JobDead, reason
	default:
		w.OK(j.claim.Ack(w.ctx))
		if j.State = conclave.JobDone; j.Retain == 0 {
			w.remove(j)
			stale = conclave.ErrJobNotFound
		}
	}
	if w.chance(3) {
		w.Rejected("Q2", "an ack after the claim", w.q.Ack(w.ctx, j.ID, j.claim.Receipt), stale)
	}
}

// administer cancels, buries or kicks one job.
func (w *queueWalk) administer() {
	if len(w.jobs) == 0 {
		return
	}
	j := anyOf(w.trial, append(w.in(conclave.JobClaimed), w.jobs...)...)
	state := w.state(j)
	switch {
	case w.chance(3):
		w.OK(w.q.Cancel(w.ctx, j.ID, "unwanted"))
		w.remove(j)
	case w.chance(2) && j.live():
		w.OK(w.q.Bury(w.ctx, j.ID, "crash"))
		j.State, j.lastError = conclave.JobDead, "crash"
	case state == conclave.JobClaimed:
		kicked, _, err := w.q.KickClaimedJobs(w.ctx, []conclave.JobID{j.ID})
		w.Equal("Q1", "the kicked claims", must(kicked, err), w.kick(j))
	case state == conclave.JobDead || state == conclave.JobDelayed:
		w.OK(w.q.KickJob(w.ctx, j.ID))
		w.kick(j)
	default:
		w.Rejected("Q1", fmt.Sprint("a kick of a job that is ", state), w.q.KickJob(w.ctx, j.ID), conclave.ErrWrongState)
	}
	if state == conclave.JobClaimed {
		w.Rejected("Q13", "the context of a job that was taken away", w.cause(j.claim.Context()), conclave.ErrLost)
	}
}

func (w *queueWalk) bulk() {
	crashed := w.where(func(j *modelJob) bool { return j.State == conclave.JobDead && j.lastError == "crash" })
	switch state := anyOf(w.trial, conclave.JobDead, conclave.JobDelayed); w.rand.IntN(7) {
	case 0:
		w.Equal("Q1", "the jobs kicked by state", must(w.q.KickByState(w.ctx, state, 0)), w.kick(w.in(state)...))
	case 1:
		w.Equal("Q1", "the jobs kicked by error", must(w.q.KickByError(w.ctx, "crash")), w.kick(crashed...))
	case 2:
		w.Equal("Q1", "the jobs canceled by error", must(w.q.CancelByError(w.ctx, "crash", "")), w.remove(crashed...))
	case 3:
		w.Equal("Q14", "the purged dead jobs", must(w.q.CancelByState(w.ctx, conclave.JobDead, "")), w.remove(w.in(conclave.JobDead)...))
	case 4:
		inLane := w.where(func(j *modelJob) bool { return j.Lane == "a" && j.State != conclave.JobClaimed })
		w.Equal("Q14", "the purged jobs of a lane", must(w.q.PurgeLane(w.ctx, "a", "")), w.remove(inLane...))
	case 5:
		const absent = conclave.JobID(1 << 52)
		listed := w.in(state)
		canceled, skipped, err := w.q.CancelJobs(w.ctx, append(idsOf(listed), absent), "")
		w.Equal("Q1", "the canceled and skipped jobs", []any{must(canceled, err), skipped}, []any{w.remove(listed...), []any{absent}})
	default:
		for _, j := range w.in(conclave.JobClaimed) {
			j.fail(conclave.JobReady, "")
		}
		w.worker.Detach()
		must(w.sdk.RevokeLease(w.ctx, w.worker.ID(), ""))
		w.worker = w.session("worker")
		w.advance()
		w.Equal("Q7", "the ready jobs after their session's end", must(w.q.Stats(w.ctx)).Ready, len(w.in(conclave.JobReady)))
	}
}

func (w *queueWalk) limit() {
	switch {
	case w.paused:
		w.OK(w.q.Resume(w.ctx))
		w.paused = false
	case w.pausedLane != "":
		w.OK(w.q.ResumeLane(w.ctx, w.pausedLane))
		w.pausedLane = ""
	case w.chance(6):
		w.OK(w.q.Pause(w.ctx, "", anyOf(w.trial, 0, time.Hour)))
		w.paused = true
	case w.chance(4):
		w.pausedLane = "a"
		w.OK(w.q.PauseLane(w.ctx, w.pausedLane))
	default:
		w.maxRunning, w.perLane = w.rand.IntN(6), w.rand.IntN(3)
		w.OK(w.q.Set(w.ctx, conclave.MaxRunning(w.maxRunning), conclave.MaxRunningPerLane(w.perLane)))
	}
}
