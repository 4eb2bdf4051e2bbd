package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/examples/internal/cluster"
	conclave "github.com/conclavehq/conclave/sdk"
)

// grace is how long clients have to learn that an instance drains.
const grace = time.Second

// serve runs an instance of the service until ctx ends.
func serve(ctx context.Context, client *conclave.Client, name string, out *log.Logger) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	var greeting atomic.Value
	greeting.Store("hello")
	go func() {
		for change, err := range client.Follow(ctx, "greeter/greeting") { // until ctx ends
			if err == nil && change.Type == conclave.EventPut {
				greeting.Store(change.KV.String())
			}
		}
	}()
	server := &http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(
		func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprintf(w, "%s from %s", greeting.Load(), name)
		})}
	go func() { _ = server.Serve(listener) }() // until Shutdown
	defer func() { _ = server.Close() }()

	address := listener.Addr().String()
	// The first successful check makes it serve. After an outage, the client registers it again.
	entry, err := client.Register(ctx, "greeter", address, conclave.WithInstanceID(name), conclave.WithCheck(time.Second, conclave.CheckHTTP("http://"+address)),
		conclave.WithIdentity(name), conclave.WithReleaseOnDisconnect(cluster.DisconnectGrace))
	if err != nil {
		return err
	}
	<-ctx.Done()

	// Clients first start nothing new, then the requests that they have begun end.
	out.Printf("%s is draining", name)
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	drainErr := entry.Drain(last)
	<-time.After(grace)
	// Requests in progress finish even if the drain has failed.
	finishing, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	return errors.Join(drainErr, server.Shutdown(finishing), entry.Deregister(finishing))
}
