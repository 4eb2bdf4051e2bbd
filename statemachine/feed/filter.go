package feed

import queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"

// kind is the kind of events that a filter selects.
type kind uint8

const (
	kindKey kind = iota + 1
	kindRange
	kindTicket
	kindMutex
	kindElection
	kindService
	kindServices
	kindLease
	kindSystem
	kindJob
	kindGroup
)

// Filter selects the events of a subscription. Filters are comparable: equal filters
// share a topic, whose events are matched once for all subscribers.
type Filter struct {
	namespace uint32
	kind      kind
	id        int64
	name, end string
}

// KV selects the changes of the keys in [key, rangeEnd): of one key if rangeEnd
// is empty, without upper bound if it is one zero byte.
func KV(namespace uint32, key, rangeEnd []byte) Filter {
	if len(rangeEnd) == 0 {
		return Filter{namespace: namespace, kind: kindKey, name: string(key)}
	}
	return Filter{namespace: namespace, kind: kindRange, name: string(key), end: string(rangeEnd)}
}

// Ticket selects the end of a wait.
func Ticket(namespace uint32, ticket int64) Filter {
	return Filter{namespace: namespace, kind: kindTicket, id: ticket}
}

// Mutex selects the changes of a mutex's holder.
func Mutex(namespace uint32, name string) Filter {
	return Filter{namespace: namespace, kind: kindMutex, name: name}
}

// Election selects the changes of an election's leader and its value.
func Election(namespace uint32, name string) Filter {
	return Filter{namespace: namespace, kind: kindElection, name: name}
}

// Group selects the changes of the owners of a group's partitions.
func Group(namespace uint32, name string) Filter {
	return Filter{namespace: namespace, kind: kindGroup, name: name}
}

// Service selects the changes of a service's instances.
func Service(namespace uint32, service string) Filter {
	return Filter{namespace: namespace, kind: kindService, name: service}
}

// Instance selects the changes of one instance, or with an empty ID those of its whole service.
func Instance(namespace uint32, service, id string) Filter {
	return Filter{namespace: namespace, kind: kindService, name: service, end: id}
}

// Services selects the changes of all instances of all services.
func Services(namespace uint32) Filter {
	return Filter{namespace: namespace, kind: kindServices}
}

// Lease selects the end of a lease, and the holds that it has lost.
func Lease(namespace uint32, leaseID int64) Filter {
	return Filter{namespace: namespace, kind: kindLease, id: leaseID}
}

// Job selects the end of a job or, if its ID is 0, of the jobs with a deduplication ID.
func Job(namespace uint32, queue string, jobID uint64, dedupID string) Filter {
	return Filter{namespace: namespace, kind: kindJob, id: int64(jobID), name: queue, end: dedupID}
}

// System selects the changes of nodes and namespaces, on the system shard.
func System() Filter { return Filter{kind: kindSystem} }

// About is the kind of thing that a filter selects, for those who decide who may see it.
type About uint8

// The kinds. A session is a lease, or a wait in a line.
const (
	AboutKeys About = iota + 1
	AboutMutex
	AboutElection
	AboutService
	AboutSession
	AboutSystem
	AboutQueue
	AboutGroup
)

// About returns what a filter selects, and the name; it is empty for all services.
func (f Filter) About() (namespace uint32, of About, name string) {
	switch f.kind {
	case kindMutex:
		return f.namespace, AboutMutex, f.name
	case kindElection:
		return f.namespace, AboutElection, f.name
	case kindService, kindServices:
		return f.namespace, AboutService, f.name
	case kindTicket, kindLease:
		return f.namespace, AboutSession, ""
	case kindJob:
		return f.namespace, AboutQueue, f.name
	case kindGroup:
		return f.namespace, AboutGroup, f.name
	case kindSystem:
		return f.namespace, AboutSystem, ""
	default:
		return f.namespace, AboutKeys, f.name
	}
}

// ofKeys reports whether a filter selects changes of keys.
func (f Filter) ofKeys() bool { return f.kind == kindKey || f.kind == kindRange }

// contains reports whether a range filter selects a key.
func (f Filter) contains(key []byte) bool {
	return string(key) >= f.name && (f.end == "\x00" || string(key) < f.end)
}

// overlaps reports whether a filter may select a key of a range filter.
func (f Filter) overlaps(keys Filter) bool {
	switch {
	case f.namespace != keys.namespace || !f.ofKeys():
		return false
	case f.kind == kindKey:
		return keys.contains([]byte(f.name))
	}
	return keys.contains([]byte(f.name)) || f.contains([]byte(keys.name))
}

// topicsOf calls visit with all filters that select an event, except ranges.
func topicsOf(event *queryv1.Event, visit func(Filter)) {
	namespace := event.GetNamespaceId()
	switch body := event.GetBody().(type) {
	case *queryv1.Event_Kv:
		visit(Filter{namespace: namespace, kind: kindKey, name: string(body.Kv.GetKv().GetKey())})
	case *queryv1.Event_Ticket:
		visit(Ticket(namespace, body.Ticket.GetTicket()))
	case *queryv1.Event_Lost:
		visit(Lease(namespace, body.Lost.GetLeaseId()))
	case *queryv1.Event_Election:
		visit(Election(namespace, body.Election.GetName()))
	case *queryv1.Event_Group:
		visit(Group(namespace, body.Group.GetName()))
	case *queryv1.Event_Instance:
		changed := body.Instance.GetInstance()
		if changed.GetId() != "" {
			visit(Instance(namespace, changed.GetService(), changed.GetId()))
		}
		visit(Service(namespace, changed.GetService()))
		visit(Services(namespace))
	case *queryv1.Event_Lease:
		visit(Lease(namespace, body.Lease.GetLeaseId()))
	case *queryv1.Event_Mutex:
		visit(Mutex(namespace, body.Mutex.GetName()))
	case *queryv1.Event_JobEnd:
		visit(Job(namespace, body.JobEnd.GetQueue(), body.JobEnd.GetJobId(), ""))
		if dedupID := body.JobEnd.GetDedupId(); dedupID != "" {
			visit(Job(namespace, body.JobEnd.GetQueue(), 0, dedupID))
		}
	case *queryv1.Event_System:
		visit(System())
	}
}
