package main

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/conclavehq/conclave/cmd/conclave/internal/server"
)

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
