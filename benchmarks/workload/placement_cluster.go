package workload

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/internal/pause"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	conclave "github.com/conclavehq/conclave/sdk"
)

// placed is a cluster with three replicas of each data shard.
type placed struct {
	bench *Bench
	api   conclavev1connect.PlacementServiceClient
	// clients has a client of one namespace in each shard.
	clients []*conclave.Client
}

func newPlaced(b *Bench) *placed {
	return &placed{bench: b, api: conclavev1connect.NewPlacementServiceClient(http.DefaultClient, b.Cluster.Endpoints()[0])}
}

func (p *placed) close() {
	for _, c := range p.clients {
		p.bench.Fail(c.Close())
	}
	p.clients = nil
}

// build enables placement, adds shards and namespaces up to the given numbers, waits until the cluster is balanced,
// and writes to each shard.
func (p *placed) build(ctx context.Context, shards, namespaces int) error {
	err := p.retry(ctx, func() error {
		_, err := p.api.SetPlacement(ctx, &conclavev1.SetPlacementRequest{Replicas: 3})
		return err
	})
	if err != nil {
		return err
	}
	placement, err := p.await(ctx, settled)
	if err != nil {
		return err
	}
	for left := shards - len(placement.GetShards()); left > 0; left -= 16 {
		if _, err := p.api.AddShards(ctx, &conclavev1.AddShardsRequest{Count: int32(min(left, 16))}); err != nil {
			return err
		}
	}
	if err := p.createNamespaces(ctx, shards, namespaces); err != nil {
		return err
	}
	if _, err := p.await(ctx, balanced); err != nil {
		return err
	}
	for _, c := range p.clients {
		if _, err := c.Put(ctx, "k", "v"); err != nil {
			return err
		}
	}
	return nil
}

// createNamespaces creates the first ones in turn, so that each goes to an empty shard, and dials those.
func (p *placed) createNamespaces(ctx context.Context, shards, namespaces int) error {
	for i := range shards {
		name := "default"
		if i > 0 {
			name = fmt.Sprint("ns", i)
			if _, err := p.clients[0].CreateNamespace(ctx, name); err != nil {
				return err
			}
		}
		c, err := conclave.Dial(ctx, p.bench.Cluster.Endpoints(), conclave.WithNamespace(name), conclave.WithRequestTimeout(time.Minute))
		if err != nil {
			return err
		}
		p.clients = append(p.clients, c)
	}
	creating, ctx := errgroup.WithContext(ctx)
	creating.SetLimit(8)
	for i := shards; i < namespaces; i++ {
		creating.Go(func() error {
			_, err := p.clients[0].CreateNamespace(ctx, fmt.Sprint("ns", i))
			return err
		})
	}
	return creating.Wait()
}

// retry repeats a step until it succeeds or ctx is done, and reports every tenth failure.
func (p *placed) retry(ctx context.Context, step func() error) error {
	for attempt := 1; ; attempt++ {
		err := step()
		if err == nil || !pause.For(ctx, time.Second) {
			return err
		}
		if attempt%10 == 0 {
			p.bench.Say("waiting: %v", err)
		}
	}
}

// await returns the placement once it passes a check.
func (p *placed) await(ctx context.Context, check func(*conclavev1.GetPlacementResponse) error) (placement *conclavev1.GetPlacementResponse, err error) {
	err = p.retry(ctx, func() (err error) {
		if placement, err = p.api.GetPlacement(ctx, &conclavev1.GetPlacementRequest{}); err != nil {
			return err
		}
		return check(placement)
	})
	return placement, err
}

// settled checks that each shard has a leader and three reachable voters, and no other replica.
func settled(p *conclavev1.GetPlacementResponse) error {
	unready := func(r *conclavev1.PlacedReplica) bool { return r.GetRole() != "voting" || !r.GetReachable() }
	for _, s := range p.GetShards() {
		if len(s.GetReplicas()) != 3 || slices.ContainsFunc(s.GetReplicas(), unready) || s.GetLeader() == "" {
			return fmt.Errorf("a shard has not settled: %v", s)
		}
	}
	return nil
}

// balanced is settled, and also checks that the nodes' numbers of replicas and of leaders differ by at most one.
// One node may lead one shard fewer than that, because it leads the system shard.
func balanced(p *conclavev1.GetPlacementResponse) error {
	var replicas, leaders []int32
	for _, n := range p.GetNodes() {
		replicas, leaders = append(replicas, n.GetReplicas()), append(leaders, n.GetLeaders())
	}
	slices.Sort(leaders)
	if most := slices.Max(leaders); slices.Max(replicas)-slices.Min(replicas) > 1 || most-leaders[1] > 1 || most-leaders[0] > 2 {
		return fmt.Errorf("the nodes have %v replicas and lead %v shards", replicas, leaders)
	}
	return settled(p)
}
