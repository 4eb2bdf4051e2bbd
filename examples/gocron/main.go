// Command gocron runs a scheduler in several processes, of which only the elected one runs jobs. It takes the
// cluster from the CLI's environment variables. It is a module of its own, because it needs gocron.
package main

import (
	"cmp"
	"context"
	"errors"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/go-co-op/gocron/v2"

	conclave "github.com/conclavehq/conclave/sdk"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	if stop(); err != nil && !errors.Is(err, context.Canceled) {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	opts := []conclave.Option{conclave.WithNamespace(cmp.Or(os.Getenv("CONCLAVE_NAMESPACE"), "default"))}
	if ca := os.Getenv("CONCLAVE_CACERT"); ca != "" {
		opts = append(opts, conclave.WithTLSFiles(ca, os.Getenv("CONCLAVE_CERT"), os.Getenv("CONCLAVE_KEY")))
	}
	if name, password, _ := strings.Cut(os.Getenv("CONCLAVE_USER"), ":"); name != "" {
		opts = append(opts, conclave.WithUser(name, cmp.Or(password, os.Getenv("CONCLAVE_PASSWORD"))))
	}
	client, err := conclave.Dial(ctx, strings.Split(cmp.Or(os.Getenv("CONCLAVE_ENDPOINTS"), "http://127.0.0.1:7400"), ","), opts...)
	if err != nil {
		return err
	}
	defer client.Close()
	return client.WithSession(ctx, func(ctx context.Context, s *conclave.Session) error {
		for ctx.Err() == nil {
			err := s.Election("scheduler").Lead(ctx, "", func(ctx context.Context, term *conclave.Term) error {
				return schedule(ctx, client, term)
			})
			if !errors.Is(err, conclave.ErrLost) {
				return err
			}
			log.Print("campaigning again: ", err)
		}
		return ctx.Err()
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
