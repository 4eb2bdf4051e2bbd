package node

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/rpc/inspect"
)

// recipeMetrics exports one sample of the recipes.
type recipeMetrics struct{ sample *inspect.Sample }

// The label of a namespace is "ns", because scrapers on Kubernetes set "namespace" themselves.
func namespaceDesc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("conclave_"+name, help, append([]string{"ns"}, labels...), nil)
}

func namedDesc(name, help string, labels ...string) *prometheus.Desc {
	return namespaceDesc(name, help, append([]string{"name"}, labels...)...)
}

var (
	sampleAgeDesc = prometheus.NewDesc("conclave_sample_age_seconds", "Age of the values of the recipes' metrics.", nil, nil)

	leasesDesc          = namespaceDesc("leases", "Leases, including sessions.")
	sessionsExpiredDesc = namespaceDesc("sessions_expired_total", "Leases that expired instead of being revoked, except those that were only a TTL for keys.")
	disconnectedDesc    = namespaceDesc("sessions_disconnected", "Sessions that are in the grace period of release_on_disconnect.")
	disconnectEndsDesc  = namespaceDesc("sessions_expired_on_disconnect_total", "Expired sessions that were disconnected; see release_on_disconnect.")
	holdsLostDesc       = namespaceDesc("holds_lost_total", "Grants (lock, election, claim, barrier, partitions or instance) that expired, were broken by someone other than their holder, or reached the time_limit of a lock or a term.", "kind", "cause")
	locksDesc           = namespaceDesc("locks_held", "Locks that have a holder.")
	lockWaitersDesc     = namespaceDesc("lock_waiters", "Waiters of all locks.")
	longestHoldDesc     = namespaceDesc("lock_longest_hold_seconds", "Longest current hold of a lock. Of shared holds, that in the first slot counts.")
	longestBlockingDesc = namespaceDesc("lock_longest_blocking_hold_seconds", "Longest current hold of a lock that has waiters.")

	jobsDesc        = namedDesc("queue_jobs", "Jobs that are ready, delayed, claimed, blocked, dead or done.", "state")
	oldestDesc      = namedDesc("queue_oldest_ready_seconds", "How long the oldest ready job has waited, in a sample of each of the highest 32 priorities.")
	workersDesc     = namedDesc("queue_workers", "Sessions that wait for a job or have claimed one.")
	unattendedDesc  = namedDesc("queue_unattended", "1 if the queue has ready jobs and no worker, and is not paused.")
	queuePausedDesc = namedDesc("queue_paused", "1 if the queue is paused.")
	limitedDesc     = namedDesc("queue_limited", "1 if the queue's policy holds its ready jobs back.")
	stalledDesc     = namedDesc("queue_stalled_seconds", "How long jobs have waited for claimed ones without any new claim.")
	enqueuedDesc    = namedDesc("queue_enqueued_total", "Jobs added.")
	ackedDesc       = namedDesc("queue_acked_total", "Jobs finished.")
	failedDesc      = namedDesc("queue_failed_total", "Attempts that were nacked, expired or timed out.")

	leaderlessDesc = namedDesc("election_leaderless", "1 if the election had a leader within the last hour, and has none now.")
	candidatesDesc = namedDesc("election_candidates", "Candidates that wait to lead.")

	unownedDesc = namedDesc("partitions_unowned", "Partitions that have had no owner for 3 s; all of them if the group had a member within the last hour, and has none now.")

	instancesDesc   = namedDesc("service_instances", "Registered instances, by whether they are serving.", "serving")
	unavailableDesc = namedDesc("service_unavailable", "1 if the service had an instance within the last hour, and has no serving one now.")

	pausedDesc     = namedDesc("schedule_paused", "1 if the schedule is paused.")
	failingDesc    = namedDesc("schedule_failing", "1 if the schedule cannot add its job.")
	lastRunDesc    = namedDesc("schedule_last_run_timestamp_seconds", "The scheduled time of the last job; 0 if there was none.")
	lastMissedDesc = namedDesc("schedule_last_missed_timestamp_seconds", "The last scheduled time that was missed; 0 if there was none.")
	missedDesc     = namedDesc("schedule_missed_total", "Scheduled times that got no job because none could be added in time.")
	skippedDesc    = namedDesc("schedule_skipped_total", "Scheduled times that got no job because an earlier one was unfinished.")

	outboxStoppedDesc  = namedDesc("outbox_stopped", "1 if the outbox has had a relay, and none is running or all are failing.")
	outboxRelaysDesc   = namedDesc("outbox_relays", "Relays that are working.")
	outboxBacklogDesc  = namedDesc("outbox_backlog_rows", "Rows that wait in the database, up to 100,000; 0 if no relay can read them.")
	outboxOldestDesc   = namedDesc("outbox_oldest_row_seconds", "How long a running relay has seen the oldest waiting row.")
	outboxRejectedDesc = namedDesc("outbox_rejected_rows", "Rows that remain in the database because they are not valid jobs.")
)

var grantKinds = map[queryv1.LostEvent_Kind]string{
	queryv1.LostEvent_KIND_MUTEX: "lock", queryv1.LostEvent_KIND_ELECTION: "election", queryv1.LostEvent_KIND_CLAIM: "claim",
	queryv1.LostEvent_KIND_BARRIER: "barrier", queryv1.LostEvent_KIND_PARTITIONS: "partitions",
}

