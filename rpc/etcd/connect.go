package etcd

import (
	"context"
	"errors"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/shape"
	"github.com/conclavehq/conclave/internal/net/wire"
	"github.com/conclavehq/conclave/rpc/internal/jsoncodec"
)

// Mount serves the API on a mux, as the client port does: gRPC, gRPC-Web and
// Connect under the paths of etcd's services, JSON under /v3/, and /health.
// Versions has the fields of /version for etcd's clients.
func (s *Server) Mount(mux *http.ServeMux) {
	limit := s.config.Tuning.elements(shape.MaxElements)
	options := []connect.HandlerOption{
		connect.WithReadMaxBytes(s.config.Tuning.maxMessageBytes()),
		connect.WithSendMaxBytes(math.MaxInt32),
		connect.WithInterceptors(connectEdge{s}),
		connect.WithCodec(countingCodec{wire.Binary{Limit: limit}, s.metrics}),
		connect.WithCodec(jsoncodec.Codec{ContentType: "json", IgnoreUnknown: true, Limit: limit}),
		connect.WithCodec(jsoncodec.Codec{ContentType: "json; charset=utf-8", IgnoreUnknown: true, Limit: limit}),
	}
	s.mountCalls(mux, options)
	if !s.config.Tuning.NoGateway {
		mux.Handle("/v3/", s.gateway)
	}
	mux.HandleFunc("/health", s.healthPage)
}

// Services returns the names of etcd's services, in order.
func (s *Server) Services() []string {
	var names []string
	for name := range s.native.GetServiceInfo() {
		if !strings.HasPrefix(name, "grpc.") && !strings.HasPrefix(name, nativePackage+".") { // these are the port's own
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// call serves a unary call.
func call[Req, Res proto.Message](mux *http.ServeMux, options []connect.HandlerOption, path string,
	answer func(context.Context, Req) (Res, error)) {
	mux.Handle(path, connect.NewUnaryHandlerSimple(path, func(ctx context.Context, req *wire.Any) (*wire.Any, error) {
		res, err := answer(ctx, req.Message.(Req))
		if err != nil {
			return nil, err
		}
		return &wire.Any{Message: res}, nil
	}, connect.WithHandlerOptions(options...), wire.Requests(*new(Req))))
}

// converse serves a bidirectional stream.
func converse[Req, Res any](mux *http.ServeMux, options []connect.HandlerOption, path string,
	serve func(grpc.BidiStreamingServer[Req, Res]) error) {
	mux.Handle(path, connect.NewBidiStreamHandler(path, func(ctx context.Context, stream *connect.BidiStream[Req, Res]) error {
		json := strings.Contains(strings.ToLower(stream.RequestHeader().Get("Content-Type")), "json")
		return serve(conversation[Req, Res]{headless: headless{ctx}, stream: stream, json: json})
	}, options...))
}

// tell serves a server stream.
func tell[Req, Res any](mux *http.ServeMux, options []connect.HandlerOption, path string,
	serve func(*Req, grpc.ServerStreamingServer[Res]) error) {
	mux.Handle(path, connect.NewServerStreamHandlerSimple(path, func(ctx context.Context, req *Req, stream *connect.ServerStream[Res]) error {
		return serve(req, telling[Res]{headless: headless{ctx}, stream: stream})
	}, options...))
}

// conversation adapts Connect's bidirectional stream to etcd's generated interface.
type conversation[Req, Res any] struct {
	headless
	stream *connect.BidiStream[Req, Res]
	json   bool
}

func (c conversation[Req, Res]) Send(res *Res) error {
	if m, ok := any(res).(proto.Message); ok && c.json {
		if err := decodeUnknown(m); err != nil {
			return err
		}
	}
	return c.stream.Send(res)
}

func (c conversation[Req, Res]) Recv() (*Req, error) {
	req, err := c.stream.Receive()
	if errors.Is(err, io.EOF) {
		return nil, io.EOF
	}
	return req, err
}

// telling adapts Connect's server stream.
type telling[Res any] struct {
	headless
	stream *connect.ServerStream[Res]
}

func (t telling[Res]) Send(res *Res) error { return t.stream.Send(res) }

// headless has the methods of grpc.ServerStream that no service here uses: headers,
// trailers and untyped messages.
type headless struct{ ctx context.Context }

func (h headless) Context() context.Context     { return h.ctx }
func (h headless) SetHeader(metadata.MD) error  { return nil }
func (h headless) SendHeader(metadata.MD) error { return nil }
func (h headless) SetTrailer(metadata.MD)       {}
func (h headless) SendMsg(any) error            { return errors.ErrUnsupported }
func (h headless) RecvMsg(any) error            { return errors.ErrUnsupported }

// connectEdge wraps every call over Connect.
type connectEdge struct{ server *Server }

var _ connect.Interceptor = connectEdge{}

// WrapUnary admits a call and translates its error.
func (e connectEdge) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, req connect.AnyRequest) (_ connect.AnyResponse, err error) {
		defer e.server.metrics.begin(req.Spec().Procedure).end(&err)
		message := req.Any()
		if wrapped, ok := message.(*wire.Any); ok {
			message = wrapped.Message
		}
		if err := e.server.countCall(ctx, req.Spec().Procedure, message); err != nil {
			return nil, connectError(err)
		}
		ctx = metadata.NewIncomingContext(ctx, headers(req.Header()))
		if err := e.server.admit(ctx, req.Spec().Procedure); err != nil {
			return nil, connectError(err)
		}
		res, err := next(ctx, req)
		return res, connectError(err)
	}
}

// WrapStreamingHandler admits a stream and translates its error.
func (e connectEdge) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return func(ctx context.Context, conn connect.StreamingHandlerConn) (err error) {
		defer e.server.metrics.begin(conn.Spec().Procedure).end(&err)
		if err := e.server.countStream(ctx, conn.Spec().Procedure); err != nil {
			return connectError(err)
		}
		ctx = metadata.NewIncomingContext(ctx, headers(conn.RequestHeader()))
		if err := e.server.admit(ctx, conn.Spec().Procedure); err != nil {
			return connectError(err)
		}
		return connectError(next(ctx, conn))
	}
}

// WrapStreamingClient implements connect.Interceptor; a server has no clients.
func (e connectEdge) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return next
}

func headers(h http.Header) metadata.MD {
	md := make(metadata.MD, len(h))
	for name, values := range h {
		md.Append(name, values...)
	}
	return md
}

// connectError translates a gRPC error for Connect, which has the same codes.
func connectError(err error) error {
	var told *connect.Error
	if err == nil || errors.As(err, &told) {
		return err
	}
	s := status.Convert(err)
	return connect.NewError(connect.Code(s.Code()), errors.New(s.Message()))
}
