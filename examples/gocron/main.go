// Command gocron runs a scheduler in several processes, of which only the elected one runs jobs. It takes the
// cluster from the CLI's environment variables. It is a module of its own, because it needs gocron.
package main

import (
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"

	conclave "github.com/conclavehq/conclave/sdk"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	if stop(); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	// The process exits if a job outlasts the term, because gocron cannot interrupt it. A crashed leader is replaced after a second.
	client, err := conclave.Dial(ctx, nil, conclave.FromEnv(), conclave.WithExitOnLoss(), conclave.WithReleaseOnDisconnect(time.Second))
	if err != nil {
		return err
	}
	defer client.Close()
	return client.Election("scheduler").Run(ctx, "", func(ctx context.Context, term *conclave.Term) error {
		return schedule(ctx, client, term)
	})
}

// schedule runs the jobs until the term ends.
func schedule(ctx context.Context, client *conclave.Client, term *conclave.Term) error {
	scheduler, err := gocron.NewScheduler()
	if err != nil {
		return err
	}
	if _, err = scheduler.NewJob(gocron.DurationJob(time.Second), gocron.NewTask(func() { report(ctx, client, term) })); err == nil {
		scheduler.Start()
		<-ctx.Done()
	}
	return errors.Join(err, scheduler.Shutdown()) // waits for the jobs that are running
}

func report(ctx context.Context, client *conclave.Client, term *conclave.Term) {
	// The guard rejects the write if another process leads by now.
	if _, err := client.Put(ctx, "report/author", strconv.Itoa(os.Getpid()), term.Guard()); err != nil {
		log.Print("cannot write the report: ", err)
		return
	}
	log.Print("wrote the report")
}
