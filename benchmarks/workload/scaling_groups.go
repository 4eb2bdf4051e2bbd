package workload

import (
	"context"
	"fmt"
	"sync/atomic"

	conclave "github.com/conclavehq/conclave/sdk"
)

// rebalance has half of n members share 4n partitions. In the operation, the other half joins.
func rebalance(s *stage, n int) (operation, error) {
	all, err := s.sessions(n)
	if err != nil {
		return nil, err
	}
	// working counts the members that work on four and on eight partitions.
	working := map[int]*atomic.Int64{4: {}, 8: {}}
	work := func(ctx context.Context, mine conclave.Partitions) error {
		if count := working[len(mine)]; count != nil {
			count.Add(1)
			defer count.Add(-1)
		}
		<-ctx.Done()
		return nil
	}
	join := func(joining []*conclave.Session, members int) error {
		for _, session := range joining {
			s.background(func() error { return session.Partitions("group", 4*n).Do(s.ctx, work) })
		}
		return s.until(func() (bool, error) { return working[4*n/members].Load() == int64(members), nil })
	}
	return func() error { return join(all[n/2:], n) }, join(all[:n/2], n/2)
}

const service = "service"

// withInstances registers n instances, and returns a balancer that knows them.
func (s *stage) withInstances(n int) (*conclave.Balancer, error) {
	session, err := s.session()
	if err != nil {
		return nil, err
	}
	err = parallel(s.ctx, n, func(ctx context.Context, i int) error {
		_, err := session.Register(ctx, conclave.Instance{Service: service, ID: key(i), Address: fmt.Sprint("127.0.0.1:", i+1)})
		return err
	})
	if err != nil {
		return nil, err
	}
	balancer := s.Balancer(service)
	_, err = balancer.Pick(s.ctx)
	return balancer, err
}

func pickInstance(s *stage, n int) (operation, error) {
	balancer, err := s.withInstances(n)
	return func() error {
		_, err := balancer.Pick(s.ctx)
		return err
	}, err
}

// changeInstance changes a weight while a balancer follows the service.
func changeInstance(s *stage, n int) (operation, error) {
	balancer, err := s.withInstances(n)
	changes := 0
	return func() error {
		changes++
		if _, err := s.UpdateInstance(s.ctx, service, key(changes%n), conclave.SetWeight(2)); err != nil {
			return err
		}
		_, err := balancer.Pick(s.ctx)
		return err
	}, err
}
