package overview

import (
	"cmp"
	"slices"
	"time"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/inspect"
	"github.com/conclavehq/conclave/rpc/inspect/sentence"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

const (
	// unattendedAfter is how long jobs may be ready without a worker, as while one restarts.
	unattendedAfter = 30 * time.Second
	// stalledAfter is how long jobs may wait for claimed ones without any new claim.
	stalledAfter = 5 * time.Minute
	// forgottenAfter is how long a pause without an end may last.
	forgottenAfter = time.Hour
	// cycleAfter is how long a wait-for cycle may last. The holders of one session need not depend on
	// each other, so a brief one is no fault.
	cycleAfter = 10 * time.Second
	// unyieldedAfter is how long a member may take to yield partitions.
	unyieldedAfter = time.Minute
	// missedFor is how long a missed run is reported, and an election, a service or a group that has vanished.
	missedFor = time.Hour
	// establishedAfter is how long its last term or instance must have lasted for that. maxVanished limits their number.
	establishedAfter = 5 * time.Second
	maxVanished      = 1000
	// sampledDeadJobs is how many dead jobs are read for the most frequent error.
	sampledDeadJobs = 200
)

// finding is a Finding, and how much it affects.
type finding struct {
	*conclavev1.Finding
	weight int64
}

// finder collects the findings of one overview.
type finder struct {
	*Scan
	found top[finding]
	// vanished has the elections, services and groups that had a session within the past hour, and were not found since. Its values
	// are their last records. Without a journal, the sample has the names.
	vanished map[conclavev1.ResourceKind]map[string]*logv1.HistoryRecord
}

func newFinder(s *Scan, limit int) *finder {
	f := &finder{Scan: s, vanished: map[conclavev1.ResourceKind]map[string]*logv1.HistoryRecord{election: {}, service: {}, partition: {}}}
	f.found = top[finding]{limit: limit, compare: func(a, b finding) int {
		if a.Critical != b.Critical {
			return map[bool]int{true: -1, false: 1}[a.Critical]
		}
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(b.weight, a.weight), cmp.Compare(a.Resource.Name, b.Resource.Name))
	}}
	namespace := s.Reader.Namespace().ID
	remember := func(kind conclavev1.ResourceKind, thing logv1.Thing, key inspect.Key, gone bool) {
		if gone && key.NamespaceID == namespace && key.Name != "" && s.Viewer.Reads(namespace, thing, key.Name) {
			f.vanished[kind][key.Name] = nil
		}
	}
	for key, e := range s.Sample.Elections {
		remember(election, logv1.Thing_THING_ELECTION, key, e.Leaderless > 0)
	}
	for key, v := range s.Sample.Services {
		remember(service, logv1.Thing_THING_SERVICE, key, v.Serving+v.NotServing == 0)
	}
	for key, g := range s.Sample.Groups {
		remember(partition, logv1.Thing_THING_PARTITION, key, g.Vanished > 0)
	}
	for _, last := range s.Reader.HistoryIfKnown(&queryv1.GetHistory{
		Form: queryv1.GetHistory_FORM_TOTALS, Things: []logv1.Thing{logv1.Thing_THING_ELECTION, logv1.Thing_THING_SERVICE, logv1.Thing_THING_PARTITION},
		SinceMs: s.Now.Add(-missedFor).UnixMilli(), Limit: maxVanished, Complete: true,
	}).GetRecords() {
		names := f.vanished[translate.ResourceRef(last.GetThing(), "").GetKind()]
		if _, sampled := names[last.GetName()]; sampled || sentence.Millis(last.GetAtMs()-last.GetCard().GetSinceMs()) >= establishedAfter {
			names[last.GetName()] = last
		}
	}
	return f
}

func (f *finder) add(weight int64, found *conclavev1.Finding) { f.found.add(finding{found, weight}) }

// check adds the findings of one resource.
func (f *finder) check(r row) {
	delete(f.vanished[r.kind], r.name)
	switch info := r.info.(type) {
	case *queryv1.QueueStats:
		f.checkQueue(info, r.sinceMs)
	case *queryv1.ScheduleInfo:
		f.checkSchedule(info)
	case *queryv1.GroupInfo:
		f.checkGroup(info)
	case *queryv1.ServiceSummary:
		if ref := sentence.Ref(service, r.name); info.GetServing() == 0 {
			f.add(info.GetInstances(), &conclavev1.Finding{
				Kind: conclavev1.Finding_KIND_NO_INSTANCE, Critical: true, Resource: ref,
				Summary: sentence.New("No instance of {} is serving", ref),
				Detail:  sentence.New("{} registered with another status", sentence.Choose(info.GetInstances(), "instance is", "instances are")),
			})
		}
	}
}

