// Command conclave is the coordination service and its client in one binary: "conclave server" runs
// a node, and the other commands are clients.
//
// This package only assembles the root command. Each command group is a package under internal,
// built on runner (child processes), cli (shared state and errors) and output (formats), in that
// import order.
package main

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/conclavehq/conclave/cmd/conclave/internal/runner"
	"github.com/conclavehq/conclave/cmd/conclave/internal/server"
)

func main() {
	runner.ReapOrphans()
	args := arguments(os.Args)
	ctx, stop := signal.NotifyContext(context.Background(), stopSignals(args)...)
	code := run(ctx, args, os.Stdin, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// arguments returns the arguments without the program name. If that name is etcd, they select the
// etcd command.
func arguments(args []string) []string {
	if programName(args[0]) == "etcd" {
		return append([]string{"etcd"}, args[1:]...)
	}
	return args[1:]
}

func programName(path string) string { return strings.TrimSuffix(filepath.Base(path), ".exe") }

// stopSignals returns the signals that stop the command in args.
func stopSignals(args []string) []os.Signal {
	stops := []os.Signal{syscall.SIGINT, syscall.SIGTERM}
	if !signal.Ignored(syscall.SIGHUP) { // nohup ignores it
		stops = append(stops, syscall.SIGHUP)
	}
	if !server.IsCommand(args) { // a server prints its goroutines on SIGQUIT
		stops = append(stops, syscall.SIGQUIT)
	}
	return stops
}

// listen starts buffering stop signals, so that none is lost while the program waits for a hold.
func listen(args []string) <-chan os.Signal {
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, stopSignals(args)...)
	return signals
}
