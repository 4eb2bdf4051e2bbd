package etcd

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	pbgw "go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	electiongw "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb/gw"
	lockgw "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb/gw"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/shape"
	"github.com/conclavehq/conclave/rpc/internal/edge"
)

// gatewayBuffer is the size of the buffer of the in-process connection.
const gatewayBuffer = 256 << 10

// gatewayElements is a low limit, because the gateway keeps a decoded request while the server decodes it again.
const gatewayElements = 8 << 10

// gateway serves etcd's JSON API. It makes a gRPC call of each request, over an
// in-process connection.
type gateway struct {
	mux      *runtime.ServeMux
	conn     *grpc.ClientConn
	listener *bufconn.Listener
	served   chan struct{}
	maxBytes int64 // of a request
}

// newGateway serves the gRPC server inside the process. mark returns metadata for the call
// that is made of a request, which is within the limits of tuning.
func newGateway(native *grpc.Server, mark func(context.Context, *http.Request) metadata.MD, tuning *Tuning) (gateway, error) {
	maxBytes := gatewayBytes(tuning.maxMessageBytes())
	g := gateway{
		maxBytes: maxBytes,
		// JSON as etcd writes it: names as in the protos, without default values.
		mux: runtime.NewServeMux(runtime.WithMetadata(mark), runtime.WithForwardResponseOption(chargeJSON), runtime.WithMarshalerOption(runtime.MIMEWildcard, &runtime.HTTPBodyMarshaler{
			Marshaler: boundedJSON{maxBytes: maxBytes, limit: tuning.elements(gatewayElements), JSONPb: &runtime.JSONPb{
				MarshalOptions:   protojson.MarshalOptions{UseProtoNames: true},
				UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
			}},
		})),
		listener: bufconn.Listen(gatewayBuffer),
		served:   make(chan struct{}),
	}
	go func() {
		defer close(g.served)
		_ = native.Serve(g.listener) // ends with the server
	}()
	var err error
	g.conn, err = grpc.NewClient("passthrough:///gateway",
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return g.listener.DialContext(ctx) }),
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithStaticStreamWindowSize(streamWindow), grpc.WithStaticConnWindowSize(connWindow),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		return g, fmt.Errorf("etcd: the JSON gateway's connection: %w", err)
	}
	var failed []error
	for _, register := range []func(context.Context, *runtime.ServeMux, *grpc.ClientConn) error{
		pbgw.RegisterKVHandler, pbgw.RegisterWatchHandler, pbgw.RegisterLeaseHandler,
		pbgw.RegisterClusterHandler, pbgw.RegisterMaintenanceHandler, pbgw.RegisterAuthHandler,
		lockgw.RegisterLockHandler, electiongw.RegisterElectionHandler,
	} {
		failed = append(failed, register(context.Background(), g.mux, g.conn))
	}
	return g, errors.Join(failed...)
}

// ServeHTTP answers /v3/….
func (g gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := countRequest(r); err != nil {
		_, marshaler := runtime.MarshalerForRequest(g.mux, r)
		runtime.HTTPError(r.Context(), g.mux, marshaler, w, r, rejected(err))
		return
	}
	w = flushed{w, budget.AccountOf(r.Context())}
	if !edge.Endless(r.URL.Path) { // in an endless body each message is bounded
		r.Body = http.MaxBytesReader(w, r.Body, g.maxBytes)
	} else if err := keepBody(w, r); err != nil {
		http.Error(w, "cannot read the request: "+err.Error(), http.StatusBadRequest)
		return
	}
	g.mux.ServeHTTP(w, r)
}

// countRequest counts a request that stays open as a stream. Its call counts by itself.
func countRequest(r *http.Request) error {
	switch account := budget.AccountOf(r.Context()); {
	case slices.Contains(gatewayStreams, r.URL.Path):
		if strings.HasSuffix(r.URL.Path, "/snapshot") {
			account.Patient()
		}
		return account.Stream(budget.Namespace(""), budget.RequestBytes) // for the gateway's own goroutines
	case edge.Endless(r.URL.Path):
		return account.HolderStream()
	}
	return nil
}

// chargeJSON holds memory for a response that the gateway has received, until it is written.
func chargeJSON(ctx context.Context, _ http.ResponseWriter, response proto.Message) error {
	keys, _ := response.(*pb.RangeResponse)
	budget.AccountOf(ctx).Settle(budget.Response(proto.Size(response), len(keys.GetKvs())))
	return nil
}

// flushed releases the memory of a stream's response once that is written.
type flushed struct {
	http.ResponseWriter
	account *budget.Account
}

// Unwrap is for http.ResponseController.
func (f flushed) Unwrap() http.ResponseWriter { return f.ResponseWriter }

// FlushError is for http.ResponseController.
func (f flushed) FlushError() error {
	defer f.account.Settle(0)
	return http.NewResponseController(f.ResponseWriter).Flush()
}

// shortBody is the largest body of a stream that is read before its first response.
const shortBody = 64 << 10

// keepBody prevents the loss of a stream's messages over HTTP/1. To reuse the connection, net/http
// discards the unread part of a request when the response begins.
func keepBody(w http.ResponseWriter, r *http.Request) error {
	if r.ProtoMajor > 1 {
		return nil
	}
	if r.ContentLength < 0 || r.ContentLength > shortBody {
		w.Header().Set("Connection", "close")
		return nil
	}
	body, err := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	return err
}

// close ends the connection, after the server.
func (g gateway) close() {
	if g.conn != nil {
		_ = g.conn.Close()
	}
	if g.listener != nil {
		_ = g.listener.Close()
		<-g.served
	}
}

// gatewayBytes returns how large a request of the JSON gateway may be, where base64 takes
// four characters for three bytes. The library would read requests of any size.
func gatewayBytes(maxMessage int) int64 { return int64(maxMessage)/3*4 + 1<<10 }

var errGatewayTooLarge = errors.New("the request is too large")

// boundedJSON bounds each message of a body, of which a stream has any number.
type boundedJSON struct {
	*runtime.JSONPb
	maxBytes int64
	limit    shape.Limit
}

// NewDecoder implements runtime.Marshaler.
func (b boundedJSON) NewDecoder(r io.Reader) runtime.Decoder {
	message := &io.LimitedReader{R: r}
	decoder := json.NewDecoder(message)
	return runtime.DecoderFunc(func(v any) error {
		message.N = b.maxBytes
		var text json.RawMessage
		if err := decoder.Decode(&text); err != nil && message.N <= 0 {
			return errGatewayTooLarge
		} else if err != nil {
			return err
		}
		return b.limit.JSON(text, func() error { return b.Unmarshal(text, v) })
	})
}