func (f *finder) checkQueue(q *queryv1.QueueStats, readySinceMs int64) {
	ref := sentence.Ref(queue, q.GetQueue())
	if q.GetDead() > 0 {
		f.add(q.GetDead(), &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_DEAD_JOBS, Critical: true, Resource: ref,
			Summary: sentence.New("{} dead in {}", sentence.Choose(q.GetDead(), "job is", "jobs are"), ref),
		})
	}
	if q.GetHeldBy() == queryv1.HeldBy_HELD_BY_SPACE {
		f.add(q.GetReady(), &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_NO_SPACE_FOR_RESULTS, Critical: true, Resource: ref,
			Summary: sentence.New("Queue {} starts no job, because there is no space for results", ref), Detail: SpaceRemedy(q.GetQueue()),
		})
	}
	if waited := sentence.Millis(q.GetOldestReadyMs()); q.GetWorkers() == 0 && q.GetPause() == nil && waited > unattendedAfter {
		f.add(q.GetReady(), &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_NO_WORKER, Resource: ref, Since: translate.Timestamp(readySinceMs),
			Summary: sentence.New("No worker is taking jobs from {}", ref),
			Detail:  sentence.New("{} ready, and the oldest has waited {}", sentence.Choose(q.GetReady(), "job is", "jobs are"), waited),
		})
	}
	if stalled := sentence.Millis(q.GetStalledMs()); stalled > stalledAfter {
		waiting := q.GetReady() + q.GetBlocked()
		f.add(waiting, &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_STALLED_QUEUE, Resource: ref, Since: translate.Timestamp(f.Now.UnixMilli() - q.GetStalledMs()),
			Summary: sentence.New("Queue {} has started no job for {}", ref, stalled),
			Detail:  sentence.New("{} waiting for {}, whose handlers may hang", sentence.Choose(waiting, "job is", "jobs are"), sentence.Count(q.GetClaimed(), "claimed job")),
		})
	}
	if waited := sentence.Millis(q.GetOldestReadyMs()); q.GetHeldBy() == queryv1.HeldBy_HELD_BY_LANE_PAUSE && waited > forgottenAfter {
		f.add(q.GetReady(), &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_PAUSED_QUEUE, Resource: ref, Since: translate.Timestamp(readySinceMs),
			Summary: sentence.New("Queue {} still has {}", ref, sentence.Count(q.GetPausedLanes(), "paused lane")),
			Detail:  sentence.New("{} ready, and the oldest has waited {}", sentence.Choose(q.GetReady(), "job is", "jobs are"), waited),
		})
	}
	if pause := q.GetPause(); pause != nil && pause.GetUntilMs() == 0 && f.Now.Sub(time.UnixMilli(pause.GetSinceMs())) > forgottenAfter {
		f.add(q.GetReady(), &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_PAUSED_QUEUE, Resource: ref, Since: translate.Timestamp(pause.GetSinceMs()),
			Summary: sentence.New("Queue {} is still paused", ref),
			Detail:  sentence.New("{} ready", sentence.Choose(q.GetReady(), "job is", "jobs are")),
		})
	}
}

func (f *finder) checkGroup(g *queryv1.GroupInfo) {
	found := &conclavev1.Finding{Kind: conclavev1.Finding_KIND_UNOWNED_PARTITIONS, Resource: sentence.Ref(partition, g.GetName())}
	switch unowned := inspect.Unowned(g, f.Now); {
	case unowned > 0:
		found.Summary = sentence.New("{} no owner in {}", sentence.Choose(unowned, "partition has", "partitions have"), found.Resource)
		found.Detail, found.Since = sentence.New("A removed member has yet to stop, or no member can take them"), translate.Timestamp(g.GetUnownedMs())
	case g.GetSurplus() > 0 && f.Now.Sub(time.UnixMilli(g.GetAskedMs())) > unyieldedAfter:
		found.Summary = sentence.New("{} not reached a new owner in {}", sentence.Choose(g.GetSurplus(), "partition has", "partitions have"), found.Resource)
		found.Detail, found.Since = sentence.New("A member was asked to yield, and its code may hang"), translate.Timestamp(g.GetAskedMs())
	default:
		return
	}
	f.add(g.GetUnowned()+g.GetSurplus(), found)
}

// SpaceRemedy says how to continue a queue whose results have used the reserve.
func SpaceRemedy(queue string) *conclavev1.Sentence {
	return sentence.New("Raise the namespace's --max-size if it is near that quota; otherwise free disk space, or raise --quota-backend-bytes. "+
		"Results also free their space when they expire, or with {}", sentence.Command("queue purge", "--state done", queue))
}

func (f *finder) checkSchedule(s *queryv1.ScheduleInfo) {
	switch ref := sentence.Ref(schedule, s.GetName()); {
	case s.GetProblem() != "":
		f.add(0, &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_SCHEDULE_FAILING, Critical: true, Resource: ref,
			Summary: sentence.New("Schedule {} could not add its job", ref), Detail: sentence.New("{}", s.GetProblem()),
		})
	case f.Now.Sub(time.UnixMilli(s.GetLastMissedMs())) < missedFor:
		f.add(s.GetLastMissedMs(), &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_SCHEDULE_MISSED, Resource: ref, Since: translate.Timestamp(s.GetLastMissedMs()),
			Summary: sentence.New("Schedule {} missed a run", ref),
			Detail:  sentence.New("No job could be added at its time; it has missed {} in all", sentence.Count(s.GetMissed(), "run")),
		})
	}
}

