package etcd

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/condition"
	"github.com/conclavehq/conclave/internal/net/budget"
	"github.com/conclavehq/conclave/internal/net/shape"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	"github.com/conclavehq/conclave/rpc/auth"
	"github.com/conclavehq/conclave/rpc/internal/leaders"
	"github.com/conclavehq/conclave/rpc/internal/serving"
)

// DefaultNamespace is the namespace that etcd's clients see by default.
const DefaultNamespace = "default"

// Config configures a Server.
type Config struct {
	// Cluster carries out the calls. Required.
	Cluster Cluster
	// Rights says who calls, and manages users. It is the Cluster, too, unless there are no
	// users.
	Rights *auth.Guard
	// Namespace is the namespace of clients whose user is not mapped to one; empty means "default".
	Namespace string
	// ProgressEvery is how often an idle watch with progress_notify gets its progress;
	// 0 means etcd's ten minutes.
	ProgressEvery time.Duration
	// Quota is how large the state may be on this node's disk, for the status; 0 is any size.
	Quota int64
	// Size returns the size that the quota limits, and how much of it is deleted records. Default:
	// those of the namespace's shard.
	Size func() (total, deleted int64)
	// Usage returns the size of a namespace and its quota, 0 for none. Tenants and the clients of a
	// namespace with a quota see these instead of Size and Quota. It may be nil.
	Usage func(ctx context.Context, where api.Namespace) (used, quota int64, err error)
	// Placement tells which nodes' alarms concern a shard. If it is nil, all do.
	Placement func() api.Placement
	// Scratch makes a directory for a snapshot of a state of so many bytes, which the caller
	// removes. It fails if there is no room. Default: one for temporary files.
	Scratch func(bytes int64) (dir string, err error)
	// Condition returns the node's condition. While that is aside, clients are sent to other nodes. It may be nil.
	Condition func() condition.Condition
	// Tuning has etcd's own settings for its clients.
	Tuning Tuning
	// Budget bounds what all clients take together. Default: budget.Default.
	Budget *budget.Node
	// RangeBytes limits the keys and values in the response to one Range. Zero means no limit.
	RangeBytes int64
	// Log receives failures of the server itself. The zero value discards them.
	Log zerolog.Logger
}

// Server serves etcd's API. It is safe for concurrent use.
type Server struct {
	config   Config
	cluster  Cluster
	draining context.Context
	drain    context.CancelFunc
	leaders  *leaders.Leaders
	serving  *serving.Gate
	native   *grpc.Server
	gateway  gateway
	codec    codec
	metrics  *metrics
	safe     safeVersions
	ports    sync.Map // the numbers of the ports that Serve serves
	// background has the goroutines that end when the server drains.
	background sync.WaitGroup
	// web is the server that Serve was given, which has the native API.
	web atomic.Pointer[http.Server]
}

// New returns a server, which must be closed.
func New(config Config) (*Server, error) {
	if config.Namespace == "" {
		config.Namespace = DefaultNamespace
	}
	if config.ProgressEvery <= 0 {
		config.ProgressEvery = 10 * time.Minute
	}
	if config.Scratch == nil {
		config.Scratch = func(int64) (string, error) { return os.MkdirTemp("", "conclave-snapshot-") }
	}
	config.Tuning.fill()
	if config.Budget == nil {
		config.Budget = budget.Default()
	}
	s := &Server{config: config, cluster: config.Cluster, metrics: newMetrics()}
	s.codec = newCodec(s.metrics, config.Tuning.elements(shape.MaxElements))
	s.draining, s.drain = context.WithCancel(context.Background())
	s.serving = serving.NewGate(s.draining, config.Condition)
	s.leaders = leaders.New(s.cluster, true)
	s.background.Go(func() { s.leaders.Run(s.draining) })
	s.native = s.newNative()
	for _, service := range s.Services() {
		s.metrics.addMethods(service, s.native.GetServiceInfo()[service].Methods)
	}
	var err error
	if s.gateway, err = newGateway(s.native, s.mark, &config.Tuning); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Drain ends all streams and waits, including later ones.
func (s *Server) Drain() { s.drain() }

// Shutdown waits for short calls until ctx is done. Call it after Drain, and Close after
// the cluster has stopped, which ends every call.
func (s *Server) Shutdown(ctx context.Context) {
	s.drain()
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		s.native.GracefulStop()
	}()
	select {
	case <-stopped:
	case <-ctx.Done():
	}
}

