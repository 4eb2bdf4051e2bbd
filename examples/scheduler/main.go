// Command scheduler writes a report every night, on one of the machines that it runs on. The
// service adds a job at each time, and the queue gives it to one instance at a time. Who wrote a
// report is recorded in the same commit that finishes the job.
//
// Run it without flags to see three runs, one a second. With -endpoints http://127.0.0.1:7400
// -cron '0 3 * * *' -runs 0, start it on several machines: if one dies, another one does its run.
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
	"strconv"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/examples/internal/cluster"
	conclave "github.com/conclavehq/conclave/sdk"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintf(os.Stderr, "scheduler: %v\n", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout io.Writer) error {
	flags := flag.NewFlagSet("scheduler", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "comma-separated `URLs` of a cluster (default: start a node)")
	name := flags.String("name", "scheduler", "name of this process")
	cron := flags.String("cron", "@every 1s", "cron expression for the reports, used if the schedule does not exist yet")
	runs := flags.Int("runs", 3, "number of reports to write (0: until Ctrl-C)")
	if err := flags.Parse(args); err != nil {
		return err
	}
	out := log.New(stdout, "", 0)
	client, leave, err := cluster.Connect(ctx, *endpoints, out)
	if err != nil {
		return err
	}
	defer leave()
	_, err = client.Schedule("report").Create(ctx, conclave.Schedule{
		Cron: *cron, Queue: "reports", Missed: conclave.MissedAll,
		Options: []conclave.EnqueueOption{conclave.WithGroup("report")}, // one after the other
	})
	if err != nil && !errors.Is(err, conclave.ErrScheduleExists) { // another instance was first
		return err
	}

	working, stop := context.WithCancel(ctx)
	defer stop()
	left := *runs
	report := func(ctx context.Context, job *conclave.Job) error { // ctx ends with the job
		ms, err := strconv.ParseInt(job.Headers["due-ms"], 10, 64)
		if err != nil {
			return conclave.Bury(err)
		}
		due := time.UnixMilli(ms).UTC().Format(time.RFC3339)
		out.Printf("%s begins the report of %s", *name, due)
		if err := write(ctx); err != nil {
			return err // the job is tried again
		}
		if _, err := client.Txn().Then(job.OpAck(), conclave.OpPut("reports/"+due, *name)).Commit(ctx); err != nil {
			return err
		}
		out.Printf("%s wrote the report of %s", *name, due)
		if left--; left == 0 {
			stop()
		}
		return nil
	}
	err = client.WithSession(working, func(ctx context.Context, s *conclave.Session) error {
		return s.Worker("reports").Work(ctx, 1, report)
	}, conclave.WithIdentity(*name), conclave.WithReleaseOnDisconnect(cluster.DisconnectGrace))
	if errors.Is(err, context.Canceled) {
		return nil
	}
	return err
}

// write stands for what takes time.
func write(ctx context.Context) error {
	select {
	case <-time.After(100 * time.Millisecond):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
