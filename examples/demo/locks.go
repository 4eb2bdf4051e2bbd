package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// startLocks builds a chain of waits: the payouts need the ledger, whose holder needs the exchange
// rates, whose holder hangs. Breaking fx/rates frees them all for a minute.
func (b *billing) startLocks() {
	hung := make(chan struct{})
	refreshes := 0
	b.start("rates-sync-1", func(ctx context.Context, as conclave.SessionOption) error {
		err := b.client.Mutex("fx/rates", as, conclave.WithPurpose("Refresh exchange rates")).Do(ctx, func(ctx context.Context, _ *conclave.Hold) error {
			if refreshes++; refreshes%200 != 4 {
				return work(ctx, 100*time.Millisecond)
			}
			if refreshes == 4 {
				close(hung)
			}
			<-ctx.Done()
			return context.Cause(ctx)
		})
		if err != nil {
			return err
		}
		return work(ctx, 200*time.Millisecond)
	})
	// Each process begins later than the one that it is to wait for.
	chain := func(identity, purpose string, delay time.Duration, locks ...string) {
		b.start(identity, func(ctx context.Context, as conclave.SessionOption) error {
			select {
			case <-hung:
			case <-ctx.Done():
				return nil
			}
			if err := work(ctx, delay); err != nil {
				return err
			}
			return b.holdAll(ctx, as, purpose, locks)
		})
	}
	chain("invoicer-3", "Month-end close, EU", 50*time.Millisecond, "ledger/eu-west", "fx/rates")
	chain("payouts-2", "SEPA payout run", 300*time.Millisecond, "payouts/batch-91", "ledger/eu-west")
	for i := range 3 {
		chain(fmt.Sprint("refunds-", i+1), fmt.Sprint("Refund order ", 771204+92*i), 1500*time.Millisecond, "ledger/eu-west")
		chain(fmt.Sprint("approver-", i+1), "Approve the batch", 1500*time.Millisecond, "payouts/batch-91")
	}
	for i := range 6 {
		b.start(fmt.Sprint("renderer-", i+1), func(ctx context.Context, as conclave.SessionOption) error {
			return b.client.Semaphore("pdf/render", 4, as, conclave.WithPurpose("Render an invoice")).Do(ctx, func(ctx context.Context, _ *conclave.Hold) error {
				return work(ctx, 3*time.Second)
			})
		})
	}
	for i := range 3 {
		b.start(fmt.Sprint("api-", i+1), func(ctx context.Context, as conclave.SessionOption) error {
			if err := b.client.Rate("bank-api").Wait(ctx); err != nil {
				return err
			}
			return b.holdAll(ctx, as, "Update the customer", []string{fmt.Sprint("customer/", 88200+rand.N(20))})
		})
	}
}

// holdAll takes locks one after the other, and works while it holds them.
func (b *billing) holdAll(ctx context.Context, as conclave.SessionOption, purpose string, locks []string) error {
	if len(locks) == 0 {
		return work(ctx, 500*time.Millisecond)
	}
	return b.client.Mutex(locks[0], as, conclave.WithPurpose(purpose)).Do(ctx, func(ctx context.Context, _ *conclave.Hold) error {
		return b.holdAll(ctx, as, purpose, locks[1:])
	})
}
