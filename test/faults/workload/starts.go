package workload

import "github.com/conclavehq/conclave/test/faults/history"

// starts starts the clients of each workload, and tells what to do for it at the
// end; nil is nothing.
var starts = map[history.Workload]func(l *Load) finish{
	history.Registers:   registers,
	history.Lists:       appendToLists,
	history.Watches:     watches,
	history.Counters:    counters,
	history.Namespaces:  namespaces,
	history.Compactions: compactions,
	history.Leases:      leases,
	history.Mutexes:     mutexes,
	history.Guarded:     guarded,
	history.Elections:   elections,
	history.Queues:      queues,
	history.Registry:    registry,
	history.Rates:       rates,
	history.Locks:       locks,
	history.Numbers:     numbers,
	history.Schedules:   schedules,
	history.Meetings:    meetings,
	history.Partitions:  partitions,
	history.Breaks:      breaks,
	history.Shutdowns:   shutdowns,
	history.Timers:      timers,
	history.Workers:     workers,
	history.Permissions: permissions,
}

// Proves has the IDs of the guarantees that the clients of a workload check by themselves, apart from its scenarios.
var Proves = map[history.Workload][]string{
	history.Queues:      {"Q20", "Q21", "Q22"},
	history.Workers:     {"K6", "R3", "R4"},
	history.Permissions: {"A2"},
}
