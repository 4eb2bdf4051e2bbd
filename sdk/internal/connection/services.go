package connection

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"github.com/conclavehq/conclave/internal/procedures"
	"github.com/conclavehq/conclave/internal/wire"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/proto/gen/conclave/v1/conclavev1connect"
)

// Services has the calls of a node: streams as methods, unary calls through Call.
type Services struct {
	elections
	leases
	registry
	watches
	backups

	pipeline atomic.Pointer[pipeline] // for unary calls; nil if each is a separate request

	http  *http.Client
	url   string
	unary sync.Map // the client for each unary procedure, by number
}

// The streams of the services. Their clients have unary calls, too, but those would
// bypass the pipeline.
type (
	elections interface {
		ObserveElection(context.Context, *conclavev1.ObserveElectionRequest) (*connect.ServerStreamForClient[conclavev1.ObserveElectionResponse], error)
	}
	leases interface {
		WatchLease(context.Context, *conclavev1.WatchLeaseRequest) (*connect.ServerStreamForClient[conclavev1.WatchLeaseResponse], error)
	}
	registry interface {
		WatchInstances(context.Context, *conclavev1.WatchInstancesRequest) (*connect.ServerStreamForClient[conclavev1.WatchInstancesResponse], error)
	}
	backups interface {
		Backup(context.Context, *conclavev1.BackupRequest) (*connect.ServerStreamForClient[conclavev1.BackupResponse], error)
		BackupNamespace(context.Context, *conclavev1.BackupNamespaceRequest) (*connect.ServerStreamForClient[conclavev1.BackupNamespaceResponse], error)
		RestoreNamespace(context.Context) (*connect.ClientStreamForClientSimple[conclavev1.RestoreNamespaceRequest, conclavev1.RestoreNamespaceResponse], error)
	}
	watches interface {
		Watch(context.Context, *conclavev1.WatchRequest) (*connect.ServerStreamForClient[conclavev1.WatchResponse], error)
	}
)

func newServices(client *http.Client, url string) *Services {
	opts := clientOptions()
	return &Services{
		elections: conclavev1connect.NewElectionServiceClient(client, url, opts...),
		leases:    conclavev1connect.NewLeaseServiceClient(client, url, opts...),
		registry:  conclavev1connect.NewRegistryServiceClient(client, url, opts...),
		watches:   conclavev1connect.NewWatchServiceClient(client, url, opts...),
		backups:   conclavev1connect.NewClusterServiceClient(client, url, opts...),

		http: client,
		url:  strings.TrimRight(url, "/"),
	}
}

// Queued returns the number of calls that wait to be sent.
func (s *Services) Queued() int {
	p := s.pipeline.Load()
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.queue)
}

// Call makes one attempt of a unary call. repeats means that the call takes effect again if it is
// sent again.
func Call[Req, Res any](ctx context.Context, timeout time.Duration, s *Services, m procedures.Procedure[Req, Res], repeats bool, req *Req) (*Res, error) {
	if s.pipeline.Load() != nil {
		return piped(&boundedContext{Context: ctx, until: time.Now().Add(timeout)}, s, m, repeats, req)
	}
	return CallAlone(ctx, timeout, s, m, req)
}

// CallAlone makes one attempt of a unary call as a separate request.
func CallAlone[Req, Res any](ctx context.Context, timeout time.Duration, s *Services, m procedures.Procedure[Req, Res], req *Req) (*Res, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return alone(ctx, s, m, req)
}

// piped makes a call through the node's pipeline, or as a separate request where
// that does not work.
func piped[Req, Res any](ctx context.Context, s *Services, m procedures.Procedure[Req, Res], repeats bool, req *Req) (*Res, error) {
	res := new(Res)
	p := s.current()
	err := p.call(ctx, m.Number, repeats, any(req).(wire.Message), any(res).(response))
	p.closeIfDrained()
	if unauthenticated(err) {
		if p.reject(); s.current() != p { // the client already has a newer token
			return piped(ctx, s, m, repeats, req)
		}
	}
	if errors.Is(err, errAlone) {
		ctx, cancel := watched(ctx)
		defer cancel()
		return alone(ctx, s, m, req)
	}
	if err != nil {
		return nil, err
	}
	return res, nil
}

// alone makes a call as a separate request.
func alone[Req, Res any](ctx context.Context, s *Services, m procedures.Procedure[Req, Res], req *Req) (*Res, error) {
	res, err := s.callUnary(ctx, m.Number, m.Path, any(req).(proto.Message), any((*Res)(nil)).(proto.Message))
	typed, _ := any(res).(*Res) // nil after an error
	return typed, err
}

// anyMessage lets all procedures share one instantiation of Connect's client. One for each would be most
// of the SDK's code and compile time.
type anyMessage struct{ proto.Message }

// callUnary returns a response of the same type as prototype.
func (s *Services) callUnary(ctx context.Context, number conclavev1.Procedure, path string, req, prototype proto.Message) (proto.Message, error) {
	client, ok := s.unary.Load(number)
	if !ok {
		opts := append(clientOptions(), connect.WithResponseInitializer(func(_ connect.Spec, res any) error {
			res.(*anyMessage).Message = prototype.ProtoReflect().Type().New().Interface()
			return nil
		}))
		client, _ = s.unary.LoadOrStore(number, connect.NewClient[anyMessage, anyMessage](s.http, s.url+path, opts...))
	}
	res, err := client.(*connect.Client[anyMessage, anyMessage]).CallUnary(ctx, connect.NewRequest(&anyMessage{req}))
	if res == nil {
		return nil, err
	}
	return res.Msg.Message, err
}
