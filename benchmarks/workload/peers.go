package workload

import "slices"

// besides are the workloads that are repeated with another peer than etcd.
var besides = []struct{ peer, workload, recipe string }{
	{"redis", "get-1", ""},
	{"redis", "put-1", ""},
	{"redis", "put-8", ""},
	{"redis", "put-64", ""},
	{"redis", "lock-1", ""},
	{"redis", "lock-256", ""},
	{"postgres", "get-1", ""},
	{"postgres", "put-1", ""},
	{"postgres", "put-64", ""},
	{"postgres", "lock-1", ""},
	{"postgres", "lock-256", ""},
	{"postgres", "mutex-32", ""},
	{"curator", "rwlock-32", "rwlock"},
	{"curator", "barrier-32", "barrier"},
	{"curator", "counter-32", "counter"},
	{"curator", "lock-32", "mutex"},
}

func peers() []Workload {
	known := slices.Concat(puts(1), gets(), mutexes(), recipes(), []Workload{oneLock()})
	var all []Workload
	for _, b := range besides {
		w := named(known, b.workload)
		w.Name, w.Group, w.Peer, w.Recipe = b.peer+"-"+w.Name, "peers", b.peer, b.recipe
		all = append(all, w)
	}
	return all
}
