// Package edge wraps every call of the API, whatever it arrives over: it counts the
// call, ends it in time, recovers panics, and translates errors with package apierror.
package edge

import (
	"context"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/rs/zerolog"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/wire"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/serving"
)

// Edge is the edge of one server. It is safe for concurrent use.
type Edge struct {
	draining context.Context
	serving  *serving.Gate
	// servedAside are the unary procedures that a node serves while it is aside.
	servedAside []string
	// holds reports whether a call keeps or releases what a session holds.
	holds   func(procedure string, request proto.Message) bool
	metrics *metrics
	log     zerolog.Logger
}

var _ connect.Interceptor = (*Edge)(nil)

// New returns the edge of a server that drains once draining is done. holds selects the calls that pass
// a full budget. It and registry may be nil.
func New(draining context.Context, holds func(procedure string, request proto.Message) bool, registry prometheus.Registerer, log zerolog.Logger) *Edge {
	return &Edge{draining: draining, serving: serving.NewGate(draining, nil), holds: holds, metrics: newMetrics(registry), log: log}
}

// StepAside makes the edge reject all calls but some while a condition is aside, and end streams and waits
// as in a drain. It must be called before the edge is used.
func (e *Edge) StepAside(current func() condition.Condition, served ...string) {
	e.serving, e.servedAside = serving.NewGate(e.draining, current), served
}

// Lags reports whether this node's disk, CPU or network is much slower than those of the others.
func (e *Edge) Lags() bool { return e.serving.Lags() }

// WrapUnary wraps unary calls.
func (e *Edge) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (res connect.AnyResponse, err error) {
		procedure, began := req.Spec().Procedure, time.Now()
		defer func() {
			err = e.leave(procedure, apierror.Recovered(recover(), err))
			e.Answered(procedure, began, codeName(err))
		}()
		if aside := e.Aside(); aside != nil && !slices.Contains(e.servedAside, procedure) {
			return nil, aside
		}
		message, _ := req.Any().(proto.Message)
		if received, ok := req.Any().(*wire.Received); ok {
			message = received.Request
		}
		account, holds := budget.AccountOf(ctx), e.holds != nil && e.holds(procedure, message)
		if procedure == conclavev1connect.AuthServiceLoginProcedure { // renewals need a new token at times
			account.Visit()
		}
		if err := account.Admit(proto.Size(message), func() string { return namespaceOf(message) }, holds); err != nil {
			return nil, err
		}
		ctx, done := inTime(ctx)
		defer done()
		if res, err = next(ctx, req); err == nil {
			response, _ := res.Any().(proto.Message)
			account.Cover(budget.Response(proto.Size(response), 0))
		}
		return res, err
	}
}

// namespaceOf returns the namespace whose share of the budget a request uses.
func namespaceOf(request proto.Message) string {
	if in, ok := request.(interface{ GetNamespace() string }); ok {
		return budget.Namespace(in.GetNamespace())
	}
	return budget.Namespace("")
}

// WrapStreamingHandler wraps streams.
func (e *Edge) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) error {
		conn.ResponseHeader().Set("X-Accel-Buffering", "no") // nginx would hold back the messages
		if e.serving.Slow() {                                // behind a load balancer, the client's next stream can then reach another node
			conn.ResponseHeader().Set("Connection", "close")
		}
		return e.Stream(ctx, conn.Spec().Procedure, func(ctx context.Context) error {
			if aside := e.Aside(); aside != nil {
				return aside
			}
			if strings.HasPrefix(conn.Spec().Procedure, "/grpc.") { // the API's own handlers count their streams
				if err := budget.AccountOf(ctx).Stream(budget.Namespace(""), 0); err != nil {
					return err
				}
			}
			return next(ctx, conn)
		})
	}
}

// WrapStreamingClient implements connect.Interceptor; a server has no clients.
func (e *Edge) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

// Stream runs a stream, which ends when the server drains or the node steps aside.
func (e *Edge) Stream(ctx context.Context, procedure string, next func(context.Context) error) (err error) {
	ended := e.StreamBegan(procedure)
	ctx, done := e.UntilDrained(ctx)
	defer func() {
		done()
		err = e.leave(procedure, apierror.Recovered(recover(), err))
		ended(err)
	}()
	return next(ctx)
}

// leave turns an error into what the client gets.
func (e *Edge) leave(procedure string, err error) error {
	if err == nil {
		return nil
	}
	return apierror.Connect(e.Explain(procedure, err))
}

// Explain translates an error to the terms of the API, and logs it if it is a failure of
// the server.
func (e *Edge) Explain(procedure string, err error) *apierror.Error {
	f := apierror.From(err)
	if f.Code == connect.CodeInternal {
		cause := err
		if f.Cause != nil {
			cause = f.Cause
		}
		e.log.Error().Str("procedure", procedure).Err(cause).Msg("a request failed with an internal error")
	} else {
		e.log.Debug().Str("procedure", procedure).Stringer("code", f.Code).Msg(f.Message)
	}
	return f
}

// Endless reports whether a call of etcd's JSON gateway reads any number of messages
// from the body of its request. Only the paths of the two calls tell.
func Endless(path string) bool { return path == "/v3/watch" || path == "/v3/lease/keepalive" }
