package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclavehq/conclave/benchmarks/system"
)

const (
	// usualRate is the number of requests per second of the latency workloads.
	usualRate = 500
	// networkKeys is how many keys they read and write.
	networkKeys = 1000
)

// network has the workloads of a cluster as it is deployed: three nodes with a network between them.
func network() []Workload {
	var all []Workload
	for _, rtt := range []int{0, 2, 20} {
		for _, op := range []string{"put", "get"} {
			for _, at := range []string{"leader", "follower"} {
				all = append(all, latency(op, at, rtt, true), latency(op, at, rtt, false))
			}
		}
	}
	for _, op := range []string{"put", "get"} {
		w := latency(op, "leader", 2, true)
		w.Name, w.Title, w.Production = w.Name+"-tls-auth", w.Title+", TLS and authentication", true
		w.Figures = []Figure{P50, P99}
		all = append(all, w)
	}
	for _, rate := range []int{250, 1000, 4000} {
		all = append(all, Workload{
			Name: fmt.Sprint("2ms-load-", rate), Title: fmt.Sprintf("%s puts a second, etcd's client", grouped(rate)),
			Load: rate, RoundTrip: 2 * time.Millisecond, EtcdClient: true, Figures: []Figure{P50, P99},
			Run: func(ctx context.Context, b *Bench) error { return runLatency(ctx, b, "put", "leader", rate) },
		})
	}
	all = append(all, saturated(), handOff(2), handOff(20), manyClients(), kubernetes(), sustainedKubernetes())
	all = slices.Concat(all, failovers(), unwellNodes())
	for i := range all {
		all[i].Group, all[i].Nodes = "network", max(all[i].Nodes, 3)
	}
	return all
}

// latency is an open loop of puts or gets at one node, with a round trip of rtt milliseconds.
func latency(op, at string, rtt int, etcdClient bool) Workload {
	client, through := "sdk", "SDK"
	if etcdClient {
		client, through = "etcd", "etcd's client"
	}
	w := Workload{
		Name:      fmt.Sprintf("%dms-%s-%s-%s", rtt, op, at, client),
		Title:     fmt.Sprintf("%s at the %s, %s", strings.ToUpper(op[:1])+op[1:], at, through),
		RoundTrip: time.Duration(rtt) * time.Millisecond, EtcdClient: etcdClient,
		Run: func(ctx context.Context, b *Bench) error { return runLatency(ctx, b, op, at, usualRate) },
	}
	switch {
	case !etcdClient:
		w.Figures = []Figure{P50, P99}
	case op == "put":
		w.Figures = []Figure{P50, P99, serverCPU}
	default:
		w.Figures = []Figure{P50, serverCPU}
	}
	return w
}

func runLatency(ctx context.Context, b *Bench, op, at string, rate int) error {
	if err := load(ctx, b, 0, networkKeys); err != nil {
		return err
	}
	return b.at(ctx, at, func() error {
		b.openLoop(ctx, float64(rate), func(number int) error {
			if op == "get" {
				return read(ctx, b.Client(0), key(number%networkKeys))
			}
			_, err := b.Client(0).Put(ctx, key(number%networkKeys), valueOf(valueSize))
			return err
		})
		return nil
	})
}

// at runs a function with a client that knows only the leader, or only a follower.
func (b *Bench) at(ctx context.Context, role string, run func() error) error {
	node, err := b.Cluster.Leader(ctx)
	if err != nil {
		return err
	}
	if role == "follower" {
		node = (node + 1) % len(b.Cluster.Endpoints())
	}
	client, err := b.Cluster.DialNode(ctx, node)
	if err != nil {
		return err
	}
	defer client.Close()
	b.Clients = []system.Client{client}
	return run()
}

// saturated shows whether entries still grow when CPU is the limit despite the network.
func saturated() Workload {
	return Workload{
		Name: "2ms-put-256", Title: "Put, 256 callers", RoundTrip: 2 * time.Millisecond,
		Figures: []Figure{Rate},
		Run: func(ctx context.Context, b *Bench) error {
			return b.at(ctx, "leader", func() error { return put(ctx, b, 256, keySpace) })
		},
	}
}

func handOff(rtt int) Workload {
	return Workload{
		Name: fmt.Sprintf("%dms-mutex", rtt), Title: "Handoff of one mutex, 8 callers, 3 nodes",
		RoundTrip: time.Duration(rtt) * time.Millisecond, Figures: []Figure{P50},
		Run: func(ctx context.Context, b *Bench) error {
			return b.at(ctx, "leader", func() error {
				return b.handOver(ctx, 8, func(ctx context.Context, s system.Session) (system.Release, error) {
					return s.Lock(ctx, "contended")
				})
			})
		},
	}
}

func manyClients() Workload {
	const clients = 500
	return Workload{
		Name: "clients-500", Title: "Put, 500 clients",
		Figures: []Figure{Rate},
		Run: func(ctx context.Context, b *Bench) error {
			return b.withClients(ctx, clients, func() error { return put(ctx, b, clients, keySpace) })
		},
	}
}
