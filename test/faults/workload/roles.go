package workload

import (
	"fmt"
	"maps"
	"slices"

	"github.com/conclavehq/conclave/test/faults/history"
	"github.com/conclavehq/conclave/test/rig/profile"
)

var (
	keyUser = profile.UserFor(profile.ReadKeys, profile.WriteKeys)
	// administrator breaks holds, tries their tokens as guards, and cleans up after others.
	administrator = profile.NamedUser("administrator", profile.WriteKeys, profile.AdminServices,
		profile.AdminMutexes, profile.AdminElections, profile.AdminBarriers, profile.AdminPartitions, profile.AdminQueues)
	clusterAdministrator = profile.UserFor(profile.AdminCluster, profile.ReadKeys, profile.WriteKeys)
	// secretReader gets and loses the permission for single keys. Its task only gives it a role.
	secretReader = profile.NamedUser("secret-reader", profile.ReadRates)
	workerTasks  = []profile.Task{profile.Lock, profile.Campaign, profile.JoinPartitions, profile.Work}
	// steadyWorker can also make guarded writes.
	steadyWorker = profile.NamedUser("worker", append(workerTasks, profile.WriteKeys, profile.ReadMutexes, profile.ReadElections, profile.ReadPartitions)...)
	// observer reads what killed workers have left.
	observer = profile.NamedUser("observer", profile.ReadLeases, profile.ReadMutexes, profile.ReadElections, profile.ReadPartitions, profile.ReadQueues)
)

// revocableWorker returns the user whose role one crew revokes.
func revocableWorker(index int) profile.User {
	return profile.NamedUser(fmt.Sprint("worker-", index), workerTasks...)
}

// users has the smallest role for the SDK clients of each workload. The holders and waiters
// of Breaks and Shutdowns have the role of their recipe.
var users = map[history.Workload]profile.User{
	history.Registers:   keyUser,
	history.Lists:       keyUser,
	history.Watches:     profile.UserFor(profile.ReadKeys),
	history.Leases:      keyUser,
	history.Mutexes:     profile.UserFor(profile.Lock),
	history.Guarded:     profile.UserFor(profile.Lock, profile.ReadMutexes, profile.ReadKeys, profile.WriteKeys),
	history.Elections:   profile.UserFor(profile.Campaign, profile.ReadElections),
	history.Queues:      profile.UserFor(profile.Work, profile.WriteKeys),
	history.Counters:    keyUser,
	history.Registry:    profile.UserFor(profile.Register, profile.ReadServices),
	history.Namespaces:  clusterAdministrator,
	history.Compactions: profile.UserFor(profile.AdminKeys),
	history.Rates:       profile.UserFor(profile.TakeTokens),
	history.Locks:       profile.UserFor(profile.Lock, profile.ReadMutexes, profile.ReadKeys, profile.WriteKeys),
	history.Numbers:     profile.UserFor(profile.Count, profile.ReadCounters),
	history.Schedules:   profile.UserFor(profile.Schedule, profile.Work),
	history.Meetings:    profile.UserFor(profile.EnterBarriers),
	history.Partitions:  profile.UserFor(profile.JoinPartitions, profile.ReadPartitions, profile.ReadKeys, profile.WriteKeys),
	history.Breaks:      administrator,
	history.Shutdowns:   administrator,
	history.Timers:      profile.UserFor(profile.AdminQueues, profile.AdminMutexes, profile.ReadKeys, profile.WriteKeys),
	history.Workers:     clusterAdministrator,
	history.Permissions: clusterAdministrator,
}

// userOf returns the user of a workload's clients.
func userOf(w history.Workload, via history.Via) profile.User {
	if via == history.Etcd && (w == history.Mutexes || w == history.Guarded || w == history.Elections) {
		return keyUser // etcd's recipes consist of keys
	}
	return users[w]
}

func usersByName() map[string]profile.User {
	all := map[string]profile.User{secretReader.Name: secretReader, steadyWorker.Name: steadyWorker, observer.Name: observer}
	for index := range crews {
		all[revocableWorker(index).Name] = revocableWorker(index)
	}
	for _, u := range users {
		all[u.Name] = u
	}
	for _, r := range recipes {
		all[r.user.Name] = r.user
	}
	return all
}

// Users returns the users that the workloads need in the production profile.
func Users() []profile.User { return slices.Collect(maps.Values(usersByName())) }
