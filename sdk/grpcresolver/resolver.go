// Package grpcresolver resolves gRPC targets such as conclave:///web to the instances of a service.
// It is separate from the SDK so that only its users link grpc-go.
//
//	conn, err := grpc.NewClient("conclave:///web", grpc.WithResolvers(grpcresolver.New(client)), credentials)
//
// Calls go round robin to the serving instances or, if there are none, to those with a warning. A weight
// of 0 excludes an instance; other weights are ignored. While the cluster is unreachable, the last list
// stays in use.
package grpcresolver

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/grpclog"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/serviceconfig"

	"github.com/conclavehq/conclave/internal/api/usable"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
)

// Scheme is the scheme of the targets.
const Scheme = "conclave"

const (
	// roundRobin replaces gRPC's default policy, which uses only one address.
	roundRobin = `{"loadBalancingConfig": [{"round_robin": {}}]}`
	// retryPause is the pause after a watch has failed, such as for lack of a permission.
	retryPause = time.Second
)

var logger = grpclog.Component("conclave")

// New returns a resolver for the services in the client's namespace. The client needs read permission for
// them, and must stay open as long as the connections.
//
// The resolver supplies a service config that selects round_robin. To use your own, dial with
// grpc.WithDisableServiceConfig and grpc.WithDefaultServiceConfig.
func New(client *conclave.Client) resolver.Builder { return builder{client} }

type builder struct{ client *conclave.Client }

func (builder) Scheme() string { return Scheme }

func (b builder) Build(target resolver.Target, conn resolver.ClientConn, options resolver.BuildOptions) (resolver.Resolver, error) {
	if target.URL.Host != "" || target.Endpoint() == "" {
		return nil, fmt.Errorf("conclave: the target %q is not of the form %s:///SERVICE, with three slashes", target.URL.String(), Scheme)
	}
	ctx, cancel := context.WithCancel(context.Background())
	w := &watcher{client: b.client, service: target.Endpoint(), conn: conn, cancel: cancel, done: make(chan struct{})}
	if !options.DisableServiceConfig {
		w.config = conn.ParseServiceConfig(roundRobin)
	}
	go w.run(ctx)
	return w, nil
}

// watcher passes the instances of a service to a connection.
type watcher struct {
	client  *conclave.Client
	service string
	conn    resolver.ClientConn
	config  *serviceconfig.ParseResult
	cancel  context.CancelFunc
	done    chan struct{}
}

// ResolveNow does nothing, because changes are pushed.
func (*watcher) ResolveNow(resolver.ResolveNowOptions) {}

func (w *watcher) Close() {
	w.cancel()
	<-w.done
}

func (w *watcher) run(ctx context.Context) {
	defer close(w.done)
	for listed := false; ctx.Err() == nil; pause.For(ctx, retryPause) {
		for update, err := range w.client.WatchInstances(ctx, w.service) {
			if ctx.Err() != nil {
				return
			}
			if err != nil {
				logger.Warningf("%v; retrying", err)
				if !listed {
					w.conn.ReportError(err)
				}
				break
			}
			listed = true
			w.update(update.Instances)
		}
	}
}

func (w *watcher) update(instances []conclave.Instance) {
	state := resolver.State{ServiceConfig: w.config}
	seen := make(map[string]bool)
	for _, i := range usable.Best(instances, rank) {
		if !seen[i.Address] {
			seen[i.Address] = true
			state.Addresses = append(state.Addresses, resolver.Address{Addr: i.Address})
		}
	}
	// gRPC reports an empty list as an error, but applies it. Resolving again would not help.
	if err := w.conn.UpdateState(state); err != nil {
		logger.Warningf("service %q has %d usable instances: %v", w.service, len(state.Addresses), err)
	}
}

func rank(i conclave.Instance) usable.Rank {
	if !isTCP(i.Address) {
		return usable.Never
	}
	return usable.RankOf(i.Status, i.Weight)
}

// isTCP reports whether an address is HOST:PORT. gRPC would dial unix:NAME as a socket on the caller's host.
func isTCP(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil || strings.EqualFold(host, "unix") {
		return false
	}
	number, err := strconv.ParseUint(port, 10, 16)
	return err == nil && number != 0
}
