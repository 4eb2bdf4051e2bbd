package rpc

import (
	"context"
	"net/http"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/internal/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
)

// readable returns a request, or the API's error if its body could not be decoded.
func readable[Req any](received *wire.Received[Req]) (*Req, error) {
	if received.Err != nil {
		return nil, apierror.New(conclavev1.ErrorReason_ERROR_REASON_INVALID_ARGUMENT, "%v", received.Err)
	}
	return &received.Request, nil
}

// unary returns the handler of a unary call.
func unary[Req, Res any](path string, handle func(context.Context, *Req) (*Res, error), options []connect.HandlerOption) http.Handler {
	return connect.NewUnaryHandlerSimple(path, func(ctx context.Context, received *wire.Received[Req]) (*Res, error) {
		req, err := readable(received)
		if err != nil {
			return nil, err
		}
		return handle(ctx, req)
	}, options...)
}

// streaming returns the path and the handler of a streaming call.
func streaming[Req, Res any](path string, handle func(context.Context, *Req, *connect.ServerStream[Res]) error, options []connect.HandlerOption) (string, http.Handler) {
	return path, connect.NewServerStreamHandlerSimple(path, func(ctx context.Context, received *wire.Received[Req], stream *connect.ServerStream[Res]) error {
		req, err := readable(received)
		if err != nil {
			return err
		}
		return handle(ctx, req, stream)
	}, append(described(path), options...)...)
}
