package statemachine

import (
	"context"
	"maps"
	"slices"
	"sync"

	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// schedulesAtOnce is how many schedules of a namespace the leader looks at in one go.
const schedulesAtOnce = 100

// NextWake returns the wall clock, in Unix milliseconds, at which the first schedule of any
// namespace wants to be looked at; ok is false if there is none.
func (m *Machine) NextWake() (wallMS int64, ok bool) { return m.wakes.first() }

// WakeMoved returns a channel that holds a token if NextWake has changed since the last receive, or
// OldSchedules has more to visit. It has one reader, the shard's leader.
func (m *Machine) WakeMoved() <-chan struct{} { return m.wakes.moved }

// DueSchedules returns the first schedules that want to be looked at by a wall clock.
func (m *Machine) DueSchedules(ctx context.Context, wallMS int64) (due []*queryv1.ScheduleInfo, err error) {
	var queries []*queryv1.Query
	for _, namespace := range m.wakes.until(wallMS) {
		queries = append(queries, &queryv1.Query{NamespaceId: namespace, Body: &queryv1.Query_ListDueSchedules{
			ListDueSchedules: &queryv1.ListDueSchedules{UntilMs: wallMS, Limit: schedulesAtOnce},
		}})
	}
	err = m.QueryAll(ctx, queries, func(i int, answer *queryv1.Answer) {
		for _, s := range answer.GetListDueSchedules().GetSchedules() {
			s.NamespaceId = queries[i].GetNamespaceId()
			due = append(due, s)
		}
	})
	return due, err
}

// OldSchedules visits, page by page, the schedules of the namespaces that may have received
// schedules of an earlier command format: when the state was loaded, by an entry that states no
// format, or from a backup. It skips what the call that returned after has visited; 0 skips nothing.
func (m *Machine) OldSchedules(ctx context.Context, after uint64, visit func([]*queryv1.ScheduleInfo) error) (visited uint64, err error) {
	namespaces, visited := m.old.after(after)
	if err := m.visitSchedules(ctx, namespaces, visit); err != nil {
		return after, err
	}
	return visited, nil
}

// Schedules visits all schedules, page by page.
func (m *Machine) Schedules(ctx context.Context, visit func([]*queryv1.ScheduleInfo) error) error {
	namespaces, _ := m.old.after(0) // these were loaded or restored
	changed, _ := m.scheduled.after(0)
	namespaces = append(namespaces, changed...)
	slices.Sort(namespaces)
	return m.visitSchedules(ctx, slices.Compact(namespaces), visit)
}

func (m *Machine) visitSchedules(ctx context.Context, namespaces []uint32, visit func([]*queryv1.ScheduleInfo) error) error {
	for _, namespace := range namespaces {
		for list := (&queryv1.ListSchedules{Limit: schedulesAtOnce}); ; {
			answer, err := m.Query(ctx, &queryv1.Query{NamespaceId: namespace, Body: &queryv1.Query_ListSchedules{ListSchedules: list}})
			if err != nil {
				return err
			}
			page := answer.GetListSchedules() // empty if the namespace is deleted or being restored
			for _, s := range page.GetSchedules() {
				s.NamespaceId, list.After = namespace, s.GetName()
			}
			if err := visit(page.GetSchedules()); err != nil {
				return err
			}
			if !page.GetMore() {
				break
			}
		}
	}
	return nil
}

// scheduleEvents numbers the events at which namespaces may have received schedules.
type scheduleEvents struct {
	mu     sync.Mutex
	events uint64
	last   map[uint32]uint64 // the last event of each namespace
}

func (o *scheduleEvents) add(namespace uint32) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.last == nil {
		o.last = make(map[uint32]uint64)
	}
	o.events++
	o.last[namespace] = o.events
}

// after returns the namespaces with a later event than the given one, and the latest event.
func (o *scheduleEvents) after(event uint64) (namespaces []uint32, latest uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if event == o.events {
		return nil, event
	}
	for _, namespace := range slices.Sorted(maps.Keys(o.last)) {
		if o.last[namespace] > event {
			namespaces = append(namespaces, namespace)
		}
	}
	return namespaces, o.events
}
