package main

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/conclavehq/conclave/cmd/conclave/internal/server"
)

// stopSignals returns the signals that ask the program with these arguments to stop.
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

// listen returns all stop signals from now on. None is lost while the program waits
// for a hold.
func listen(args []string) <-chan os.Signal {
	signals := make(chan os.Signal, 16)
	signal.Notify(signals, stopSignals(args)...)
	return signals
}
