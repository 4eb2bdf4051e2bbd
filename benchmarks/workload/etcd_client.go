package workload

import (
	"context"
	"fmt"
)

// etcdClients use etcd's own client with both systems: what somebody gets who
// changes nothing but the server.
func etcdClients() []Workload {
	var all []Workload
	for _, callers := range []int{1, 64, 256, 1000} {
		all = append(all, Workload{
			Name: fmt.Sprintf("etcd-client-put-%d", callers), Title: "Put, " + many(callers, "caller") + ", etcd's client",
			Nodes: 1, EtcdClient: true, Figures: closedLoop(callers),
			Run: func(ctx context.Context, b *Bench) error { return put(ctx, b, callers, keySpace) },
		})
	}
	for _, callers := range []int{1, 64, 256, 1000} {
		all = append(all, Workload{
			Name: fmt.Sprintf("etcd-client-get-%d", callers), Title: "Get, " + many(callers, "caller") + ", etcd's client",
			Nodes: 1, EtcdClient: true, Figures: closedLoop(callers),
			Run: func(ctx context.Context, b *Bench) error {
				if err := load(ctx, b, 0, readSpace); err != nil {
					return err
				}
				return get(ctx, b, callers, readSpace)
			},
		})
	}
	return all
}
