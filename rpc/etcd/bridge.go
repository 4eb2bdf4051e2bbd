package etcd

import (
	"bytes"
	"encoding/binary"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/emptypb"
)

const (
	// nativePackage is the protobuf package of the native API.
	nativePackage = "conclave.v1"
	// envelopeBytes is the size of the flags and the length that precede a gRPC message.
	envelopeBytes = 5
)

// registerBridge adds the native API to grpc-go, for connections that began with a call of
// etcd's API or of reflection. On the wire, every kind of call is a bidirectional stream.
func (s *Server) registerBridge(server *grpc.Server) {
	protoregistry.GlobalFiles.RangeFilesByPackage(nativePackage, func(file protoreflect.FileDescriptor) bool {
		for i := range file.Services().Len() {
			service := file.Services().Get(i)
			desc := &grpc.ServiceDesc{ServiceName: string(service.FullName()), Metadata: file.Path()}
			for j := range service.Methods().Len() {
				desc.Streams = append(desc.Streams, grpc.StreamDesc{
					StreamName: string(service.Methods().Get(j).Name()), Handler: s.bridge, ClientStreams: true, ServerStreams: true,
				})
			}
			server.RegisterService(desc, nil)
		}
		return true
	})
}

// bridge passes a call to the HTTP handler, which authenticates, limits and counts it like
// any other. Messages are not decoded: they travel as the unknown fields of an empty one.
func (s *Server) bridge(_ any, stream grpc.ServerStream) error {
	web := s.web.Load()
	if web == nil {
		return status.Error(codes.Unimplemented, "this server does not serve the native API")
	}
	body, requests := io.Pipe()
	defer body.Close()
	// The goroutine ends with the stream, which grpc-go closes only after bridge returns.
	go func() { _ = requests.CloseWithError(copyRequests(requests, stream)) }()
	response := &bridgedResponse{stream: stream, header: http.Header{}}
	web.Handler.ServeHTTP(response, bridgedRequest(stream, body))
	return response.status()
}

// copyRequests writes a stream's messages to a request body. It returns io.EOF after the last.
func copyRequests(body io.Writer, stream grpc.ServerStream) error {
	for {
		var message emptypb.Empty
		if err := stream.RecvMsg(&message); err == io.EOF {
			return err
		} else if err != nil {
			return connectError(err)
		}
		data := message.ProtoReflect().GetUnknown()
		envelope := binary.BigEndian.AppendUint32(make([]byte, 1, envelopeBytes+len(data)), uint32(len(data)))
		if _, err := body.Write(append(envelope, data...)); err != nil {
			return err
		}
	}
}

func bridgedRequest(stream grpc.ServerStream, body io.ReadCloser) *http.Request {
	ctx := stream.Context()
	path, _ := grpc.Method(ctx)
	r := &http.Request{
		Method: http.MethodPost, URL: &url.URL{Path: path}, RequestURI: path, Host: first(ctx, ":authority"),
		Proto: "HTTP/2.0", ProtoMajor: 2, Header: http.Header{}, Body: body, ContentLength: -1,
	}
	md, _ := metadata.FromIncomingContext(ctx)
	for name, values := range md {
		// grpc-go handles compression and the timeout.
		if !strings.HasPrefix(name, ":") && !strings.HasPrefix(name, "grpc-") {
			r.Header[http.CanonicalHeaderKey(name)] = values
		}
	}
	if client, ok := peer.FromContext(ctx); ok {
		r.RemoteAddr = client.Addr.String()
		if info, ok := client.AuthInfo.(credentials.TLSInfo); ok {
			r.TLS = &info.State
		}
	}
	return r.WithContext(ctx)
}

// bridgedResponse sends the messages of an HTTP response to a grpc-go stream.
type bridgedResponse struct {
	stream  grpc.ServerStream
	header  http.Header
	failed  int // the HTTP status, unless it is 200
	pending bytes.Buffer
}

// Header implements http.ResponseWriter.
func (w *bridgedResponse) Header() http.Header { return w.header }

// WriteHeader implements http.ResponseWriter.
func (w *bridgedResponse) WriteHeader(code int) {
	if code != http.StatusOK {
		w.failed = code
	}
}

// Flush implements http.Flusher. Write has already sent every complete message.
func (w *bridgedResponse) Flush() {}

// Write implements http.ResponseWriter.
func (w *bridgedResponse) Write(p []byte) (int, error) {
	w.pending.Write(p)
	for w.failed == 0 && w.pending.Len() >= envelopeBytes {
		size := envelopeBytes + int(binary.BigEndian.Uint32(w.pending.Bytes()[1:]))
		if w.pending.Len() < size {
			break
		}
		var message emptypb.Empty
		message.ProtoReflect().SetUnknown(w.pending.Next(size)[envelopeBytes:])
		if err := w.stream.SendMsg(&message); err != nil {
			return 0, connectError(err)
		}
	}
	return len(p), nil
}

// status returns the error in the response's trailers, with its details.
func (w *bridgedResponse) status() error {
	code, err := strconv.ParseUint(w.trailer("Grpc-Status"), 10, 32)
	if err != nil {
		return status.Errorf(codes.Unknown, "HTTP status %d: %s", w.failed, bytes.TrimSpace(w.pending.Bytes()))
	}
	message, err := url.PathUnescape(w.trailer("Grpc-Message"))
	if err != nil {
		return status.Errorf(codes.Internal, "invalid status message: %v", err)
	}
	result := status.New(codes.Code(code), message).Proto()
	details, err := connect.DecodeBinaryHeader(w.trailer("Grpc-Status-Details-Bin"))
	if err == nil {
		err = proto.UnmarshalOptions{Merge: true}.Unmarshal(details, result)
	}
	if err != nil {
		return status.Errorf(codes.Internal, "invalid status details: %v", err)
	}
	return status.ErrorProto(result)
}

// trailer returns a trailer. A response without messages may have it among its headers.
func (w *bridgedResponse) trailer(name string) string {
	if values := w.header[http.TrailerPrefix+name]; len(values) > 0 {
		return values[0]
	}
	return w.header.Get(name)
}
