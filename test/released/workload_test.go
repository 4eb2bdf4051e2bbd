package released

import (
	"context"
	"strconv"
	"strings"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// workload sends successful and rejected requests of every recipe, and ends holds in every
// way. Its two leases outlive their holds, so a hash covers what the losses left in them.
type workload struct {
	*client
	holder, other string // lease IDs
	// now makes a break take effect at once, as it always does before 0.7.0.
	now string
}

// breakFields are the fields that all administrative breaks have.
const breakFields = `"name":"$name","reason":"stuck","actor":"operator"`

func newWorkload(c *client) *workload {
	c.Helper()
	grant := func() string { return c.apply("LeaseService/GrantLease", `"ttl":"3600s"`).text("leaseId") }
	return &workload{client: c, holder: grant(), other: grant()}
}

// run uses the recipes that a release has.
func (w *workload) run(release string) {
	if since(release, "d4d58aab") {
		w.now = `,"now":true`
	}
	steps := []func(){w.keys, w.mutex, w.election, w.queue, w.registry, w.expiry}
	if release != firstRelease {
		steps = append(steps, w.sharedLocks, w.barrier, w.partitions, w.counters, w.schedule)
	}
	if hasRetention(release) {
		steps = append(steps, w.retention, w.lanes, w.presence)
	}
	if since(release, "27a87827") {
		steps = append(steps, w.deleteCounters, w.suspects, w.deadDuplicate)
	}
	if since(release, "d4d58aab") {
		steps = append(steps, w.delayedBreaks, w.claimsAhead, w.repeatedParty)
	}
	for _, step := range steps {
		step()
		w.ok("LeaseService/RenewLease", `"leaseId":%q`, w.holder)
	}
}

func (w *workload) revokeLeases() {
	for _, lease := range []string{w.holder, w.other} {
		w.apply("LeaseService/RevokeLease", `"leaseId":%q,"reason":"done"`, lease)
		w.reject("LeaseService/RevokeLease", `"leaseId":%q`, lease)
	}
}

func (w *workload) keys() {
	w.apply("KVService/Put", `"key":"$name","value":{"text":"v"},"leaseId":%q`, w.holder)
	w.apply("KVService/Txn", `"success":[{"put":{"key":"$name/txn"}},{"range":{"span":{"key":"$name"}}}]`)
	w.apply("KVService/Delete", `"span":{"key":"$name/txn"},"previous":true`)
	w.reject("KVService/Put", `"key":"$name","leaseId":404`)
	w.reject("KVService/Compact", `"revision":1000000000`)
	w.reject("LeaseService/GrantLease", `"ttl":"60s","leaseId":%q`, w.holder)
}

func (w *workload) mutex() {
	const acquire = `"name":"$name","leaseId":%q`
	token := w.apply("MutexService/AcquireMutex", acquire, w.holder).text("token")
	w.reject("MutexService/AcquireMutex", acquire, w.holder)
	w.reject("MutexService/AcquireMutex", acquire, w.other)
	w.apply("MutexService/BreakMutex", breakFields+w.now)
	w.reject("MutexService/ReleaseMutex", `"name":"$name","token":%q`, token)
	w.reject("KVService/Put", `"key":"$name","guards":[{"mutex":{"name":"$name","token":%q}}]`, token)
	token = w.apply("MutexService/AcquireMutex", acquire, w.other).text("token")
	w.apply("MutexService/ReleaseMutex", `"name":"$name","token":%q`, token)
	w.apply("MutexService/AcquireMutex", acquire, w.holder)
	w.takeOver("Mutex", "AcquireMutex", "BreakMutex")
	w.apply("MutexService/CancelAcquire", acquire, w.other)
	w.reject("MutexService/CancelAcquire", acquire, w.other)
	w.apply("MutexService/AcquireMutex", acquire, w.holder)
}

func (w *workload) election() {
	const campaign = `"name":"$name","leaseId":%q`
	term := w.apply("ElectionService/Campaign", campaign, w.holder).text("term")
	w.reject("ElectionService/Campaign", campaign, w.other)
	w.apply("ElectionService/Proclaim", `"name":"$name","term":%q,"value":{"text":"v"}`, term)
	next := w.takeOver("Election", "Campaign", "HandOver")
	w.reject("ElectionService/Proclaim", `"name":"$name","term":%q`, term)
	w.apply("ElectionService/Resign", `"name":"$name","term":%q`, next.text("term"))
}

// takeOver has the other lease wait for a mutex or an election, breaks the current hold, and
// returns the waiter's response.
func (w *workload) takeOver(recipe, acquire, breakHold string) (grant response) {
	service, id := recipe+"Service/", w.nextID()
	var waiter sync.WaitGroup
	defer waiter.Wait()
	waiter.Go(func() { grant = w.ok(service+acquire, id+`"name":"$name","leaseId":%q,"wait":"30s"`, w.other) })
	testkit.Until(w, launch.Patience, "the waiter", func() bool {
		return w.ok(service+"Get"+recipe, `"name":"$name"`).object(strings.ToLower(recipe)).text("waiting") == "1"
	})
	w.apply(service+breakHold, breakFields+w.now)
	waiter.Wait()
	return grant
}

// claim enqueues and claims a job.
func (w *workload) claim(queue, timeout string) (job, receipt string) {
	w.apply("QueueService/Enqueue", `"queue":%q,"body":{"text":"job"}`, queue)
	jobs := w.apply("QueueService/ClaimJobs", `"queue":%q,"leaseId":%q,"claimFor":%q`, queue, w.holder, timeout).list("jobs")
	if len(jobs) != 1 {
		w.Fatalf("claimed %v", jobs)
	}
	return jobs[0].text("jobId"), jobs[0].text("receipt")
}

func (w *workload) queue() {
	const claimed = `"queue":"$name","jobId":%q,"receipt":%q`
	for _, method := range []string{"QueueService/CancelJob", "QueueService/BuryJob"} {
		job, receipt := w.claim(w.name, "60s")
		w.apply(method, `"queue":"$name","jobId":%q,"reason":"obsolete"`, job)
		w.reject("QueueService/AckJob", claimed, job, receipt)
	}
	for _, method := range []string{"QueueService/AckJob", "QueueService/NackJob"} {
		job, receipt := w.claim(w.name, "60s")
		w.apply("QueueService/ExtendClaim", claimed+`,"claimFor":"90s"`, job, receipt)
		w.apply(method, claimed, job, receipt)
	}
	w.apply("QueueService/KickJobs", `"queue":"$name","limit":1`)
	w.reject("QueueService/CancelJob", `"queue":"$name","jobId":404404`)
}

func (w *workload) registry() {
	w.apply("RegistryService/RegisterInstance", `"instance":{"service":"$name","id":"a","address":"127.0.0.1:1","leaseId":%q}`, w.holder)
	w.apply("RegistryService/UpdateInstance", `"service":"$name","id":"a","weight":2`)
	w.reject("RegistryService/UpdateInstance", `"service":"$name","id":"b","weight":2`)
	w.apply("RegistryService/DeregisterInstance", `"service":"$name","id":"a"`)
}

// expiry loses a claim through a timer, which the leader proposes.
func (w *workload) expiry() {
	w.claim("$name-expiry", "0.1s")
	testkit.Until(w, launch.Patience, "the claim to expire", func() bool {
		return w.ok("QueueService/GetQueue", `"queue":"$name-expiry"`).object("stats").text("expiredTotal") == "1"
	})
}

// finishJobs sets a queue's retention, and leaves a done job with a result and a dead job.
func (w *workload) finishJobs(queue, retention string) (done, dead string) {
	w.apply("QueueFlowService/SetQueuePolicy", `"queue":%q,"retainDone":%q,"expireDead":%[2]q`, queue, retention)
	done, receipt := w.claim(queue, "60s")
	w.apply("QueueService/AckJob", `"queue":%q,"jobId":%q,"receipt":%q,"result":{"text":"result"}`, queue, done, receipt)
	dead, _ = w.claim(queue, "60s")
	w.apply("QueueService/BuryJob", `"queue":%q,"jobId":%q,"reason":"obsolete"`, queue, dead)
	return done, dead
}

// awaitRemoval waits until a queue no longer has some jobs.
func (w *workload) awaitRemoval(queue string, jobs ...string) {
	for _, job := range jobs {
		testkit.Until(w, launch.Patience, "the removal of job "+job, func() bool {
			return w.call("QueueService/GetJob", `"queue":%q,"jobId":%q`, queue, job).text("code") == "not_found"
		})
	}
}

// retention leaves finished jobs in one queue, and lets timers remove those of another.
func (w *workload) retention() {
	w.finishJobs("$name-kept", "3600s")
	done, dead := w.finishJobs("$name-brief", "0.1s")
	w.awaitRemoval("$name-brief", done, dead)
}

func (w *workload) lanes() {
	const lane = `"queue":"$name-lanes","lane":%q`
	for _, name := range []string{"paused", "resumed", "purged"} {
		w.apply("QueueService/Enqueue", lane, name)
		w.apply("LaneService/PauseLane", lane, name)
	}
	w.apply("LaneService/ResumeLane", lane, "resumed")
	w.apply("LaneService/PurgeLane", lane+`,"reason":"obsolete"`, "purged")
}

// presence lets a session with a lock expire by a disconnect.
func (w *workload) presence() {
	lease := w.apply("LeaseService/GrantLease", `"ttl":"3600s"`).text("leaseId")
	w.apply("MutexService/AcquireMutex", `"name":"$name-present","leaseId":%q`, lease)
	ctx, disconnect := context.WithCancel(w.Context())
	defer disconnect()
	for index := range uint32(2) {
		ctx, call := connect.NewClientContext(ctx)
		if w.token != "" {
			call.RequestHeader().Set("Authorization", "Bearer "+w.token)
		}
		stream := testkit.Value(conclavev1connect.NewLeaseServiceClient(w.http, w.url).WatchLease(ctx, &conclavev1.WatchLeaseRequest{
			LeaseId:  testkit.Value(strconv.ParseInt(lease, 10, 64))(w),
			Presence: &conclavev1.Presence{Id: 1, Index: index, Number: 1, ReleaseOnDisconnect: durationpb.New(50 * time.Millisecond)},
		}))(w)
		if !stream.Receive() || stream.Msg().GetAttached() == nil {
			w.Fatalf("presence stream %d is not attached: %v", index, stream.Err())
		}
	}
	disconnect()
	testkit.Until(w, launch.Patience, "the session to expire", func() bool {
		return w.call("LeaseService/GetLease", `"leaseId":%q`, lease).text("code") == "not_found"
	})
}

func (w *workload) sharedLocks() {
	const acquire = `"parts":[{"name":"$name-a","units":1,"room":1},{"name":"$name-b"}],"ask":1,"leaseId":%q`
	w.apply("MutexService/AcquireLocks", acquire, w.holder)
	w.reject("MutexService/AcquireLocks", acquire, w.other)
	for _, name := range []string{"$name-a", "$name-b"} {
		w.apply("MutexService/BreakMutex", `"name":%q,"reason":"stuck","actor":"operator"`, name)
	}
}

func (w *workload) barrier() {
	w.apply("BarrierService/EnterBarrier", `"name":"$name","parties":1,"leaseId":%q,"wait":"30s"`, w.holder)
	w.reject("BarrierService/EnterBarrier", `"name":"$name","parties":1,"leaseId":404,"wait":"30s"`)
	w.apply("BarrierService/BreakBarrier", breakFields)
}

func (w *workload) partitions() {
	const join = `"name":"$name","of":4,"leaseId":%q`
	w.apply("PartitionService/JoinGroup", join, w.holder)
	w.reject("PartitionService/JoinGroup", join, w.holder)
	w.apply("PartitionService/JoinGroup", join, w.other)
	w.apply("PartitionService/BreakMembership", breakFields+w.now+`,"leaseId":%q`, w.holder)
	w.reject("PartitionService/BreakMembership", breakFields+`,"leaseId":%q`, w.holder)
	w.apply("PartitionService/LeaveGroup", `"name":"$name","leaseId":%q`, w.other)
}

func (w *workload) counters() {
	const add, take = `"name":"$name","delta":2,"max":3`, `"name":"$name","tokens":1,"rate":{"tokens":1,"period":"3600s"}`
	w.apply("CounterService/AddCounter", add)
	w.reject("CounterService/AddCounter", add)
	w.apply("RateService/TakeRate", take)
	w.reject("RateService/TakeRate", take)
}

func (w *workload) deleteCounters() {
	for _, name := range []string{"a", "b", "c"} {
		w.apply("CounterService/AddCounter", `"name":"$name/%s","delta":1`, name)
	}
	w.apply("CounterAdminService/DeleteCounters", `"name":"$name/a"`)
	if deleted := w.apply("CounterAdminService/DeleteCounters", `"name":"$name/","prefix":true`).text("deleted"); deleted != "2" {
		w.Errorf("%q counters were deleted, want 2", deleted)
	}
}

// suspects lets the claims of two jobs expire repeatedly, as if one of them crashed its workers.
func (w *workload) suspects() {
	const queue = `"queue":"$name-suspects"`
	for range 2 {
		w.apply("QueueService/Enqueue", queue+`,"maxAttempts":3,"backoff":{"initial":"0.001s"}`)
	}
	testkit.Until(w, launch.Patience, "the jobs to die", func() bool {
		w.apply("QueueService/ClaimJobs", queue+`,"leaseId":%q,"max":2,"claimFor":"0.1s"`, w.holder)
		return w.ok("QueueService/GetQueue", queue).object("stats").text("dead") == "2"
	})
}

// deadDuplicate enqueues a job with the deduplication ID of a dead one, and revives that.
func (w *workload) deadDuplicate() {
	const queue = `"queue":"$name-dedup"`
	job := w.apply("QueueService/Enqueue", queue+`,"dedupId":"d"`).text("jobId")
	w.apply("QueueService/BuryJob", queue+`,"jobId":%q,"reason":"obsolete"`, job)
	w.apply("QueueService/Enqueue", queue+`,"dedupId":"d"`)
	w.apply("QueueService/KickJobs", queue+`,"limit":1`)
}

// delayedBreaks leaves a mutex, an election and a partition group that wait for a broken holder.
func (w *workload) delayedBreaks() {
	const held, broken = `"name":"$name-delayed","leaseId":%q`, `"name":"$name-delayed","reason":"stuck","actor":"operator"`
	w.apply("MutexService/AcquireMutex", held, w.holder)
	w.apply("MutexService/BreakMutex", broken)
	w.reject("MutexService/AcquireMutex", held, w.other)
	w.apply("ElectionService/Campaign", held, w.holder)
	w.apply("ElectionService/HandOver", broken)
	w.reject("ElectionService/Campaign", held, w.other)
	w.apply("PartitionService/JoinGroup", held+`,"of":2`, w.holder)
	w.apply("PartitionService/BreakMembership", broken+`,"leaseId":%q`, w.holder)
}

// claimsAhead leaves a claim set with a job that was claimed ahead, and takes one job out of it.
func (w *workload) claimsAhead() {
	const queue = `"queue":"$name-ahead"`
	for range 3 {
		w.apply("QueueService/Enqueue", queue)
	}
	jobs := w.apply("QueueService/ClaimJobs", queue+`,"leaseId":%q,"max":3,"ahead":1,"confirms":true,"claimFor":"600s"`, w.holder).list("jobs")
	if len(jobs) != 3 {
		w.Fatalf("claimed %v", jobs)
	}
	w.apply("QueueService/ExtendClaim", queue+`,"jobId":%q,"receipt":%q,"claimFor":"900s"`, jobs[0].text("jobId"), jobs[0].text("receipt"))
}

// repeatedParty begins a round of a barrier whose two parties have one identity.
func (w *workload) repeatedParty() {
	var parties sync.WaitGroup
	for _, lease := range []string{w.holder, w.other} {
		id := w.nextID()
		parties.Go(func() {
			w.ok("BarrierService/EnterBarrier", id+`"name":"$name-twice","parties":2,"leaseId":%q,"card":{"identity":"worker"},"wait":"30s"`, lease)
		})
	}
	testkit.Until(w, launch.Patience, "the round", func() bool {
		for _, lease := range []string{w.holder, w.other} {
			w.ok("LeaseService/RenewLease", `"leaseId":%q`, lease)
		}
		rounds := w.ok("BarrierService/GetBarrier", `"name":"$name-twice"`).object("barrier").list("rounds")
		return len(rounds) == 1 && rounds[0]["begun"] == true
	})
	parties.Wait()
}

const scheduleFields = `"schedule":{"name":%q,"cron":%q,"job":{"queue":"$name-scheduled"}}`

func (w *workload) schedule() {
	w.apply("ScheduleService/CreateSchedule", scheduleFields, w.name, "@yearly")
	w.reject("ScheduleService/CreateSchedule", scheduleFields, w.name, "@monthly")
	w.apply("ScheduleService/RunSchedule", `"name":"$name"`)
	w.reject("ScheduleService/RunSchedule", `"name":"absent"`)
}

// fireSchedule waits until the leader has enqueued a job for a schedule.
func (w *workload) fireSchedule() {
	w.apply("ScheduleService/CreateSchedule", scheduleFields, "$name-due", "@every 1s")
	testkit.Until(w, launch.Patience, "the schedule to fire", func() bool {
		return w.ok("ScheduleService/GetSchedule", `"name":"$name-due"`).object("schedule")["last"] != nil
	})
	w.apply("ScheduleService/PauseSchedule", `"name":"$name-due"`)
}
