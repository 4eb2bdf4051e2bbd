package profile

import (
	"slices"
	"strings"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Task is something that a client does. Its value is the smallest permission that
// docs/recipes/auth.md names for it, in the syntax of `conclave role grant`. A session
// needs any of them but AdminCluster, and status requests need none.
type Task string

// The tasks. Using a hold, term, claim or partition as a guard requires the Read task
// of its kind. A gate is a counter, and a schedule has the permissions of its queue.
const (
	ReadKeys  Task = "read key"  // get, watch, compare, export, previous values
	WriteKeys Task = "write key" // put, delete
	AdminKeys Task = "admin key" // import, compact, hash

	Lock         Task = "write mutex" // also shared locks, semaphores and multi-locks
	ReadMutexes  Task = "read mutex"
	AdminMutexes Task = "admin mutex" // break, release the holds of others

	Campaign       Task = "write election"
	ReadElections  Task = "read election"
	AdminElections Task = "admin election" // break, hand over

	Enqueue     Task = "write queue"
	Work        Task = "read,write queue" // claim and finish jobs
	Schedule    Task = "write queue"      // create, pause, run, delete
	ReadQueues  Task = "read queue"
	AdminQueues Task = "admin queue" // kick, cancel, purge, delete, finish the claims of others

	Count         Task = "write counter" // add, set, take IDs
	ReadCounters  Task = "read counter"  // get, wait
	AdminCounters Task = "admin counter"

	EnterBarriers Task = "write barrier"
	ReadBarriers  Task = "read barrier"
	AdminBarriers Task = "admin barrier" // break

	JoinPartitions  Task = "write partition"
	ReadPartitions  Task = "read partition"
	AdminPartitions Task = "admin partition" // remove members

	TakeTokens Task = "write rate"
	ReadRates  Task = "read rate"
	AdminRates Task = "admin rate" // set the rate

	Register      Task = "write service"
	ReadServices  Task = "read service"
	AdminServices Task = "admin service" // change the instances of others

	ReadLeases  Task = "read lease"  // inspect the sessions of others
	AdminLeases Task = "admin lease" // use and end the sessions of others

	AdminCluster Task = "admin cluster" // members, leaders, namespaces, users, backups
)

// Permissions returns the smallest role for the tasks, for all names and namespaces. It
// has one permission per kind, because a second grant would replace the first.
func Permissions(tasks ...Task) []conclave.Permission {
	var role []conclave.Permission
	for _, task := range tasks {
		rights, kind, _ := strings.Cut(string(task), " ")
		i := slices.IndexFunc(role, func(p conclave.Permission) bool { return p.Thing == kind })
		if i < 0 {
			i, role = len(role), append(role, conclave.Permission{Thing: kind})
		}
		all := slices.Concat(role[i].Rights, strings.Split(rights, ","))
		slices.Sort(all)
		role[i].Rights = slices.Compact(all)
	}
	slices.SortFunc(role, func(a, b conclave.Permission) int { return strings.Compare(a.Thing, b.Thing) })
	return role
}
