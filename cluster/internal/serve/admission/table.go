package admission

import "github.com/conclavehq/conclave/cluster/internal/serve/quota"

// The levels of a resource.
const (
	normal = quota.Normal
	high   = quota.High
	full   = quota.Full
)

// work is what a command is to a resource. One that does not use the resource counts as ending.
type work uint8

const (
	ending work = iota
	continuing
	newWork
)

// admits is the table that "At a limit" in docs/limits.md prints.
var admits = [...][full + 1]bool{
	newWork:    {normal: true},
	continuing: {normal: true, high: true},
	ending:     {normal: true, high: true, full: true},
}

// resource is something that commands use up. Each fills before the later ones that share its limit, so jobs do not
// stop keys, and neither stops locks (promise S8).
type resource uint8

const (
	memory resource = iota
	// jobSpace and keySpace are parts of the disks and the size quotas.
	jobSpace
	keySpace
	// leasedSpace is keySpace and, under a size quota, some more for the locks, terms and instances of etcd's clients.
	leasedSpace
	// headroom is what those leave for locks, terms and instances.
	headroom
	// writes is a namespace's write quota.
	writes
	resources
)

// levels has the level of each resource, and demand what a command is to each.
type (
	levels [resources]quota.Level
	demand [resources]work
)

// rejects returns the first resource whose level rejects a demand.
func (l levels) rejects(d demand) (_ resource, rejected bool) {
	for r := range resources {
		if !admits[d[r]][l[r]] {
			return r, true
		}
	}
	return 0, false
}

// and returns the demand of a command that does both.
func (d demand) and(other demand) demand {
	for r := range resources {
		d[r] = max(d[r], other[r])
	}
	return d
}
