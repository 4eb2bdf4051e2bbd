package conformance

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/clients/conformance/proxy"
)

// ackTime is how long the proxy delays a transaction, so that a handler that returns at once is faster.
const ackTime = 40 * time.Millisecond

// backlog enqueues jobs with a body. The driver's handlers return at once from "fast" ones.
func (r *rig) backlog(n int, body string) {
	for ; n > 0; n -= 100 {
		op := conclave.OpEnqueue("q", []byte(body), conclave.WithRetain(time.Hour))
		_, err := r.root.Txn().Then(slices.Repeat([]conclave.Op{op}, min(n, 100))...).Commit(r.brief())
		r.must(err)
	}
}

// claimOf returns the claim of a transaction, or nil.
func claimOf(c *proxy.Call) *conclavev1.ClaimJobsRequest {
	ops := c.Request.(*conclavev1.TxnRequest).GetSuccess()
	return ops[len(ops)-1].GetClaimJobs()
}

// workAhead starts a worker with one free handler. change gets each response to a transaction's claim, and its jobs that were claimed ahead.
func (r *rig) workAhead(change func(res *conclavev1.ClaimJobsResponse, ahead []*conclavev1.ClaimedJob)) *operation {
	var one sync.Mutex
	r.Handle("Txn", func(c *proxy.Call) {
		res := c.Fetch()
		if txn, _ := res.Message.(*conclavev1.TxnResponse); txn != nil && claimOf(c) != nil {
			claimed, firm := txn.GetResponses()[len(txn.GetResponses())-1].GetClaimJobs(), int(claimOf(c).GetMax()-claimOf(c).GetAhead())
			one.Lock()
			change(claimed, claimed.GetJobs()[min(firm, len(claimed.GetJobs())):])
			one.Unlock()
		}
		r.elapse(ackTime)
		c.Reply(res)
	})
	if !r.client.aheadNeedsTwo {
		return r.workWith(1)
	}
	_, err := r.root.Queue("q").Enqueue(r.brief(), []byte("spare"), conclave.WithPriority(2))
	r.must(err)
	worker := r.workWith(2)
	r.spare = worker.event("job").Job
	return worker
}

func (r *rig) workWith(handlers int) *operation {
	return r.start("work", fields{"name": "q", "concurrency": handlers, "claim_ms": longTTL, "grace_ms": patience, "ttl_ms": longTTL})
}

// stalled starts a worker, and returns when its handler runs a job that waits for finish. At least one job per body
// then waits in the worker, and ids has them in that order. The response to each later claim waits while delay, if set, is true.
func (r *rig) stalled(delay func(ahead int) bool, bodies ...string) (worker *operation, running int64, ids []conclave.JobID) {
	var behind sync.Map
	var stalls conclave.JobID
	// A worker that is delayed returns that job too. The case then needs another, so the claims must go on.
	returned := func() bool {
		return slices.ContainsFunc(r.Calls("NackJob"), func(c *proxy.Call) bool {
			return c.Request.(*conclavev1.NackJobRequest).GetJobId() == uint64(stalls)
		})
	}
	r.backlog(500, "fast")
	worker = r.workAhead(func(_ *conclavev1.ClaimJobsResponse, ahead []*conclavev1.ClaimedJob) {
		if stalls != 0 && delay != nil {
			testkit.Poll(patience, func() bool { return returned() || !delay(len(ahead)) })
		}
		if len(ahead) <= len(bodies) {
			return
		}
		stalls = conclave.JobID(ahead[0].GetJobId())
		var ids []conclave.JobID
		for i, body := range append([]string{"stalls"}, bodies...) {
			ahead[i].Body = &conclavev1.Value{Kind: &conclavev1.Value_Text{Text: body}}
			ids = append(ids, conclave.JobID(ahead[i].GetJobId()))
		}
		behind.Store(int64(ids[0]), ids[1:])
	})
	running = worker.event("job").Job
	found, _ := behind.Load(running)
	r.require(found != nil, "job %d has started before an earlier one", running)
	return worker, running, found.([]conclave.JobID)
}

func (r *rig) askedAhead() bool {
	return slices.ContainsFunc(r.Calls("Txn"), func(c *proxy.Call) bool { return claimOf(c).GetAhead() > 0 })
}

