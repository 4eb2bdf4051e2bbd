package auth

import (
	"slices"

	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
)

// listed returns what a list is about, and where it says which names it may have. That is nil for
// other queries.
func listed(q *queryv1.Query) (thing logv1.Thing, visible **queryv1.Visible) {
	switch body := q.GetBody().(type) {
	case *queryv1.Query_ListMutexes:
		return logv1.Thing_THING_MUTEX, &body.ListMutexes.Visible
	case *queryv1.Query_GetWaitGraph:
		return logv1.Thing_THING_MUTEX, &body.GetWaitGraph.Visible
	case *queryv1.Query_ListKeys:
		return logv1.Thing_THING_KEY, &body.ListKeys.Visible
	case *queryv1.Query_ListElections:
		return logv1.Thing_THING_ELECTION, &body.ListElections.Visible
	case *queryv1.Query_ListQueues:
		return logv1.Thing_THING_QUEUE, &body.ListQueues.Visible
	case *queryv1.Query_ListSchedules:
		return logv1.Thing_THING_QUEUE, &body.ListSchedules.Visible
	case *queryv1.Query_ListServices:
		return logv1.Thing_THING_SERVICE, &body.ListServices.Visible
	case *queryv1.Query_ListBarriers:
		return logv1.Thing_THING_BARRIER, &body.ListBarriers.Visible
	case *queryv1.Query_ListCounters:
		return logv1.Thing_THING_COUNTER, &body.ListCounters.Visible
	case *queryv1.Query_ListGroups:
		return logv1.Thing_THING_PARTITION, &body.ListGroups.Visible
	case *queryv1.Query_ListRates:
		return logv1.Thing_THING_RATE, &body.ListRates.Visible
	case *queryv1.Query_ListInstances:
		if body.ListInstances.GetService() == "" {
			return logv1.Thing_THING_SERVICE, &body.ListInstances.Visible
		}
	}
	return 0, nil
}

// needsPermission reports whether a query is rejected without a permission, instead of only filtered.
func needsPermission(q *queryv1.Query) bool {
	_, visible := listed(q)
	return visible == nil || q.GetGetWaitGraph().GetName() != ""
}

// sees returns the names of things that a user may see, nil if that is everything.
func (u *user) sees(namespace uint32, thing logv1.Thing) *queryv1.Visible {
	if u.root {
		return nil
	}
	return &queryv1.Visible{Names: u.names(scope{namespace, thing, logv1.Right_RIGHT_READ})}
}

// personal reports whether an answer depends on the caller, because it tells of sessions or of
// other names than the one that was asked about.
func personal(q *queryv1.Query) bool {
	return q.GetGetLease() != nil || q.GetListLeases() != nil || q.GetListPossessions() != nil || q.GetGetHistory() != nil ||
		q.GetGetMutex() != nil || q.GetGetWaitGraph().GetName() != ""
}

