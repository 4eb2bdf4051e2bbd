package conformance

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"

	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// claim is how long a claim lasts unless it is extended.
const claim = 4 * time.Second

func (r *rig) work(concurrency int) *operation {
	return r.start("work", fields{"name": "q", "concurrency": concurrency, "claim_ms": claim, "grace_ms": time.Second, "ttl_ms": longTTL})
}

// idleWorker starts a worker that extends no claim by itself during a case, and returns once it waits.
func (r *rig) idleWorker() *operation {
	worker := r.start("work", fields{"name": "q", "concurrency": 1, "claim_ms": longTTL, "grace_ms": time.Second, "ttl_ms": longTTL})
	r.until("the worker to wait", func() bool {
		stats, err := r.root.Queue("q").Stats(r.brief())
		return err == nil && stats.WaitingWorkers == 1
	})
	return worker
}

func (r *rig) enqueue(opts ...conclave.EnqueueOption) conclave.JobID {
	id, err := r.root.Queue("q").Enqueue(r.brief(), []byte("grüße"), append(opts, conclave.WithRetain(time.Hour))...)
	r.must(err)
	return id
}

// jobIn waits until a job is in a state.
func (r *rig) jobIn(id conclave.JobID, state conclave.JobState) (job *conclave.JobInfo) {
	r.until("the job to be "+state.String(), func() bool {
		var err error
		job, err = r.root.Queue("q").Get(r.brief(), id)
		r.must(err)
		return job.State == state
	})
	return job
}

// closeBefore closes the client of a running worker while the response with a job is delayed, and checks
// that the job keeps its attempt.
func (r *rig) closeBefore(deliver chan<- bool, worker *operation, id conclave.JobID) {
	returned, confirm := r.delay("NackJob", "CancelRequest")
	closing := r.start("release", fields{"of": worker})
	select {
	case <-returned: // the client has not waited for the response
	case <-time.After(700 * time.Millisecond):
	}
	deliver <- true
	r.await("the job's return", returned)
	r.elapse(200 * time.Millisecond)
	r.require(len(r.Calls("RevokeLease")) == 0, "the session was revoked before the job's return was confirmed")
	confirm <- true
	closing.response()
	r.require(r.jobIn(id, conclave.JobReady).Attempt == 0, "closing has used an attempt")
}

