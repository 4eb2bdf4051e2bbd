package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

type email struct {
	To       string `json:"to"`
	Template string `json:"template"`
	Invoice  int64  `json:"invoice"`
}

// outage is how long after the start the mail server rejects connections. Retrying those jobs later succeeds.
const outage = 3 * time.Second

// startQueues starts the producers and workers. The queue exports has no worker.
func (b *billing) startQueues() error {
	began := time.Now()
	for i := range 28 {
		template := "invoice"
		if i%7 == 6 {
			template = "dunning-3"
		}
		if err := b.sendInvoice(b.ctx, template); err != nil {
			return err
		}
	}
	for month := range 6 {
		if _, err := b.client.Queue("exports").Enqueue(b.ctx, fmt.Appendf(nil, `{"ledger": "eu-west", "month": %d}`, month+1)); err != nil {
			return err
		}
	}
	b.start("invoicer-1", func(ctx context.Context, _ conclave.SessionOption) error {
		return errors.Join(b.sendInvoice(ctx, "invoice"), work(ctx, 250*time.Millisecond))
	})
	for i := range 3 {
		b.start(fmt.Sprint("mailer-", i+1), func(ctx context.Context, as conclave.SessionOption) error {
			return b.client.Queue("emails").Work(ctx, func(ctx context.Context, job *conclave.Job) error {
				var mail email
				switch err := job.JSON(&mail); {
				case err != nil:
					return conclave.Bury(err)
				case mail.Template != "invoice":
					return fmt.Errorf("template %q not found", mail.Template)
				case time.Since(began) < outage:
					return errors.New("smtp: 421 too many connections")
				}
				return work(ctx, 800*time.Millisecond)
			}, as, conclave.WithConcurrency(2))
		})
	}
	b.start("notifier-1", func(ctx context.Context, as conclave.SessionOption) error {
		return b.client.Queue("webhooks").Work(ctx, func(ctx context.Context, _ *conclave.Job) error { return work(ctx, 300*time.Millisecond) },
			as, conclave.WithConcurrency(2))
	})
	return nil
}

// sendInvoice takes an invoice number, and enqueues its email and webhook in one commit.
func (b *billing) sendInvoice(ctx context.Context, template string) error {
	number, err := b.client.Counter("invoice-numbers").Add(ctx, 1)
	if err != nil {
		return err
	}
	body, err := json.Marshal(email{To: fmt.Sprintf("customer-%d@example.com", 88200+rand.N(20)), Template: template, Invoice: 20900 + number})
	if err != nil {
		return err
	}
	_, err = b.client.Txn().Then(
		conclave.OpEnqueue("emails", body, conclave.WithMaxAttempts(3), conclave.WithBackoff(200*time.Millisecond, time.Second), conclave.WithRetain(time.Minute)),
		conclave.OpEnqueue("webhooks", fmt.Appendf(nil, `{"event": "invoice.created", "invoice": %d}`, 20900+number)),
	).Commit(ctx)
	return err
}
