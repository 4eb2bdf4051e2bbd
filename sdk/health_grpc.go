package conclave

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/conclavehq/conclave/internal/net/wire"
)

// grpcStatuses has the names of the values of grpc.health.v1's ServingStatus.
var grpcStatuses = map[int32]string{0: "UNKNOWN", 1: "SERVING", 2: "NOT_SERVING", 3: "SERVICE_UNKNOWN"}

// CheckGRPC asks the server at HOST:PORT with gRPC's health protocol, and fails unless it reports SERVING. service is
// a name that the server knows, or empty for the whole server. With a nil config, it uses no TLS. It uses no proxy.
func CheckGRPC(address, service string, config *tls.Config) Check {
	scheme := "https://"
	if config == nil {
		scheme = "http://"
	}
	var protocols http.Protocols
	protocols.SetHTTP2(true)
	protocols.SetUnencryptedHTTP2(true)
	return func(ctx context.Context) error {
		// A pooled connection would hide that the server accepts no new ones.
		transport := &http.Transport{Protocols: &protocols, TLSClientConfig: config.Clone(), DisableKeepAlives: true}
		defer transport.CloseIdleConnections()
		// The wrappers are encoded like the protocol's messages, whose package would link grpc-go.
		res, err := wire.NewClient[*wrapperspb.StringValue, *wrapperspb.Int32Value](
			&http.Client{Transport: transport}, scheme+address+"/grpc.health.v1.Health/Check", connect.WithGRPC(), connect.WithReadMaxBytes(1<<10),
		).Call(ctx, wrapperspb.String(service))
		if err != nil {
			return fmt.Errorf("the gRPC health check of %s failed: %w", address, err)
		}
		if status := grpcStatuses[res.GetValue()]; status != "SERVING" {
			return fmt.Errorf("%s reports the gRPC health status %d %s", address, res.GetValue(), status)
		}
		return nil
	}
}
