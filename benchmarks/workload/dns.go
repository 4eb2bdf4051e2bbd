package workload

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
)

const (
	dnsCallers = 16
	dnsTimeout = 5 * time.Second
	// dnsPayload is the EDNS size of the queries, which all responses fit in.
	dnsPayload = 4096
	// scalingQueries is how many queries dns-scaling measures at each size. With few, the node's
	// periodic work would dominate the CPU time.
	scalingQueries = 50_000
)

// dnsQueries ask for the A records of one service, which has others beside it.
func dnsQueries() []Workload {
	var all []Workload
	for _, c := range []struct {
		name              string
		instances, others int
	}{{"dns-10", 3, 10}, {"dns-10000", 3, 10_000}, {"dns-large", 200, 10}} {
		all = append(all, Workload{
			Name:  c.name,
			Title: fmt.Sprintf("DNS query, %d instances, %s other services", c.instances, grouped(c.others)),
			Nodes: 1, Group: "dns",
			Against: "CoreDNS", Figures: []Figure{Rate},
			Run: func(ctx context.Context, b *Bench) error {
				return withZone(ctx, b, c.instances, func(z *dnsZone) error {
					if err := z.addOthers(ctx, c.others); err != nil {
						return err
					}
					return b.loop(ctx, dnsCallers, func(int) (operation, error) { return z.caller() })
				})
			},
		})
	}
	return append(all, Workload{
		Name: "dns-scaling", Title: "DNS query beside 10 and beside 10,000 other services",
		Nodes: 1, Group: "dns", Alone: true,
		Figures: []Figure{
			extra("growth", "CPU time at 10,000 services ÷ that at 10", ""),
			extra("miss_growth", "the same for a missing name, which is not cached", ""),
		},
		Run: func(ctx context.Context, b *Bench) error {
			return withZone(ctx, b, 3, func(z *dnsZone) error { return dnsScaling(ctx, b, z) })
		},
	})
}

func dnsScaling(ctx context.Context, b *Bench, z *dnsZone) error {
	var hit, miss [2]float64
	for i, others := range []int{10, 10_000} {
		err := z.addOthers(ctx, others)
		if err != nil {
			return err
		}
		if hit[i], err = z.cost(ctx, b, "web", z.instances); err != nil {
			return err
		}
		if miss[i], err = z.cost(ctx, b, "missing", 0); err != nil {
			return err
		}
		b.Say("%d other services: %.1f µs of CPU time per query, %.1f µs for a missing name", others, hit[i], miss[i])
	}
	b.Extra["growth"], b.Extra["miss_growth"] = hit[1]/hit[0], miss[1]/miss[0]
	return nil
}

// dnsZone is a DNS server with the service web.
type dnsZone struct {
	address           string
	instances, others int
	// add adds the instance with a number to a service.
	add   func(ctx context.Context, service string, n int) error
	conns []net.Conn
}

func instanceIP(n int) netip.Addr { return netip.AddrFrom4([4]byte{10, 0, 0, byte(n)}) }

// withZone serves DNS from the cluster, and runs fn once web has its instances.
func withZone(ctx context.Context, b *Bench, instances int, fn func(*dnsZone) error) error {
	z := &dnsZone{address: launch.Addresses(1)[0], instances: instances}
	defer func() {
		for _, conn := range z.conns {
			_ = conn.Close()
		}
	}()
	run := func() error {
		if err := z.populate(ctx); err != nil {
			return err
		}
		return fn(z)
	}
	if b.Cluster.IsEtcd() {
		version, err := b.Cluster.StartCoreDNS(z.address)
		if err != nil {
			return err
		}
		b.Say("%s", version)
		z.add = func(ctx context.Context, service string, n int) error {
			_, err := b.Client(n).Put(ctx, fmt.Sprintf("/skydns/conclave/service/%s/%d", service, n), fmt.Sprintf(`{"host":"%s","port":80}`, instanceIP(n)))
			return err
		}
		return run()
	}
	if err := b.Cluster.RestartWith(ctx, "--listen-dns-urls=udp://"+z.address); err != nil {
		return err
	}
	return withStage(ctx, b, func(s *stage) error {
		session, err := s.session()
		if err != nil {
			return err
		}
		z.add = func(ctx context.Context, service string, n int) error {
			_, err := session.Register(ctx, conclave.Instance{Service: service, ID: fmt.Sprint(n), Address: instanceIP(n).String() + ":80"})
			return err
		}
		return run()
	})
}

// populate adds the instances of web, and waits until the server has started.
func (z *dnsZone) populate(ctx context.Context) error {
	if err := parallel(ctx, z.instances, func(ctx context.Context, n int) error { return z.add(ctx, "web", n) }); err != nil {
		return err
	}
	query, err := z.caller()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, launch.Patience)
	defer cancel()
	for err = query(); err != nil && pause.For(ctx, 50*time.Millisecond); {
		err = query()
	}
	return err
}

// addOthers adds services until there are n beside web, and queries each once, which fills a cache.
func (z *dnsZone) addOthers(ctx context.Context, n int) error {
	name := func(i int) string { return fmt.Sprint("other-", i) }
	if err := parallel(ctx, n-z.others, func(ctx context.Context, i int) error { return z.add(ctx, name(z.others+i), 0) }); err != nil {
		return err
	}
	r, err := z.resolver()
	for ; err == nil && z.others < n; z.others++ {
		err = cmp.Or(ctx.Err(), r.check(name(z.others), 1))
	}
	return err
}

// caller returns an operation that resolves web over a socket of its own.
func (z *dnsZone) caller() (operation, error) {
	r, err := z.resolver()
	return func() error { return r.check("web", z.instances) }, err
}

// cost returns the server's CPU time per query for a service, in microseconds.
func (z *dnsZone) cost(ctx context.Context, b *Bench, service string, instances int) (float64, error) {
	r, err := z.resolver()
	if err != nil {
		return 0, err
	}
	before, err := b.Cluster.Usage()
	for i := 0; err == nil && i < scalingQueries; i++ {
		err = cmp.Or(ctx.Err(), r.check(service, instances))
	}
	if err != nil {
		return 0, err
	}
	after, err := b.Cluster.Usage()
	return float64((after.CPU - before.CPU).Microseconds()) / scalingQueries, err
}

func (z *dnsZone) resolver() (*resolver, error) {
	conn, err := net.Dial("udp", z.address)
	if err != nil {
		return nil, err
	}
	z.conns = append(z.conns, conn)
	return &resolver{conn: conn}, nil
}
