package conclave_test

import (
	"context"
	"fmt"
	"log"
	"os/signal"
	"syscall"

	conclave "github.com/conclavehq/conclave/sdk"
)

// Work runs a handler for each job. What the handler returns is what becomes of the job, and
// SIGTERM lets those finish that run.
func ExampleQueue_Work() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	c, err := conclave.Dial(ctx, endpoints)
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	type mail struct{ To string }
	if _, err := c.Queue("example/mails").EnqueueJSON(ctx, mail{To: "ann@example.org"}); err != nil {
		log.Fatal(err)
	}

	send := func(_ context.Context, job *conclave.Job) error {
		var m mail
		if err := job.JSON(&m); err != nil {
			return conclave.Bury(err) // trying again would not help
		}
		fmt.Printf("sent to %s\n", m.To)
		stop() // a real worker goes on
		return nil
	}
	if err := c.Queue("example/mails").Work(ctx, send, conclave.WithConcurrency(8)); err != nil {
		log.Fatal(err)
	}
	// Output: sent to ann@example.org
}
