package overview

import (
	"strconv"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/inspect/sentence"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// The kinds of resources that are listed by name.
const (
	mutex     = conclavev1.ResourceKind_RESOURCE_KIND_MUTEX
	election  = conclavev1.ResourceKind_RESOURCE_KIND_ELECTION
	queue     = conclavev1.ResourceKind_RESOURCE_KIND_QUEUE
	schedule  = conclavev1.ResourceKind_RESOURCE_KIND_SCHEDULE
	rate      = conclavev1.ResourceKind_RESOURCE_KIND_RATE
	counter   = conclavev1.ResourceKind_RESOURCE_KIND_COUNTER
	barrier   = conclavev1.ResourceKind_RESOURCE_KIND_BARRIER
	partition = conclavev1.ResourceKind_RESOURCE_KIND_PARTITION
	service   = conclavev1.ResourceKind_RESOURCE_KIND_SERVICE
	session   = conclavev1.ResourceKind_RESOURCE_KIND_SESSION
)

var kinds = []conclavev1.ResourceKind{mutex, election, queue, schedule, rate, counter, barrier, partition, service, session}

// row is a resource with what it is searched and sorted by.
type row struct {
	kind           conclavev1.ResourceKind
	name, identity string
	// load is compared element by element.
	load [2]int64
	// sinceMs is 0 if the resource has no age.
	sinceMs int64
	// info is the resource as a query returned it. It is nil if only the history has it.
	info any
}

// rows visits the resources of a kind, and reports whether there are too many for that.
func (s *Scan) rows(kind conclavev1.ResourceKind, counts bool, visit func(row)) (truncated bool) {
	r := s.Reader
	held := func(name string, by *logv1.Card, load int64, info any) {
		visit(row{kind: kind, name: name, identity: by.GetIdentity(), load: [2]int64{load}, sinceMs: by.GetSinceMs(), info: info})
	}
	switch kind {
	case mutex:
		return r.Mutexes(func(m *queryv1.MutexInfo) { held(m.GetName(), m.GetHold().GetCard(), m.GetWaiting(), m) })
	case election:
		return r.Elections(func(e *queryv1.ElectionInfo) {
			if e.Leader != nil {
				e.Leader.Value = nil
			}
			held(e.GetName(), e.GetLeader().GetCard(), e.GetWaiting(), e)
		})
	case queue:
		return r.Queues(func(q *queryv1.QueueStats) {
			next := row{kind: kind, name: q.GetQueue(), load: [2]int64{q.GetDead(), q.GetReady()}, info: q}
			if q.GetReady() > 0 {
				q.OldestReadyMs += s.Idle.Milliseconds()
				next.sinceMs = s.Now.UnixMilli() - q.OldestReadyMs
			}
			if q.StalledMs != nil {
				*q.StalledMs += s.Idle.Milliseconds()
			}
			visit(next)
		})
	case schedule:
		return r.Schedules(func(v *queryv1.ScheduleInfo) {
			if job := v.GetSchedule().GetJob(); job != nil {
				job.Body, job.Headers = nil, nil
			}
			held(v.GetName(), nil, v.GetMissed()+v.GetSkipped(), v)
		})
	case rate:
		return r.Rates(func(v *queryv1.RateInfo) { held(v.GetName(), nil, v.GetFullInMs(), v) })
	case counter:
		return r.Counters(func(c *queryv1.CounterInfo) { held(c.GetName(), nil, c.GetValue(), c) })
	case barrier:
		return r.Barriers(func(b *queryv1.BarrierInfo) { held(b.GetName(), nil, int64(len(b.GetRounds())), b) })
	case partition:
		return r.Groups(func(g *queryv1.GroupInfo) { held(g.GetName(), nil, g.GetSize(), g) })
	case service:
		return r.Services(func(v *queryv1.ServiceSummary) { held(v.GetService(), nil, v.GetInstances()-v.GetServing(), v) })
	case session:
		return r.Leases(counts, func(l *queryv1.LeaseInfo) {
			owns := l.GetCounts()
			held(strconv.FormatInt(l.GetLeaseId(), 10), l.GetCard(), owns.GetGrants()+owns.GetWaits()+owns.GetInstances(), l)
		})
	}
	return false
}

// resource returns a row for the API.
func (s *Scan) resource(r row) *conclavev1.Resource {
	out := &conclavev1.Resource{Ref: sentence.Ref(r.kind, r.name), Past: r.info == nil}
	var card *conclavev1.Card
	switch info := r.info.(type) {
	case *queryv1.MutexInfo:
		m := translate.Mutex(info)
		out.Details, card, m.LastBreak = &conclavev1.Resource_Mutex{Mutex: m}, m.GetHold().GetCard(), nil
	case *queryv1.ElectionInfo:
		e := translate.Election(info)
		out.Details, card = &conclavev1.Resource_Election{Election: e}, e.GetLeader().GetCard()
	case *queryv1.QueueStats:
		out.Details, out.Workers = &conclavev1.Resource_Queue{Queue: translate.QueueStats(info)}, info.GetWorkers()
	case *queryv1.ScheduleInfo:
		v := s.Schedule(info)
		out.Details, v.Next = &conclavev1.Resource_Schedule{Schedule: v}, v.Next[:min(1, len(v.Next))]
	case *queryv1.RateInfo:
		out.Details = &conclavev1.Resource_Rate{Rate: translate.Rate(info)}
	case *queryv1.CounterInfo:
		out.Details = &conclavev1.Resource_Counter{Counter: translate.Counter(info)}
	case *queryv1.BarrierInfo:
		out.Details = &conclavev1.Resource_Barrier{Barrier: translate.Barrier(info)}
	case *queryv1.GroupInfo:
		out.Details = &conclavev1.Resource_Partition{Partition: translate.Group(info)}
	case *queryv1.ServiceSummary:
		out.Details = &conclavev1.Resource_Service{Service: translate.ServiceSummary(info)}
	case *queryv1.LeaseInfo:
		l := translate.Lease(info)
		out.Details, card = &conclavev1.Resource_Session{Session: l}, l.GetCard()
		if owns := info.GetCounts(); owns != nil {
			out.Possessions = &conclavev1.PossessionCounts{Grants: owns.GetGrants(), Waits: owns.GetWaits(), Instances: owns.GetInstances()}
		}
	}
	if card != nil {
		card.Labels = nil
	}
	return out
}
