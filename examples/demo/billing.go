package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"sync"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// billing runs the processes of the demo, each as a goroutine with its own session.
type billing struct {
	ctx       context.Context
	fail      context.CancelCauseFunc
	client    *conclave.Client
	log       *log.Logger
	processes sync.WaitGroup
}

func newBilling(ctx context.Context, client *conclave.Client, out *log.Logger) *billing {
	b := &billing{client: client, log: out}
	b.ctx, b.fail = context.WithCancelCause(ctx)
	return b
}

func (b *billing) stop() {
	b.fail(nil)
	b.processes.Wait()
}

// start repeats a step until the demo ends, and passes it the option with its identity. If the step loses what
// it holds, as after an action in the console, it starts again after a pause.
func (b *billing) start(identity string, step func(ctx context.Context, as conclave.SessionOption) error) {
	b.processes.Go(func() {
		for b.ctx.Err() == nil {
			switch err := step(b.ctx, conclave.WithIdentity(identity)); {
			case errors.Is(err, conclave.ErrPermissionDenied), errors.Is(err, conclave.ErrUnauthenticated), errors.Is(err, conclave.ErrNamespaceNotFound):
				b.fail(fmt.Errorf("%s: %w", identity, err))
			case err != nil && b.ctx.Err() == nil:
				b.log.Printf("%s: %v; it starts again", identity, err)
				_ = work(b.ctx, time.Second)
			}
		}
	})
}

// work stands for work that takes about some time.
func work(ctx context.Context, about time.Duration) error {
	select {
	case <-time.After(about/2 + rand.N(about)):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// configure writes keys, and creates schedules and a rate limit.
func (b *billing) configure() error {
	var errs []error
	for _, kv := range [][2]string{
		{"config/mailer/smtp", `{"host": "smtp.example.com", "port": 587, "max_connections": 20}`},
		{"config/mailer/templates", "invoice\nreceipt\ndunning-1\ndunning-2\n"},
		{"config/fx/provider", "ecb"},
		{"config/flags/sepa-instant", "false"},
		{"config/flags/sepa-instant", "true"},
		{"config/mailer/smtp", `{"host": "smtp.example.com", "port": 587, "max_connections": 4}`},
	} {
		_, err := b.client.Put(b.ctx, kv[0], kv[1])
		errs = append(errs, err)
	}
	for name, s := range map[string]conclave.Schedule{
		"nightly-export": {Cron: "0 3 * * *", TimeZone: "Europe/Berlin", Queue: "exports", Body: []byte(`{"ledger": "all"}`), NoOverlap: true},
		"reminders":      {Cron: "@every 30s", Queue: "webhooks", Body: []byte(`{"event": "invoice.overdue"}`)},
	} {
		_, err := b.client.Schedule(name).Create(b.ctx, s, conclave.Replace())
		errs = append(errs, err)
	}
	return errors.Join(append(errs, b.client.Rate("bank-api").Set(b.ctx, conclave.PerSecond(5), conclave.Burst(20)))...)
}