// queueCases are about workers.
var queueCases = map[string]func(*rig){
	"JobHasItsToken": func(r *rig) {
		id, err := r.root.Queue("q").Enqueue(r.brief(), []byte("job"))
		r.must(err)
		token := r.start("work", fields{"name": "q", "concurrency": 1, "claim_ms": longTTL, "grace_ms": ttl}).event("job").Token
		_, err = r.root.Txn().If(conclave.ClaimGuard("q", id, conclave.Token(token))).Commit(r.brief())
		r.require(err == nil, "the job's token %d is not its receipt: %v", token, err)
	},

	"JobHasItsKey": func(r *rig) {
		id := r.enqueue()
		r.enqueue(conclave.WithHeaders(map[string]string{"conclave-key": "outbox/1", "trace": "t"}))
		worker := r.start("work", fields{"name": "q", "concurrency": 1, "claim_ms": longTTL, "grace_ms": ttl})
		first, key := worker.event("job"), r.jobIn(id, conclave.JobClaimed).Key
		r.do("finish", fields{"of": worker, "job": id})
		second := worker.event("job")
		r.require(first.Key == key && key != id.String() && second.Key == "outbox/1", "the jobs have the keys %q and %q", first.Key, second.Key)
		r.require(maps.Equal(second.Headers, map[string]string{"trace": "t"}), "the handler has the headers %q", second.Headers)
	},

	// Guarantee Q24: the host and PID do not identify a process in a container.
	"ClaimNamesItsProcess": func(r *rig) {
		ids, worker := []conclave.JobID{r.enqueue(), r.enqueue()}, r.work(1)
		var processes []string
		for _, id := range ids {
			worker.event("job")
			card := r.jobIn(id, conclave.JobClaimed).Worker
			r.require(card.Host != "" && card.PID != 0, "the claim has the owner metadata %+v", card)
			processes = append(processes, card.Labels["process"])
			r.do("finish", fields{"of": worker, "job": id})
		}
		r.require(processes[0] != "" && processes[0] == processes[1], "the claims name the processes %q", processes)
	},

	"JobHeadersComeFromTheCaller": func(r *rig) {
		const caller, own = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-01", "own"
		r.do("enqueue", fields{"name": "q", "value": "job", "trace": caller})
		r.do("enqueue", fields{"name": "q", "value": "job", "trace": caller, "txn": true})
		r.do("enqueue", fields{"name": "q", "value": "job", "trace": caller, "key": own})
		r.do("enqueue", fields{"name": "q", "value": "job"})
		var got []string
		for job, err := range r.root.Queue("q").Peek(r.brief(), conclave.JobReady) {
			r.must(err)
			got = append(got, job.Headers["traceparent"])
		}
		r.require(slices.Equal(got, []string{caller, caller, own, ""}), "the jobs have the headers %q", got)
	},

	// Promise Q7.
	"MaxBackoff": func(r *rig) {
		for _, c := range []struct {
			options fields
			first   time.Duration
		}{
			{fields{"backoff_ms": time.Hour, "max_backoff_ms": 10 * time.Minute}, 10 * time.Minute},
			{fields{"backoff_ms": time.Hour}, time.Hour},
		} {
			c.options["name"], c.options["value"] = "q", "job"
			r.do("enqueue", c.options)
			jobs, err := r.rival().Worker("q").Claim(r.brief(), 1)
			r.must(err)
			r.must(jobs[0].Nack(r.brief()))
			wait := r.jobIn(jobs[0].ID, conclave.JobDelayed).DueIn
			r.require(wait <= c.first && wait > c.first-time.Minute, "with %v, the first backoff is %v", c.options, wait)
		}
	},

	"ReturnedLaterAndBury": func(r *rig) {
		later, buried, worker := r.enqueue(), r.enqueue(), r.work(1)
		r.do("finish", fields{"of": worker, "job": worker.event("job").Job, "value": "Later"})
		r.require(r.jobIn(later, conclave.JobDelayed).Attempt == 0, "Later has used an attempt")
		r.do("finish", fields{"of": worker, "job": worker.event("job").Job, "value": "Bury"})
		r.jobIn(buried, conclave.JobDead)
	},

	"BlockedLoggerAndClaim": func(r *rig) {
		_, err := r.root.Queue("q").Enqueue(r.brief(), []byte("job"))
		r.must(err)
		work := r.start("work", fields{"name": "q", "concurrency": 1, "claim_ms": ttl, "grace_ms": ttl, "ttl_ms": longTTL})
		work.event("job")
		r.streaming("WatchLease")
		r.do("block_log", nil)
		r.Handle("ExtendClaim", noQuorum)
		r.until("the claim to expire", func() bool {
			stats, err := r.root.Queue("q").Stats(r.brief())
			r.must(err)
			return stats.Claimed == 0
		})
		work.lostByNow()
	},

	// A claim's deadline counts from its request, so a worker must not wait long with one.
	"SlowJobAfterIdleTime": func(r *rig) {
		worker := r.work(1)
		r.elapse(claim + claim/4)
		id := r.enqueue()
		job := worker.event("job")
		r.require(job.Job == int64(id) && job.Value == "grüße" && job.Attempt == 1, "the job is %+v", job)
		r.elapse(claim + claim/4)
		worker.never("lost")
		r.do("finish", fields{"of": worker, "job": id})
		r.require(r.jobIn(id, conclave.JobDone).Attempt == 1, "the job ran again")
	},

	"OnlyFreeHandlersClaim": func(r *rig) {
		for range 5 {
			r.enqueue()
		}
		worker := r.work(2)
		running := []message{worker.event("job"), worker.event("job")}
		r.elapse(time.Second)
		stats, err := r.root.Queue("q").Stats(r.brief())
		r.must(err)
		r.require(stats.Claimed == 2, "two handlers have claimed %d jobs", stats.Claimed)
		for i := range 5 {
			r.do("finish", fields{"of": worker, "job": running[i].Job})
			if r.jobIn(conclave.JobID(running[i].Job), conclave.JobDone); len(running) < 5 {
				running = append(running, worker.event("job"))
			}
		}
	},

	"HugeFailure": func(r *rig) {
		id, worker := r.enqueue(conclave.WithMaxAttempts(1)), r.work(1)
		worker.event("job")
		r.do("finish", fields{"of": worker, "job": id, "value": "x" + strings.Repeat("€", 100_000)})
		last := r.jobIn(id, conclave.JobDead).History[0]
		r.require(last.Outcome == "nacked" && strings.Contains(last.Reason, "x€€"), "the attempt is %+v", last)
	},

	"ShutdownCostsNoAttempt": func(r *rig) {
		quick, slow := r.enqueue(), r.enqueue(conclave.WithMaxAttempts(1))
		worker := r.work(2)
		worker.event("job")
		worker.event("job")
		worker.cancel()
		r.do("finish", fields{"of": worker, "job": quick})
		worker.response()
		r.jobIn(quick, conclave.JobDone)
		r.require(r.jobIn(slow, conclave.JobReady).Attempt == 0, "the shutdown has used an attempt")
	},

	// The session lives, but the claim expires.
	"ClaimCannotBeExtended": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		r.enqueue(conclave.WithBackoff(time.Millisecond, time.Millisecond))
		worker := r.work(1)
		worker.event("job")
		r.Handle("ExtendClaim", (*proxy.Call).Hang)
		r.Handle("ClaimJobs", (*proxy.Call).Hang)
		r.Handle("NackJob", (*proxy.Call).Hang)
		_, err := r.rival().Worker("q").Claim(r.brief(), 1)
		r.must(err)
		worker.lostByNow()
	},

	"CanceledJob": func(r *rig) {
		id, worker := r.enqueue(), r.work(1)
		worker.event("job")
		r.must(r.root.Queue("q").Cancel(r.brief(), id, "obsolete"))
		worker.event("lost")
		next := r.enqueue()
		r.require(worker.event("job").Job == int64(next), "the worker did not continue")
	},

	"LostClaimResponse": func(r *rig) {
		id := r.enqueue(conclave.WithMaxAttempts(1))
		next := r.enqueue(conclave.WithMaxAttempts(1))
		for _, method := range []string{"ClaimJobs", "Txn"} {
			_, deliver := r.delay(method)
			deliver <- false
		}
		worker := r.work(1)
		for _, id := range []conclave.JobID{id, next} {
			r.do("finish", fields{"of": worker, "job": worker.event("job").Job})
			r.jobIn(id, conclave.JobDone)
		}
	},

	"AckClaimsTheNextJob": func(r *rig) {
		for range 4 {
			r.enqueue()
		}
		worker := r.work(1)
		for range 3 {
			job := worker.event("job").Job
			r.elapse(50 * time.Millisecond) // a faster handler may claim ahead
			r.do("finish", fields{"of": worker, "job": job})
		}
		worker.event("job")
		claims, acks, both := r.Count("ClaimJobs"), r.Count("AckJob"), r.Count("Txn")
		r.require(claims == 1 && acks == 0 && both == 3, "%d claims, %d acks and %d transactions", claims, acks, both)
	},

	// For example, the user has lost the permission to claim.
	"AckWithoutItsClaim": func(r *rig) {
		r.Handle("Txn", func(c *proxy.Call) {
			c.Reject(connect.CodePermissionDenied, &conclavev1.ErrorInfo{Reason: conclavev1.ErrorReason_ERROR_REASON_PERMISSION_DENIED})
		})
		id, worker := r.enqueue(), r.work(1)
		r.do("finish", fields{"of": worker, "job": worker.event("job").Job})
		r.require(r.jobIn(id, conclave.JobDone).Attempt == 1, "the job ran again")
	},

	"ShutdownReturnsTheJobOfAnAck": func(r *rig) {
		first, next := r.enqueue(), r.enqueue()
		arrived, deliver := r.delay("Txn")
		worker := r.work(1)
		r.do("finish", fields{"of": worker, "job": worker.event("job").Job})
		r.await("the ack", arrived)
		worker.cancel()
		r.elapse(200 * time.Millisecond) // a signal takes time to reach a wrapper
		deliver <- true
		worker.response()
		r.jobIn(first, conclave.JobDone)
		r.require(r.jobIn(next, conclave.JobReady).Attempt == 0, "the shutdown has used an attempt")
	},

	"CloseReturnsTheJobOfAnAck": func(r *rig) {
		first, next := r.enqueue(), r.enqueue()
		arrived, deliver := r.delay("Txn")
		worker := r.work(1)
		r.do("finish", fields{"of": worker, "job": worker.event("job").Job})
		r.await("the ack", arrived)
		r.closeBefore(deliver, worker, next)
		r.jobIn(first, conclave.JobDone)
	},

	"CloseReturnsTheJobOfAClaim": func(r *rig) {
		id := r.enqueue()
		arrived, deliver := r.delay("ClaimJobs")
		worker := r.work(1)
		r.await("the claim", arrived)
		r.closeBefore(deliver, worker, id)
	},

	"JobStartsBeforeItsConfirmation": func(r *rig) {
		arrived, deliver := r.delay("ExtendClaim")
		worker := r.idleWorker()
		r.enqueue()
		worker.event("job")
		r.await("the confirmation", arrived)
		deliver <- true
	},

	"LastAttemptIsConfirmedFirst": func(r *rig) {
		arrived, deliver := r.delay("ExtendClaim")
		worker := r.idleWorker()
		r.enqueue(conclave.WithMaxAttempts(1))
		r.await("the confirmation", arrived)
		r.elapse(300 * time.Millisecond)
		worker.never("job")
		deliver <- true
		worker.event("job")
	},

	// Promise Q20. Neither a stream, a renewal nor an extension reports it.
	"JobTimesOut": func(r *rig) {
		r.Handle("WatchLease", (*proxy.Call).Hang)
		id := r.enqueue(conclave.WithJobTimeout(2*time.Second), conclave.WithMaxAttempts(1))
		worker := r.start("work", fields{"name": "q", "concurrency": 1, "claim_ms": longTTL, "grace_ms": time.Second, "ttl_ms": longTTL})
		worker.event("job")
		worker.event("lost")
		last := r.jobIn(id, conclave.JobDead).History[0]
		r.require(last.Outcome == "timed out", "the attempt is %+v", last)
		next := r.enqueue()
		r.require(worker.event("job").Job == int64(next), "the worker did not continue")
	},

	// Promises Q16 to Q18.
	"WorkerObeysFlowControl": func(r *rig) {
		queue := r.root.Queue("q")
		r.must(queue.Set(r.brief(), conclave.MaxRunning(2), conclave.MaxRunningPerLane(1)))
		r.must(queue.Pause(r.brief(), "outage", 0))
		var jobs []int64
		for _, lane := range []string{"a", "a", "b", "c"} {
			jobs = append(jobs, int64(r.enqueue(conclave.WithLane(lane))))
		}
		worker := r.start("work", fields{"name": "q", "concurrency": 4, "claim_ms": longTTL, "grace_ms": time.Second, "ttl_ms": longTTL})
		heldBy := func(limit conclave.HeldBy) {
			r.until(fmt.Sprint("the worker to wait for ", limit), func() bool {
				stats, err := queue.Stats(r.brief())
				return err == nil && stats.HeldBy == limit && stats.WaitingWorkers > 0
			})
			worker.never("job")
		}
		heldBy(conclave.HeldByPause)
		r.must(queue.Resume(r.brief()))
		first := []int64{worker.event("job").Job, worker.event("job").Job}
		r.require(slices.Contains(first, jobs[0]) && slices.Contains(first, jobs[2]), "the first jobs are %v", first)
		heldBy(conclave.HeldByMaxRunning)
		r.do("finish", fields{"of": worker, "job": jobs[2]})
		r.require(worker.event("job").Job == jobs[3], "the lane without a running job was not next")
		r.do("finish", fields{"of": worker, "job": jobs[3]})
		heldBy(conclave.HeldByMaxRunningPerLane)
		r.do("finish", fields{"of": worker, "job": jobs[0]})
		r.require(worker.event("job").Job == jobs[1], "the lane did not continue")
	},

	"KickedJob": func(r *rig) {
		id, worker := r.enqueue(), r.work(1)
		worker.event("job")
		_, _, err := r.root.Queue("q").KickClaimedJobs(r.brief(), []conclave.JobID{id})
		r.must(err)
		worker.event("lost")
		r.require(worker.event("job").Attempt == 1, "the kick has used an attempt")
	},

	"WorkerOutlivesItsSession": func(r *rig) {
		id := r.enqueue(conclave.WithBackoff(time.Millisecond, time.Millisecond))
		worker := r.work(1)
		worker.event("job")
		r.revoke(r.jobIn(id, conclave.JobClaimed).Lease)
		worker.event("lost")
		r.do("finish", fields{"of": worker, "job": worker.event("job").Job})
		r.jobIn(id, conclave.JobDone)
	},
}