func (r *rig) isClaimed(id conclave.JobID) bool {
	job, err := r.root.Queue("q").Get(r.brief(), id)
	r.must(err)
	return job.State == conclave.JobClaimed
}

func (r *rig) drained(n int64) {
	r.until("the jobs to be done", func() bool {
		stats, err := r.root.Queue("q").Stats(r.brief())
		return err == nil && stats.Done == n
	})
}

// returnedUnstarted requires that a job goes back to the queue with its attempt.
func (r *rig) returnedUnstarted(id conclave.JobID) {
	r.until("the job's return", func() bool {
		job, err := r.root.Queue("q").Get(r.brief(), id)
		r.must(err)
		return len(job.History) > 0
	})
	job, err := r.root.Queue("q").Get(r.brief(), id)
	r.must(err)
	r.require(job.History[0].Outcome == "returned", "the job was not returned: %+v", job.History)
}

func (o *operation) neverStarts(id conclave.JobID) {
	o.elapse(300 * time.Millisecond)
	for {
		m, changed := o.driver.take(o.id, "job")
		if changed != nil {
			return
		}
		o.require(m.Job != int64(id), "job %d has started", id)
	}
}

// aheadCases are about claiming ahead (guarantee Q27).
var aheadCases = map[string]func(*rig){
	"Ahead/FastHandlers": func(r *rig) {
		r.backlog(500, "fast")
		r.workAhead(func(*conclavev1.ClaimJobsResponse, []*conclavev1.ClaimedJob) {})
		r.drained(500)
		r.require(r.askedAhead() && len(r.Calls("Txn")) < 400, "%d transactions for 500 jobs", len(r.Calls("Txn")))
	},

	// A second claim in flight could bring its jobs first, or reserve the handler for a later job.
	"Ahead/OneHandlerKeepsTheOrder": func(r *rig) {
		r.backlog(500, "fast")
		var open, overlaps atomic.Int32
		r.Handle("Txn", func(c *proxy.Call) {
			claims := claimOf(c) != nil
			if claims && open.Add(1) > 1 {
				overlaps.Add(1)
			}
			res := c.Fetch()
			if r.elapse(ackTime); claims {
				open.Add(-1)
			}
			c.Reply(res)
		})
		r.workWith(1)
		r.drained(500)
		r.require(r.askedAhead() && overlaps.Load() == 0, "%d claims were sent while another was in flight", overlaps.Load())
	},

	// A claim could otherwise get a later job than one that is being returned.
	"Ahead/OneHandlerAwaitsItsReturns": func(r *rig) {
		r.backlog(500, "fast")
		var returning, denials, overlaps atomic.Uint64
		r.Handle("NackJob", func(c *proxy.Call) {
			r.elapse(2 * ackTime)
			returning.CompareAndSwap(c.Request.(*conclavev1.NackJobRequest).GetJobId(), 0)
			c.Reply(c.Fetch())
		})
		r.workAhead(func(res *conclavev1.ClaimJobsResponse, ahead []*conclavev1.ClaimedJob) {
			if returning.Load() != 0 {
				overlaps.Add(1)
			} else if len(ahead) > 4 && denials.Add(1) <= 3 {
				res.AllowsAhead = false
				returning.Store(ahead[len(ahead)-1].GetJobId())
			}
		})
		r.until("claims after the returns", func() bool { return denials.Load() > 3 })
		r.require(overlaps.Load() == 0, "%d claims were sent while a return was in flight", overlaps.Load())
	},

	"Ahead/LateJobsPassNoReturnedOne": func(r *rig) {
		var released atomic.Bool
		worker, running, waiting := r.stalled(func(int) bool { return !released.Load() }, "waits")
		r.returnedUnstarted(waiting[0])
		r.do("finish", fields{"of": worker, "job": running})
		r.elapse(50 * time.Millisecond)
		released.Store(true)
		var next int64 // the first job that starts after the stalled one
		r.until("the next job", func() bool {
			if m, _ := worker.driver.take(worker.id, "job"); m.Job != 0 {
				next = m.Job
			}
			for _, c := range r.Calls("Txn") {
				for _, op := range c.Request.(*conclavev1.TxnRequest).GetSuccess() {
					if id := int64(op.GetAckJob().GetJobId()); id > running {
						next = id
						return true
					}
				}
			}
			return next != 0
		})
		r.require(next == int64(waiting[0]), "job %d has passed job %d, which was returned", next, waiting[0])
	},

	// A confirmed job would lose an attempt in a crash, although it has not started.
	"Ahead/WaitingJobsStayUnconfirmed": func(r *rig) {
		r.backlog(1500, "fast")
		var claimed sync.Map
		var early atomic.Int32
		r.Handle("ExtendClaim", func(c *proxy.Call) {
			if at, ok := claimed.Load(c.Request.(*conclavev1.ExtendClaimRequest).GetReceipt()); ok && time.Since(at.(time.Time)) < 200*time.Millisecond {
				early.Add(1)
			}
			c.Reply(c.Fetch())
		})
		r.workAhead(func(_ *conclavev1.ClaimJobsResponse, ahead []*conclavev1.ClaimedJob) {
			for _, job := range ahead {
				claimed.Store(job.GetReceipt(), time.Now())
			}
		})
		r.until("a claim ahead", r.askedAhead)
		r.elapse(time.Second)
		r.require(early.Load() == 0, "%d jobs were confirmed while they could still wait", early.Load())
	},

	"Ahead/NotAllowed": func(r *rig) {
		r.backlog(40, "fast")
		r.workAhead(func(res *conclavev1.ClaimJobsResponse, _ []*conclavev1.ClaimedJob) { res.AllowsAhead = false })
		r.drained(40)
		r.require(!r.askedAhead(), "the worker has asked for jobs ahead, which an old node rejects")
	},

	"Ahead/SlowHandlers": func(r *rig) {
		r.backlog(6, "slow")
		worker := r.workAhead(func(*conclavev1.ClaimJobsResponse, []*conclavev1.ClaimedJob) { r.elapse(200 * time.Millisecond) })
		for range 6 {
			job := worker.event("job").Job
			r.elapse(50 * time.Millisecond)
			r.do("finish", fields{"of": worker, "job": job})
		}
		r.drained(6)
		r.require(!r.askedAhead(), "the worker has asked for jobs ahead")
	},

	"Ahead/HandlersTurnSlow": func(r *rig) {
		_, _, waiting := r.stalled(nil, "waits")
		r.returnedUnstarted(waiting[0])
	},

	"Ahead/BlockedHandlerKeepsNoJob": func(r *rig) {
		r.backlog(20, "fast")
		r.backlog(1, "blocks")
		r.backlog(50, "fast")
		r.Handle("Txn", func(c *proxy.Call) {
			r.elapse(ackTime)
			c.Pass()
		})
		r.workWith(1).event("job")
		r.until("the other jobs to be ready", func() bool {
			stats, err := r.root.Queue("q").Stats(r.brief())
			return err == nil && stats.Ready == 50
		})
	},

	"Ahead/Canceled": func(r *rig) {
		var finished atomic.Bool // without a claim in flight, the worker would return the waiting jobs anyway
		worker, running, waiting := r.stalled(func(int) bool { return !finished.Load() }, "waits")
		losses := func() (n int) {
			for _, c := range r.Calls("WatchLease") {
				n += c.Messages()
			}
			return n
		}
		r.streaming("WatchLease")
		before := losses()
		r.must(r.root.Queue("q").Cancel(r.brief(), waiting[0], "withdrawn"))
		for end := time.Now().Add(time.Second); losses() == before && time.Now().Before(end); { // it may have been returned
			r.elapse(2 * time.Millisecond)
		}
		// Losses arrive in order, so the worker knows of the first one when the second ends its handler.
		r.must(r.root.Queue("q").Cancel(r.brief(), conclave.JobID(running), "withdrawn"))
		worker.event("lost")
		r.elapse(50 * time.Millisecond)
		finished.Store(true)
		worker.neverStarts(waiting[0])
	},

	"Ahead/UrgentJob": func(r *rig) {
		worker, running, _ := r.stalled(nil, "waits")
		// The last claim travels with the ack of the previous job. Its response must precede the urgent job.
		for r.elapse(ackTime / 2); r.isClaimed(conclave.JobID(running-1)) || slices.ContainsFunc(r.Calls("Txn"), (*proxy.Call).Open); {
			r.elapse(2 * time.Millisecond)
		}
		_, err := r.root.Queue("q").Enqueue(r.brief(), []byte("urgent"), conclave.WithPriority(1))
		r.must(err)
		r.elapse(60 * time.Millisecond)
		r.do("finish", fields{"of": worker, "job": running})
		next := worker.event("job").Value
		r.require(next == "urgent", "the job %q has started before the urgent one", next)
	},

	"Ahead/Paused": func(r *rig) {
		r.backlog(500, "fast")
		last := make(chan conclave.JobID, 1)
		r.workAhead(func(res *conclavev1.ClaimJobsResponse, ahead []*conclavev1.ClaimedJob) {
			if len(ahead) == 0 {
				return
			}
			res.AllowsAhead = false
			select {
			case last <- conclave.JobID(ahead[len(ahead)-1].GetJobId()):
			default:
			}
		})
		r.until("a job to be claimed ahead", func() bool { return len(last) > 0 })
		r.returnedUnstarted(<-last)
	},

	"Ahead/Stopped": func(r *rig) {
		worker, running, waiting := r.stalled(nil, "waits")
		worker.cancel()
		r.elapse(50 * time.Millisecond)
		r.do("finish", fields{"of": worker, "job": running})
		if r.spare != 0 {
			r.do("finish", fields{"of": worker, "job": r.spare})
		}
		worker.response()
		r.require(r.jobIn(waiting[0], conclave.JobReady).Attempt == 0, "the job has used an attempt")
		r.jobIn(conclave.JobID(running), conclave.JobDone)
		stats, err := r.root.Queue("q").Stats(r.brief())
		r.require(err == nil && stats.Claimed == 0, "jobs are still claimed: %+v, %v", stats, err)
		worker.never("job")
	},

	"Ahead/Bytes": func(r *rig) {
		var more atomic.Int64
		r.stalled(func(ahead int) bool { more.Add(int64(ahead)); return false }, "next", strings.Repeat("x", 1100<<10))
		r.elapse(300 * time.Millisecond)
		r.require(more.Load() == 0, "the worker asks for more while over 1 MiB is waiting")
	},

	// This replaces Ahead/Bytes for two handlers, which may have a claim in flight when the large body arrives.
	"Ahead/LargeBodyStopsClaims": func(r *rig) {
		var before sync.Map
		r.backlog(500, "fast")
		worker := r.workAhead(func(_ *conclavev1.ClaimJobsResponse, ahead []*conclavev1.ClaimedJob) {
			if len(ahead) > 2 {
				ahead[1].Body = &conclavev1.Value{Kind: &conclavev1.Value_Text{Text: "stalls"}}
				ahead[2].Body = &conclavev1.Value{Kind: &conclavev1.Value_Text{Text: strings.Repeat("x", 1100<<10)}}
				before.Store(int64(ahead[1].GetJobId()), ahead[0].GetReceipt())
			}
		})
		receipt, _ := before.Load(worker.event("job").Job)
		r.until("the ack of the previous job", func() bool {
			return slices.ContainsFunc(r.Calls("Txn"), func(c *proxy.Call) bool {
				acks := slices.ContainsFunc(c.Request.(*conclavev1.TxnRequest).GetSuccess(), func(op *conclavev1.TxnOp) bool {
					return op.GetAckJob().GetReceipt() == receipt
				})
				r.require(!acks || claimOf(c).GetAhead() == 0, "the worker asks for more while over 1 MiB is waiting")
				return acks
			})
		})
	},

	"Ahead/Priority": func(r *rig) {
		r.backlog(500, "fast")
		worker := r.workAhead(func(_ *conclavev1.ClaimJobsResponse, ahead []*conclavev1.ClaimedJob) {
			if len(ahead) > 1 {
				ahead[0].Body = &conclavev1.Value{Kind: &conclavev1.Value_Text{Text: "ordinary"}}
				ahead[1].Body, ahead[1].Priority = &conclavev1.Value{Kind: &conclavev1.Value_Text{Text: "urgent"}}, 1
			}
		})
		first := worker.event("job").Value
		r.require(first == "urgent", "the %s job has started first", first)
	},
}
