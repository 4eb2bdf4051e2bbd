package released

import (
	"strings"
	"sync"

	"github.com/conclavehq/conclave/internal/testkit"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// workload sends successful and rejected requests of every recipe, and ends holds in every
// way. Its two leases outlive their holds, so a hash covers what the losses left in them.
type workload struct {
	*client
	holder, other string // lease IDs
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
	steps := []func(){w.keys, w.mutex, w.election, w.queue, w.registry, w.expiry}
	if release != firstRelease {
		steps = append(steps, w.sharedLocks, w.barrier, w.partitions, w.counters, w.schedule)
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
	w.apply("MutexService/BreakMutex", breakFields)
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
	w.apply(service+breakHold, breakFields)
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
	w.apply("PartitionService/BreakMembership", breakFields+`,"leaseId":%q`, w.holder)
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
