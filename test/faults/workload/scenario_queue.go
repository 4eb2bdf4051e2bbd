package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

var queueScenarios = []Scenario{
	{Name: "queue", Workload: history.Queues, Random: true, Every: 5 * time.Second, run: walkQueue,
		Proves: []string{"Q1", "Q2", "Q3", "Q4", "Q5", "Q6", "Q7", "Q10", "Q13", "Q14", "Q16", "Q18"}},
	{Name: "queue-waits", Workload: history.Queues, Proves: []string{"Q8", "Q11", "Q12", "Q17", "Q18", "Q19"}, run: queueWaits},
	{Name: "job-waits", Workload: history.Queues, Proves: []string{"Q21", "Q25"}, run: jobWaits},
	{Name: "job-quota", Workload: history.Queues, Proves: []string{"Q23", "Q26"}, run: jobQuota},
	{Name: "job-crashes", Workload: history.Queues, Every: 20 * time.Second, Proves: []string{"Q24"}, run: jobCrashes},
	{Name: "claim-ahead", Workload: history.Queues, Every: 10 * time.Second, Proves: []string{"Q3", "Q4", "Q16", "Q27"}, run: claimAhead},
	{Name: "queue-removal", Workload: history.Queues, Every: time.Minute, Proves: []string{"Q14", "Q15", "Q22"}, run: queueRemoval},
}

// enqueueTo adds a job to each of some lanes of the queue "q", in one commit.
func (t *trial) enqueueTo(lanes ...string) (ids []conclave.JobID) {
	txn := t.sdk.Txn()
	for _, lane := range lanes {
		txn.Then(conclave.OpEnqueue("q", nil, conclave.WithLane(lane)))
	}
	for _, result := range must(txn.Commit(t.ctx)).Results {
		ids = append(ids, result.Job)
	}
	return ids
}

func queueWaits(t *trial) {
	ctx, q := t.ctx, t.sdk.Queue("q")
	t.OK(q.Set(ctx, conclave.MaxRunning(3)))
	waiting := func(n int) func() bool { return func() bool { return must(q.Stats(ctx)).WaitingWorkers == int64(n) } }
	impatient, cancel := context.WithCancel(ctx)
	defer cancel()
	var waits []func() ([]*conclave.Job, error)
	var worker *conclave.Worker
	for i, wait := range []context.Context{ctx, impatient, ctx, ctx} {
		w := t.session(fmt.Sprint("worker-", i)).Worker("q", conclave.WithClaimFor(time.Hour))
		worker, waits = w, append(waits, async(t, func(context.Context) ([]*conclave.Job, error) {
			jobs, err := w.Claim(wait, 2)
			return jobs, cmp.Or(wait.Err(), err)
		}))
		t.until(waiting(i + 1))
	}
	cancel()
	t.eventually("Q12", "the end of a canceled wait", waiting(3))
	t.OK(q.Pause(ctx, "", 0))
	ids := t.enqueueTo("", "", "", "")
	t.OK(q.Resume(ctx))
	owner := func(i int) string {
		job := must(q.Get(ctx, ids[i]))
		return cmp.Or(job.Worker, &conclave.Card{Identity: job.State.String()}).Identity
	}
	t.Equal("Q8", "the workers of the jobs", []string{owner(0), owner(1), owner(2), owner(3)}, []any{"worker-0", "worker-0", "worker-2", conclave.JobReady})

	job := must(waits[0]())[0]
	ack := func() *conclave.Txn { return t.sdk.Txn().Then(job.OpAck(), conclave.OpPut("effect", "")) }
	must(ack().If(conclave.Version("effect").Equal(7)).Commit(ctx))
	t.Equal("Q11", "the worker after an ack whose condition was false", owner(0), "worker-0")
	if t.chance(2) {
		must(ack().Commit(ctx))
	} else {
		t.OK(q.Set(ctx, conclave.MaxRunning(4)))
	}
	t.Equal("Q17", "the worker of the free slot", owner(3), "worker-3")
	must(waits[3]())

	const burst = 5
	t.OK(q.Set(ctx, conclave.MaxRunning(0), conclave.MaxRate(conclave.Per(time.Hour, 1), conclave.Burst(burst))))
	t.enqueueTo("b", "b", "b", "a", "a", "a", "c", "c")
	var served []string
	for range burst + 1 {
		for _, job := range must(worker.TryClaim(ctx, 1)) {
			served = append(served, job.Lane)
			t.OK(job.Nack(ctx, conclave.RetryIn(0)))
		}
	}
	t.Equal("Q19", "the number of claims, including retries", len(served), burst)
	t.Equal("Q18", "the order of the lanes", served, []string{"b", "a", "c", "b", "a"})
}

