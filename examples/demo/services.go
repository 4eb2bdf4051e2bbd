package main

import (
	"context"
	"fmt"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// startServices starts what runs without faults: instances, an election, a partition group and a barrier.
func (b *billing) startServices() {
	for i, service := range []string{"api", "api", "api", "ledger", "ledger"} {
		b.start(fmt.Sprint(service, "-node-", i+1), func(ctx context.Context, as conclave.SessionOption) error {
			r, err := b.client.Register(ctx, service, fmt.Sprintf("192.0.2.%d:8080", 10+i), as, conclave.WithInstanceID(fmt.Sprint(service, "-", i+1)),
				conclave.WithZone(fmt.Sprint("zone-", 1+i%3)), conclave.SetMetadata(map[string]string{"version": "1.4.2"}))
			if err != nil {
				return err
			}
			select {
			case <-ctx.Done():
			case <-r.Context().Done():
			}
			return context.Cause(r.Context())
		})
	}
	for i := range 3 {
		b.start(fmt.Sprint("scheduler-", i+1), func(ctx context.Context, as conclave.SessionOption) error {
			return b.client.Election("billing-run").Lead(ctx, fmt.Sprintf("192.0.2.%d:9000", 20+i), func(ctx context.Context, _ *conclave.Term) error {
				<-ctx.Done()
				return context.Cause(ctx)
			}, as)
		})
		b.start(fmt.Sprint("reconciler-", i+1), func(ctx context.Context, as conclave.SessionOption) error {
			return b.client.Partitions("accounts", 12, as).Do(ctx, func(ctx context.Context, _ conclave.Partitions) error {
				<-ctx.Done()
				return nil
			})
		})
		b.start(fmt.Sprint("closer-", i+1), func(ctx context.Context, as conclave.SessionOption) error {
			return b.client.Barrier("day-close").Do(ctx, 3, func(ctx context.Context, _ *conclave.Round) error { return work(ctx, 20*time.Second) }, as)
		})
	}
}
