package workload

// All are the workloads in the order in which they are shown.
func All() []Workload {
	var all []Workload
	for _, some := range [][]Workload{
		network(), puts(1), gets(), mixed(), transactions(), mutexes(), elections(), queues(), recipes(), leases(), watches(),
		puts(3), etcdClients(), peers(), clients(), bounds(), scaling(), dnsQueries(), jobQueues(),
		{physical(), idle(), growth(), backup(), manySessions()},
	} {
		all = append(all, some...)
	}
	return all
}