// visible returns a personal answer without what the user may not see. If that leaves an empty page
// with more behind it, visible returns nil and makes q ask for the next page.
func (u *user) visible(q *queryv1.Query, answer *queryv1.Answer) *queryv1.Answer {
	ns := q.GetNamespaceId()
	switch body := answer.GetBody().(type) {
	case *queryv1.Answer_ListLeases:
		page := body.ListLeases
		all := page.GetLeases()
		page.Leases = slices.DeleteFunc(slices.Clone(all), func(l *queryv1.LeaseInfo) bool { return !u.seesLease(ns, l) })
		if len(page.GetLeases()) == 0 && page.GetMore() && len(all) > 0 {
			q.GetListLeases().AfterLeaseId = all[len(all)-1].GetLeaseId()
			return nil
		}
		if q.GetListLeases().GetCounts() && !u.readsAll(ns, owned) {
			for _, lease := range page.GetLeases() {
				if lease.GetOwner() != u.GetId() {
					lease.Counts = nil
				}
			}
		}
	case *queryv1.Answer_ListPossessions:
		if !u.seesLease(ns, body.ListPossessions.GetLease()) {
			return notOwner()
		}
	case *queryv1.Answer_GetWaitGraph:
		for _, node := range body.GetWaitGraph.GetMutexes() {
			u.hideMutexes(ns, node.GetMutex())
		}
	case *queryv1.Answer_GetMutex:
		u.hideMutexes(ns, body.GetMutex.GetMutex())
	case *queryv1.Answer_GetGroup:
		if refusal := u.checkShare(q, body.GetGroup); refusal != nil {
			return &queryv1.Answer{Refusal: refusal}
		}
	case *queryv1.Answer_GetLease:
		u.hideBreaks(ns, body.GetLease.GetLost())
		lease := body.GetLease.GetLease()
		if !u.seesLease(ns, lease) {
			return notOwner()
		}
		if slices.ContainsFunc(lease.GetKeys(), func(key []byte) bool {
			return !u.may(ns, entry.Need{Right: logv1.Right_RIGHT_READ, Thing: logv1.Thing_THING_KEY, Name: key})
		}) {
			return &queryv1.Answer{Refusal: denied(u, entry.Need{Right: logv1.Right_RIGHT_READ, Thing: logv1.Thing_THING_KEY, RangeEnd: []byte{0}})}
		}
	}
	return answer
}

func notOwner() *queryv1.Answer {
	return &queryv1.Answer{Refusal: &logv1.Refusal{Reason: logv1.Reason_REASON_NOT_OWNER, Detail: "the session belongs to another user"}}
}

// owned are the resource types that a session can hold, wait for or register.
var owned = []logv1.Thing{
	logv1.Thing_THING_MUTEX, logv1.Thing_THING_ELECTION, logv1.Thing_THING_QUEUE, logv1.Thing_THING_SERVICE,
	logv1.Thing_THING_COUNTER, logv1.Thing_THING_BARRIER, logv1.Thing_THING_PARTITION,
}

// restrict makes a query omit the names that the user may not read.
func (u *user) restrict(q *queryv1.Query) {
	if thing, visible := listed(q); visible != nil {
		*visible = u.sees(q.GetNamespaceId(), thing)
	}
	if history := q.GetGetHistory(); history != nil && !u.root {
		history.Visible = make(map[int32]*queryv1.Visible)
		for _, thing := range owned {
			history.Visible[int32(thing)] = u.sees(q.GetNamespaceId(), thing)
		}
	}
	if list := q.GetListPossessions(); list != nil && !u.root {
		list.Viewer, list.Visible = u.GetId(), make(map[int32]*queryv1.Visible)
		for _, thing := range append([]logv1.Thing{logv1.Thing_THING_KEY}, owned...) {
			list.Visible[int32(thing)] = u.sees(q.GetNamespaceId(), thing)
		}
	}
}

// hideMutexes leaves out the other mutexes that holders and waiters of one wait for, if the user may
// not see them.
func (u *user) hideMutexes(namespace uint32, m *queryv1.MutexInfo) {
	hidden := func(name string) bool {
		return !u.may(namespace, entry.Need{Right: logv1.Right_RIGHT_READ, Thing: logv1.Thing_THING_MUTEX, Name: []byte(name)})
	}
	for _, hold := range append(slices.Clone(m.GetSharers()), m.GetHold()) {
		if hold != nil {
			hold.WaitsFor = slices.DeleteFunc(slices.Clone(hold.WaitsFor), hidden)
		}
	}
	for _, waiter := range m.GetWaiters() {
		waiter.Parts = slices.DeleteFunc(slices.Clone(waiter.Parts), func(part *logv1.LockPart) bool { return hidden(part.GetName()) })
	}
}

// seesLease reports whether a lease is the user's own, or the user may look at all of them.
func (u *user) seesLease(namespace uint32, lease *queryv1.LeaseInfo) bool {
	return lease.GetOwner() == 0 || lease.GetOwner() == u.GetId() ||
		u.may(namespace, entry.Need{Right: logv1.Right_RIGHT_READ, Thing: logv1.Thing_THING_LEASE, RangeEnd: []byte{0}})
}