// checkVanished adds the findings of a kind whose resources have all been checked.
func (f *finder) checkVanished(kind conclavev1.ResourceKind) {
	for name, last := range f.vanished[kind] {
		found := &conclavev1.Finding{Resource: sentence.Ref(kind, name), Detail: sentence.New("Its last session ended within the past hour")}
		if last != nil {
			found.Detail, found.Since = sentence.Change(last), translate.Timestamp(last.GetAtMs())
		}
		switch kind {
		case election:
			found.Kind, found.Summary = conclavev1.Finding_KIND_NO_LEADER, sentence.New("Election {} has no leader", found.Resource)
		case partition:
			found.Kind, found.Summary = conclavev1.Finding_KIND_UNOWNED_PARTITIONS, sentence.New("No partition of {} has an owner", found.Resource)
		default:
			found.Kind, found.Summary = conclavev1.Finding_KIND_NO_INSTANCE, sentence.New("Service {} has no instance", found.Resource)
		}
		f.add(0, found)
	}
}

// checkLocks reports cycles, and the stuck locks that wait for no other stuck lock or cycle.
func (f *finder) checkLocks(g *inspect.Graph) {
	cyclic := make(map[*inspect.Lock]bool)
	for _, cycle := range inspect.Cycles(g.Locks...) {
		first, sinceMs := cycle[0], int64(0)
		for _, l := range cycle {
			cyclic[l], sinceMs = true, max(sinceMs, l.WaitedSinceMs, l.GetHold().GetCard().GetSinceMs())
		}
		if ref := sentence.Ref(mutex, first.GetName()); f.Now.Sub(time.UnixMilli(sinceMs)) > cycleAfter {
			f.add(first.Blocked, &conclavev1.Finding{
				Kind: conclavev1.Finding_KIND_WAIT_CYCLE, Critical: true, Resource: ref, Since: translate.Timestamp(sinceMs),
				Summary: sentence.New("The holders of {} and {} wait for each other", ref, sentence.Count(int64(len(cycle)-1), "other lock")),
				Detail:  sentence.New("This is probably a deadlock, which blocks {}", sentence.Count(first.Blocked, "waiter")),
			})
		}
	}
	for _, l := range g.Locks {
		if !l.Stuck || cyclic[l] || slices.ContainsFunc(l.Reach()[1:], func(next *inspect.Lock) bool { return next.Stuck || cyclic[next] }) {
			continue
		}
		ref, holder := sentence.Ref(mutex, l.GetName()), l.GetHold().GetCard()
		held := f.Now.Sub(time.UnixMilli(holder.GetSinceMs()))
		detail := sentence.New("{} has held it for {}; no earlier hold is on record", holder, held)
		if l.HasUsual {
			detail = sentence.New("{} has held it for {}; recent holds took about {}", holder, held, l.Usual)
		}
		f.add(l.Blocked, &conclavev1.Finding{
			Kind: conclavev1.Finding_KIND_STUCK_LOCK, Resource: ref, Since: translate.Timestamp(holder.GetSinceMs()),
			Summary: sentence.New("{} blocked behind {}", sentence.Choose(l.Blocked, "waiter is", "waiters are"), ref),
			Detail:  detail,
		})
	}
}

// finish returns the most severe findings, and the number of all. Only they are worth reading dead jobs.
func (f *finder) finish(skip int) (findings []*conclavev1.Finding, total int64) {
	sorted := f.found.sorted()
	for _, found := range sorted[min(skip, len(sorted)):] {
		if findings = append(findings, found.Finding); found.Kind != conclavev1.Finding_KIND_DEAD_JOBS {
			continue
		}
		dead := f.Reader.Ask(&queryv1.Query{Body: &queryv1.Query_GroupDeadJobs{
			GroupDeadJobs: &queryv1.GroupDeadJobs{Queue: found.Resource.Name, Limit: sampledDeadJobs},
		}}, logv1.Reason_REASON_QUEUE_NOT_FOUND).GetGroupDeadJobs()
		if len(dead.GetGroups()) == 0 {
			continue
		}
		most := dead.GetGroups()[0]
		if dead.GetExamined() < dead.GetDead() {
			found.Detail = sentence.New(`{} of the newest {} failed with "{}"`, most.GetJobs(), dead.GetExamined(), most.GetError())
			continue
		}
		first := slices.MinFunc(dead.GetGroups(), func(a, b *queryv1.JobErrorGroup) int { return cmp.Compare(a.GetFirstMs(), b.GetFirstMs()) })
		found.Detail, found.Since = sentence.New(`{} failed with "{}"`, most.GetJobs(), most.GetError()), translate.Timestamp(first.GetFirstMs())
	}
	return findings, f.found.total
}