// jobWaits ends jobs in each way while clients wait for them.
func jobWaits(t *trial) {
	ctx, q := t.ctx, t.sdk.Queue("q")
	expected := async(t, func(ctx context.Context) (*conclave.JobEnd, error) {
		return q.WaitByDedup(ctx, "last", conclave.ExpectJob())
	})
	var waits []func() (*conclave.JobEnd, error)
	ids := t.enqueueTo("", "", "")
	for _, id := range ids {
		waits = append(waits, async(t, func(ctx context.Context) (*conclave.JobEnd, error) { return q.Wait(ctx, id) }))
	}
	ends := func(wait func() (*conclave.JobEnd, error), want ...any) {
		end := must(wait())
		t.Equal("Q21", "the end of a job", []any{end.ID, end.Outcome, string(end.Result) + end.Error}, want)
	}
	worker := t.session("worker").Worker("q", conclave.WithClaimFor(time.Hour))
	jobs := must(worker.Claim(ctx, 2))
	last := must(q.Enqueue(ctx, nil, conclave.WithDedup("last"), conclave.WithRetain(time.Hour)))
	t.sleep(t.between(0, time.Second))
	t.OK(jobs[0].Ack(ctx, conclave.WithResult([]byte("result"))))
	ends(waits[0], ids[0], conclave.OutcomeDone, "result")
	t.OK(jobs[1].Bury(ctx, "buried"))
	ends(waits[1], ids[1], conclave.OutcomeDead, "buried")
	t.OK(q.Cancel(ctx, ids[2], "unwanted"))
	ends(waits[2], ids[2], conclave.OutcomeCanceled, "unwanted")
	t.OK(must(worker.Claim(ctx, 1))[0].Ack(ctx))
	ends(expected, last, conclave.OutcomeDone, "")

	read := func(id conclave.JobID) error { return errOf(must(q.Wait(ctx, id)).ReadResult()) }
	t.Accepted("Q25", "reading a retained result", read(ids[0]))
	t.OK(errors.Join(q.Cancel(ctx, ids[0], ""), q.Cancel(ctx, last, "")))
	t.Rejected("Q25", "reading the result of a removed job", read(ids[0]), conclave.ErrResultExpired)
	t.Accepted("Q25", "reading the result of a removed job that had none", read(last))
}

// jobQuota finishes jobs above a size quota. A new leader enforces the quota only after it has measured the
// namespace, so a job may be accepted or granted at any time.
func jobQuota(t *trial) {
	ctx, session := t.ctx, t.session("worker")
	claim := func(queue string) *conclave.Job {
		return must(session.Worker(queue, conclave.WithClaimFor(time.Hour)).Claim(ctx, 1))[0]
	}
	for _, queue := range []string{"results", "results", "results", "plain", "plain"} {
		must(t.sdk.Queue(queue).Enqueue(ctx, nil, conclave.WithRetain(time.Hour)))
	}
	jobs := []*conclave.Job{claim("results"), claim("results")}
	t.OK(jobs[0].Ack(ctx, conclave.WithResult([]byte("result"))))
	must(t.sdk.SetQuota(ctx, t.name, conclave.QuotaChange{MaxBytes: new(int64(1))}))
	t.eventually("Q23", "the rejection of a job", func() bool {
		// After an unknown outcome, the SDK resends a rejected request for as long as the limit lasts.
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		return errors.Is(errOf(t.sdk.Queue("other").Enqueue(ctx, nil)), conclave.ErrQuotaExceeded)
	})
	t.OK(jobs[1].Ack(ctx, conclave.WithResult([]byte("result"))))
	for i := range 2 {
		job := claim("plain")
		t.Accepted("Q23", "draining a queue without results", job.Ack(ctx))
		t.Require("Q26", job.Key != jobs[i].Key, "jobs of two queues have the key %q", job.Key)
	}
	for _, job := range jobs {
		end := must(t.sdk.Queue("results").Wait(ctx, job.ID))
		t.Equal("Q23", "a result at a quota", string(end.Result), "result")
		t.Equal("Q26", "the key of a done job", must(t.sdk.Queue("results").Get(ctx, job.ID)).Key, job.Key)
	}
	must(t.sdk.SetQuota(ctx, t.name, conclave.QuotaChange{MaxBytes: new(int64(0))}))
	t.Accepted("Q23", "the next job once there is space", claim("results").Ack(ctx))
}

