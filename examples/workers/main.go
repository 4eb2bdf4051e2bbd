// Command workers is a pool of workers that send mails, each once: who sent one is written in
// the same commit that finishes the job.
//
// Run it without flags. With -endpoints http://127.0.0.1:7400, start it several times and end
// some with kill -9: the others do their jobs. SIGTERM lets a worker finish what it does.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/examples/internal/cluster"
	conclave "github.com/conclavehq/conclave/sdk"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintf(os.Stderr, "workers: %v\n", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout io.Writer) error {
	flags := flag.NewFlagSet("workers", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "comma-separated `URLs` of a cluster (default: start a node)")
	name := flags.String("name", "worker", "name of this process")
	mails := flags.Int("mails", 20, "number of emails to enqueue")
	handlers := flags.Int("handlers", 4, "number of emails to send concurrently")
	stay := flags.Bool("stay", false, "keep waiting for jobs when the queue is empty, until Ctrl-C")
	if err := flags.Parse(args); err != nil {
		return err
	}
	out := log.New(stdout, "", 0)
	client, leave, err := cluster.Connect(ctx, *endpoints, out)
	if err != nil {
		return err
	}
	defer leave()
	for i := range *mails {
		if _, err := client.Queue("mails").Enqueue(ctx, fmt.Appendf(nil, "customer-%d", i+1)); err != nil {
			return err
		}
	}

	working, stop := context.WithCancel(ctx)
	defer stop()
	send := func(ctx context.Context, job *conclave.Job) error { // ctx ends with the job
		if err := deliver(ctx, string(job.Body)); err != nil {
			return err // the job is tried again
		}
		sent := fmt.Sprintf("sent/%s", job.Body)
		_, err := client.Txn().Then(job.OpAck(), conclave.OpPut(sent, *name)).Commit(ctx)
		if err != nil {
			return err
		}
		out.Printf("%s sent a mail to %s", *name, job.Body)
		if stats, err := client.Queue("mails").Stats(working); err == nil && !*stay && stats.Ready+stats.Claimed+stats.Delayed == 0 {
			stop()
		}
		return nil
	}
	err = client.WithSession(working, func(ctx context.Context, s *conclave.Session) error {
		return s.Worker("mails").Work(ctx, *handlers, send)
	}, conclave.WithIdentity(*name), conclave.WithReleaseOnDisconnect(cluster.DisconnectGrace))
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// deliver stands for what takes time.
func deliver(ctx context.Context, _ string) error {
	select {
	case <-time.After(20 * time.Millisecond):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
