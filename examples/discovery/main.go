// Command discovery is a service that greets, and a client that finds its instances. The greeting
// is configuration that the instances follow while they run.
//
// Run it without flags for a few requests. With -endpoints http://127.0.0.1:7400 -requests 0, start
// services (-role service -name a) and a client (-role client) in separate terminals, change the
// greeting with `conclave put greeter/greeting hi`, and stop a service with Ctrl-C: no request fails.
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
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclavehq/conclave/examples/internal/cluster"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintf(os.Stderr, "discovery: %v\n", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout io.Writer) error {
	flags := flag.NewFlagSet("discovery", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "comma-separated `URLs` of a cluster (default: start a node)")
	role := flags.String("role", "both", "service, client or both")
	name := flags.String("name", "greeter", "name of this instance")
	requests := flags.Int("requests", 5, "number of requests to send (0: until Ctrl-C)")
	every := flags.Duration("every", 300*time.Millisecond, "interval between requests")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if !slices.Contains([]string{"service", "client", "both"}, *role) {
		return fmt.Errorf("-role must be service, client or both, not %q", *role)
	}
	out := log.New(stdout, "", 0)
	client, leave, err := cluster.Connect(ctx, *endpoints, out)
	if err != nil {
		return err
	}
	defer leave()

	running, stop := context.WithCancel(ctx)
	defer stop()
	all, running := errgroup.WithContext(running)
	if *role != "client" {
		all.Go(func() error { return serve(running, client, *name, out) })
	}
	if *role != "service" {
		all.Go(func() error {
			defer stop()
			return call(running, client, *requests, *every, out)
		})
	}
	if err := all.Wait(); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}