// Close stops the server and returns once everything has ended.
func (s *Server) Close() {
	s.drain()
	s.native.Stop()
	s.gateway.close()
	s.background.Wait()
}

// where finds the caller's namespace: the one that its user is mapped to, or else the node's.
func (s *Server) where(ctx context.Context) (api.Namespace, error) {
	where, mapped, err := s.config.Rights.EtcdNamespace(ctx)
	if !mapped {
		return s.cluster.Namespace(ctx, s.config.Namespace)
	}
	if gone, ok := errors.AsType[*api.RefusedError](err); ok && gone.Refusal.GetReason() == logv1.Reason_REASON_NAMESPACE_NOT_FOUND {
		err = status.Error(codes.FailedPrecondition, "conclave: "+gone.Refusal.GetDetail())
	}
	return where, err
}

// untilDrained returns a context that is also done when the server drains or the node steps aside.
// The caller must call done.
func (s *Server) untilDrained(ctx context.Context) (_ context.Context, done func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(s.serving.Period(), func() { cancel(errDraining) })
	return ctx, func() {
		stop()
		cancel(nil)
	}
}

// Clients derive the server's features from its version, so it is that of the etcd whose
// API is served, not Conclave's own.
const (
	// Version is the release of etcd whose API is served.
	Version = "3.7.5"
	// clusterVersion is etcd's version of the cluster and of the stored state.
	clusterVersion = "3.7.0"
	// MinorVersion is the version in metrics, and in responses about downgrades.
	MinorVersion = "3.7"
)

// Versions returns the fields of etcd's /version.
func Versions() map[string]string {
	return map[string]string{
		"etcdserver":  Version,
		"etcdcluster": clusterVersion,
		"storage":     clusterVersion,
	}
}

// Tuning has the settings of etcd that bound its clients. Zero means the default.
type Tuning struct {
	// MaxTxnOps bounds a transaction's compares, and each of its lists of operations. Nested
	// transactions share the limit. Default 128, as in etcd.
	MaxTxnOps int
	// MaxRequestBytes bounds a request, not counting its framing. Default 1.5 MiB, as in etcd.
	MaxRequestBytes int
	// MaxStreams bounds the open calls of a connection. Default 16384. Without a bound, a
	// client that resets streams as fast as it opens them could start any number of calls.
	MaxStreams uint32
	// A client that pings more often than KeepaliveMinTime is disconnected. Default 5s.
	KeepaliveMinTime time.Duration
	// A client that is silent for KeepaliveInterval gets a ping, and is disconnected if it
	// does not answer within KeepaliveTimeout. Otherwise half-open connections would be kept
	// for hours. Defaults 1m and 20s.
	KeepaliveInterval, KeepaliveTimeout time.Duration
	// NoGateway leaves out the API in JSON.
	NoGateway bool
}

func (t *Tuning) fill() {
	t.MaxTxnOps = cmp.Or(t.MaxTxnOps, 128)
	t.MaxRequestBytes = cmp.Or(t.MaxRequestBytes, maxRequestBytes)
	t.MaxStreams = cmp.Or(t.MaxStreams, 16<<10)
	t.KeepaliveMinTime = cmp.Or(t.KeepaliveMinTime, 5*time.Second)
	t.KeepaliveInterval = cmp.Or(t.KeepaliveInterval, time.Minute)
	t.KeepaliveTimeout = cmp.Or(t.KeepaliveTimeout, 20*time.Second)
}

// elements returns a limit of at least so many elements that admits three full lists in a transaction, also in JSON.
func (t *Tuning) elements(least int) shape.Limit { return shape.Limit(max(least, 16*t.MaxTxnOps)) }

// maxMessageBytes bounds a message, with its framing.
func (t *Tuning) maxMessageBytes() int { return t.MaxRequestBytes + maxOverheadBytes }
