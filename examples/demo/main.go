// Command demo starts a node and the workers of a small billing system, so that the web console has
// something to show. A few things go wrong on purpose: a lock gets stuck, emails fail, and a queue has
// no worker. You can fix the first two in the console.
//
// Run it without flags, and open the URL that it prints. Its data is deleted when it ends.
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
	"strings"
	"syscall"

	"github.com/conclavehq/conclave/examples/internal/cluster"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil {
		fmt.Fprintf(os.Stderr, "demo: %v\n", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, stdout io.Writer) error {
	flags := flag.NewFlagSet("demo", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "comma-separated `URLs` of a cluster for testing (default: start a node)")
	if err := flags.Parse(args); err != nil {
		return err
	}
	out := log.New(stdout, "", 0)
	client, leave, err := cluster.Connect(ctx, *endpoints, out)
	if err != nil {
		return err
	}
	defer leave()

	b := newBilling(ctx, client, out)
	defer b.stop()
	if err := errors.Join(b.configure(), b.startQueues()); err != nil {
		return err
	}
	b.startLocks()
	b.startServices()
	out.Printf("open %s/console/ in a browser; Ctrl-C ends the demo", strings.TrimSuffix(client.Endpoints()[0], "/"))
	if <-b.ctx.Done(); ctx.Err() != nil {
		return nil
	}
	return context.Cause(b.ctx)
}
