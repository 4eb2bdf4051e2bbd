package etcd

import (
	"context"
	"math"
	"strings"
	"unicode/utf8"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	_ "google.golang.org/grpc/encoding/gzip" // clients may compress, as with etcd
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/reflection"

	"github.com/conclavehq/conclave/internal/net/budget"
)

const (
	// maxRequestBytes is etcd's default for Tuning.MaxRequestBytes, and how large the parts of
	// a long answer are.
	maxRequestBytes  = 3 << 19
	maxOverheadBytes = 512 << 10
	// maxHeaderBytes bounds the metadata of a call; without it 16 MiB are allowed.
	maxHeaderBytes = 64 << 10
	// connWindow is what a connection may have in flight, and readBufferBytes what an idle one keeps.
	connWindow, readBufferBytes = 16 << 20, 8 << 10
)

// streamWorkers is how many goroutines are reused for calls. A new goroutine would have
// to grow its stack for every call; more are started only when all of them are busy.
const streamWorkers = 256

// newNative returns the grpc-go server with all services.
func (s *Server) newNative() *grpc.Server {
	t := &s.config.Tuning
	native := grpc.NewServer(
		grpc.Creds(accepted{insecure.NewCredentials()}),
		grpc.MaxRecvMsgSize(t.maxMessageBytes()),
		grpc.MaxSendMsgSize(math.MaxInt32),
		grpc.MaxConcurrentStreams(t.MaxStreams),
		grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.ConnectionTimeout(prefaceTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: t.KeepaliveInterval, Timeout: t.KeepaliveTimeout}),
		grpc.NumStreamWorkers(streamWorkers),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: t.KeepaliveMinTime}),
		grpc.ForceServerCodecV2(s.codec),
		grpc.StaticStreamWindowSize(streamWindow),
		grpc.StaticConnWindowSize(connWindow),
		grpc.ReadBufferSize(readBufferBytes),
		grpc.WaitForHandlers(true),
		grpc.UnaryInterceptor(s.unary),
		grpc.StreamInterceptor(s.stream),
	)
	pb.RegisterKVServer(uploading{native, s}, kvServer{Server: s})
	pb.RegisterWatchServer(native, watchServer{Server: s})
	pb.RegisterLeaseServer(native, leaseServer{Server: s})
	pb.RegisterClusterServer(native, clusterServer{Server: s})
	pb.RegisterMaintenanceServer(native, maintenanceServer{Server: s})
	pb.RegisterAuthServer(native, authServer{Server: s})
	v3lockpb.RegisterLockServer(native, lockServer{Server: s})
	v3electionpb.RegisterElectionServer(native, electionServer{Server: s})
	s.registerBridge(native)

	serving := health.NewServer()
	serving.SetServingStatus("", healthpb.HealthCheckResponse_SERVING)
	context.AfterFunc(s.draining, serving.Shutdown)
	healthpb.RegisterHealthServer(native, serving)
	reflection.Register(native)
	return native
}

// unary wraps every unary call.
func (s *Server) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (_ any, err error) {
	defer s.metrics.begin(info.FullMethod).end(&err)
	ctx, account := s.openAccount(s.identified(ctx))
	defer account.Close()
	if err := s.countCall(ctx, info.FullMethod, req); err != nil {
		return nil, err
	}
	if err := s.admit(ctx, info.FullMethod); err != nil {
		return nil, err
	}
	var res any
	if read, ok := req.(*pb.RangeRequest); ok && encodable(read) {
		res, err = s.rangeEncoded(ctx, read)
	} else {
		res, err = handler(ctx, req)
	}
	if err != nil {
		return nil, err
	}
	return s.encode(ctx, res)
}

// stream wraps every stream.
func (s *Server) stream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) (err error) {
	defer s.metrics.begin(info.FullMethod).end(&err)
	ctx, account := s.openAccount(s.identified(stream.Context()))
	defer account.Close()
	if ctx = budget.WithConn(ctx, connOf(ctx)); !strings.HasPrefix(info.FullMethod, "/"+nativePackage+".") { // the HTTP handler counts those
		account.Transfer = connOf(ctx).Transfer()
		if err := s.countStream(ctx, info.FullMethod); err != nil {
			return err
		}
	}
	if err := s.admit(ctx, info.FullMethod); err != nil {
		return err
	}
	return handler(srv, chargedStream{identifiedStream{stream, ctx}, s})
}

// admit returns an error if this node is aside, or if the client requires a leader and this node knows none.
func (s *Server) admit(ctx context.Context, method string) error {
	if s.serving.Aside() != nil && !servedAside(method) {
		return errNotSent
	}
	version := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataClientAPIVersionKey)
	if len(version) > 0 && !utf8.ValidString(version[0]) {
		return rpctypes.ErrGRPCInvalidClientAPIVersion
	}
	if !wantsLeader(ctx) {
		return nil
	}
	where, err := s.where(ctx)
	if err != nil {
		return s.explain(ctx, err)
	}
	if !s.leaders.Await(ctx, where.Shard) {
		return rpctypes.ErrGRPCNoLeader
	}
	return nil
}

// servedAside reports whether a method concerns this node itself, or is left to the native API.
func servedAside(method string) bool {
	return strings.HasPrefix(method, "/"+nativePackage+".") || method == pb.Maintenance_Status_FullMethodName ||
		method == pb.Maintenance_Defragment_FullMethodName || method == pb.Maintenance_Alarm_FullMethodName
}

// wantsLeader reports whether a client requires a leader.
func wantsLeader(ctx context.Context) bool {
	wants := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)
	return len(wants) > 0 && wants[0] == rpctypes.MetadataHasLeader
}