// jobCrashes runs a process with two sessions, which crashes whenever it has one particular job.
func jobCrashes(t *trial) {
	ctx, q, attempts := t.ctx, t.sdk.Queue("q"), 2+t.rand.IntN(2)
	enqueue := func() conclave.JobID { return must(q.Enqueue(ctx, nil, conclave.WithMaxAttempts(attempts))) }
	ids := []conclave.JobID{enqueue(), enqueue(), enqueue()}
	crasher := anyOf(t, ids...)
	var sessions []*conclave.Session
	t.until(func() bool {
		var fresh conclave.JobID
		if sessions == nil {
			sessions, fresh = []*conclave.Session{t.session("a", conclave.WithTTL(2*time.Second)), t.session("b", conclave.WithTTL(2*time.Second))}, enqueue()
		}
		var jobs []*conclave.Job
		for turn := 0; turn == len(jobs); turn++ { // until a claim gets nothing
			jobs = append(jobs, must(sessions[turn%2].Worker("q", conclave.WithClaimFor(time.Hour)).TryClaim(ctx, 1))...)
		}
		has := func(id conclave.JobID) bool {
			return slices.ContainsFunc(jobs, func(j *conclave.Job) bool { return j.ID == id })
		}
		// All earlier attempts have lost their worker, so a job is a suspect in its last one.
		suspects := slices.DeleteFunc(slices.Clone(jobs), func(j *conclave.Job) bool { return j.Attempt < attempts })
		t.Require("Q24", len(suspects) <= 1, "a process runs %d suspects", len(suspects))
		t.Require("Q24", fresh == 0 || has(fresh), "the new job %d waits behind suspects", fresh)
		if has(crasher) {
			for _, s := range sessions {
				s.Detach()
			}
			sessions = nil
			t.until(func() bool { return must(q.Stats(ctx)).Claimed == 0 })
		} else {
			for _, job := range jobs {
				t.OK(job.Ack(ctx))
			}
		}
		s := must(q.Stats(ctx))
		return s.Ready+s.Delayed+s.Claimed == 0
	})
	dead := collect(q.Peek(ctx, conclave.JobDead))
	t.Require("Q24", len(dead) == 1 && dead[0].ID == crasher, "%d jobs are dead, and only job %d has crashed its workers", len(dead), crasher)
	reason := dead[0].History[len(dead[0].History)-1].Reason
	t.Require("Q24", strings.Contains(reason, "may crash its workers"), "the last attempt of the dead job has the reason %q", reason)
}

// queueRemoval purges and deletes a queue. One of the two may take several steps.
func queueRemoval(t *trial) {
	ctx, q := t.ctx, t.sdk.Queue("q")
	fill := func(batches int) (ids []conclave.JobID) {
		for range batches {
			ids = append(ids, t.enqueueTo(make([]string, 120)...)...)
		}
		return ids
	}
	batches := anyOf(t, [2]int{9, 1}, [2]int{1, 9}, [2]int{1, 1})
	ids := fill(batches[0])
	job := must(t.session("worker").Worker("q", conclave.WithClaimFor(time.Hour)).Claim(ctx, 1))[0]
	t.Equal("Q14", "the purged jobs", must(q.Purge(ctx, "purged")), len(ids)-1)
	t.Accepted("Q14", "the guard of the claimed job", t.tryGuard(job.Guard()))
	end := must(q.Wait(ctx, anyOf(t, ids[1:]...)))
	t.Require("Q22", end.Outcome == conclave.OutcomeCanceled && end.Error == "purged" || end.Outcome == conclave.OutcomeUnknown && len(ids) > 1000,
		"one of %d purged jobs is %s with the error %q", len(ids), end.Outcome, end.Error)

	ids = fill(batches[1])
	t.Equal("Q15", "the deleted jobs", must(q.Delete(ctx, "deleted")).Removed, len(ids)+1)
	t.Rejected("Q15", "the guard of a deleted job", t.tryGuard(job.Guard()), conclave.ErrGuardFailed)
	t.Equal("Q15", "the number of queues", len(collect(t.sdk.Queues(ctx, ""))), 0)
	next := must(q.Enqueue(ctx, nil))
	t.Require("Q15", next > slices.Max(ids), "job %d follows the deleted job %d", next, slices.Max(ids))
}
