package conclave_test

import (
	"context"
	"fmt"
	"log"

	conclave "github.com/conclavehq/conclave/sdk"
)

// A transaction can finish a job, write its result and enqueue the next job in
// one commit, so that the job takes effect once, however often it is tried.
func ExampleJob_OpAck() {
	ctx := context.Background()
	c, err := conclave.Dial(ctx, endpoints)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Queue("example/orders").Enqueue(ctx, []byte("order 7")); err != nil {
		log.Fatal(err)
	}

	ctx, stop := context.WithCancel(ctx)
	defer stop()
	go c.Queue("example/orders").Work(ctx, func(ctx context.Context, job *conclave.Job) error {
		_, err := c.Txn().Then(
			conclave.OpPut("example/orders/7", "paid"),
			conclave.OpEnqueue("example/parcels", []byte("pack order 7")),
			job.OpAck(),
		).Commit(ctx)
		return err
	})
	err = c.Queue("example/parcels").Work(ctx, func(_ context.Context, job *conclave.Job) error {
		fmt.Printf("%s\n", job.Body)
		stop() // a real worker goes on
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	// Output: pack order 7
}
