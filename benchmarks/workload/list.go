package workload

import "slices"

// All returns every workload. Page selects those of RESULTS.md.
func All() []Workload {
	return slices.Concat(
		network(), puts(1), gets(), transactions(), mutexes(), elections(), recipes(), leases(), watches(),
		puts(3), etcdClients(), peers(), clients(), java(), languages(), bounds(), scaling(), dnsQueries(), jobQueues(), djangoTasks(), takeovers(), presence(),
		placements(), quotas(),
		[]Workload{removal(), idle(1), idle(3), growth(), backup(), shellLock(), manySessions()},
		heartbeats(), instances(),
	)
}

// named returns the workload of a list that has a name. The names are constants, so it panics without one.
func named(list []Workload, name string) Workload {
	i := slices.IndexFunc(list, func(w Workload) bool { return w.Name == name })
	if i < 0 {
		panic("no workload is named " + name)
	}
	return list[i]
}