// Describe implements prometheus.Collector. It describes nothing, because each scrape has its own collector.
func (recipeMetrics) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (m recipeMetrics) Collect(metrics chan<- prometheus.Metric) {
	if m.sample.Taken.IsZero() {
		return
	}
	series{metrics, nil}.seconds(sampleAgeDesc, time.Since(m.sample.Taken))
	for key, n := range m.sample.Namespaces {
		s := series{metrics, []string{key.Namespace}}
		s.gauge(leasesDesc, n.Leases)
		s.gauge(disconnectedDesc, n.Disconnected)
		s.gauge(locksDesc, n.Locks)
		s.gauge(lockWaitersDesc, n.LockWaiters)
		s.seconds(longestHoldDesc, n.LongestHold)
		s.seconds(longestBlockingDesc, n.LongestBlocking)
	}
	for key, l := range m.sample.Losses {
		s := series{metrics, []string{key.Namespace}}
		s.counter(sessionsExpiredDesc, l.Sessions)
		s.counter(disconnectEndsDesc, l.Disconnected)
		s.counter(holdsLostDesc, l.ExpiredInstances, "instance", "expired")
		s.counter(holdsLostDesc, l.RemovedInstances, "instance", "broken")
		for kind, label := range grantKinds {
			s.counter(holdsLostDesc, l.Expired[kind], label, "expired")
			s.counter(holdsLostDesc, l.Broken[kind], label, "broken")
		}
		for _, kind := range []queryv1.LostEvent_Kind{queryv1.LostEvent_KIND_MUTEX, queryv1.LostEvent_KIND_ELECTION} {
			s.counter(holdsLostDesc, l.Limited[kind], grantKinds[kind], "time_limit")
		}
	}
	for key, q := range m.sample.Queues {
		collectQueue(named(metrics, key), q, key.Name != "")
	}
	for key, e := range m.sample.Elections {
		s := named(metrics, key)
		s.gauge(leaderlessDesc, e.Leaderless)
		s.gauge(candidatesDesc, e.Candidates)
	}
	for key, g := range m.sample.Groups {
		named(metrics, key).gauge(unownedDesc, g.Unowned)
	}
	for key, v := range m.sample.Services {
		s := named(metrics, key)
		s.gauge(instancesDesc, v.Serving, "true")
		s.gauge(instancesDesc, v.NotServing, "false")
		s.gauge(unavailableDesc, v.Unavailable)
	}
	for key, o := range m.sample.Outboxes {
		s := named(metrics, key)
		s.gauge(outboxStoppedDesc, o.Stopped)
		s.gauge(outboxRelaysDesc, o.Relays)
		s.gauge(outboxBacklogDesc, o.Backlog)
		s.seconds(outboxOldestDesc, o.Oldest)
		s.gauge(outboxRejectedDesc, o.Rejected)
	}
	for key, v := range m.sample.Schedules {
		collectSchedule(named(metrics, key), v, key.Name != "")
	}
}

func collectQueue(s series, q inspect.Queue, totals bool) {
	for state, jobs := range map[string]int64{
		"ready": q.Ready, "delayed": q.Delayed, "claimed": q.Claimed, "blocked": q.Blocked, "dead": q.Dead, "done": q.Done,
	} {
		s.gauge(jobsDesc, jobs, state)
	}
	s.seconds(oldestDesc, q.Oldest)
	s.gauge(workersDesc, q.Workers)
	s.gauge(unattendedDesc, q.Unattended)
	s.gauge(queuePausedDesc, q.Paused)
	s.gauge(limitedDesc, q.Limited)
	s.seconds(stalledDesc, q.Stalled)
	if totals {
		s.counter(enqueuedDesc, q.Enqueued)
		s.counter(ackedDesc, q.Acked)
		s.counter(failedDesc, q.Failed)
	}
}

func collectSchedule(s series, v inspect.Schedule, totals bool) {
	s.gauge(pausedDesc, v.Paused)
	s.gauge(failingDesc, v.Failing)
	s.gauge(lastRunDesc, v.LastRunMs/1000)
	s.gauge(lastMissedDesc, v.LastMissedMs/1000)
	if totals {
		s.counter(missedDesc, v.Missed)
		s.counter(skippedDesc, v.Skipped)
	}
}

// series sends metrics whose first labels are the same.
type series struct {
	to     chan<- prometheus.Metric
	labels []string
}

func named(to chan<- prometheus.Metric, key inspect.Key) series {
	return series{to, []string{key.Namespace, key.Name}}
}

func (s series) gauge(desc *prometheus.Desc, value int64, labels ...string) {
	s.to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(value), append(s.labels, labels...)...)
}

func (s series) counter(desc *prometheus.Desc, value int64, labels ...string) {
	s.to <- prometheus.MustNewConstMetric(desc, prometheus.CounterValue, float64(value), append(s.labels, labels...)...)
}

func (s series) seconds(desc *prometheus.Desc, value time.Duration) {
	s.to <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value.Seconds(), s.labels...)
}
