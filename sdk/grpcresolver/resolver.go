// Package grpcresolver resolves gRPC targets such as conclave:///web to the instances of a service.
// It is separate from the SDK so that only its users link grpc-go.
//
//	conn, err := grpc.NewClient("conclave:///web", grpc.WithResolvers(grpcresolver.New(client)), credentials)
//
// Calls go to the instances as with conclave.Balancer. The target conclave:///web?zone=eu-1&where=version=2 sets its
// Zone and an entry of its Where. While the cluster is unreachable, the last list stays in use.
package grpcresolver

import (
	"context"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/grpclog"
	"google.golang.org/grpc/resolver"

	"github.com/conclavehq/conclave/internal/api/usable"
	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/sdk/internal/balance"
)

// Scheme is the scheme of the targets.
const Scheme = "conclave"

// retryPause is the pause after a watch has failed, such as for lack of a permission.
const retryPause = time.Second

var logger = grpclog.Component("conclave")

// New returns a resolver for the services in the client's namespace. The client needs read permission for
// them, and must stay open as long as the connections.
//
// The resolver supplies a service config that selects its own policy, which uses no proxy. To use another one, dial with
// grpc.WithDisableServiceConfig and grpc.WithDefaultServiceConfig. It then gets the addresses of the best listed instances.
func New(client *conclave.Client) resolver.Builder { return builder{client} }

type builder struct{ client *conclave.Client }

func (builder) Scheme() string { return Scheme }

func (b builder) Build(target resolver.Target, conn resolver.ClientConn, options resolver.BuildOptions) (resolver.Resolver, error) {
	if target.URL.Host != "" || target.Endpoint() == "" {
		return nil, fmt.Errorf("conclave: the target %q is not of the form %s:///SERVICE, with three slashes", target.URL.String(), Scheme)
	}
	filter, err := filterOf(target.URL.RawQuery)
	if err != nil {
		return nil, fmt.Errorf("conclave: the target %q is invalid: %w", target.URL.String(), err)
	}
	if !options.DisableServiceConfig {
		own := &service{source: balance.SourceOf(b.client, target.Endpoint()), filter: filter}
		return delegated{}, conn.UpdateState(resolver.State{ServiceConfig: conn.ParseServiceConfig(policyConfig), Attributes: attributes.New(serviceKey{}, own)})
	}
	ctx, cancel := context.WithCancel(context.Background())
	w := &watcher{client: b.client, service: target.Endpoint(), filter: filter, conn: conn, cancel: cancel, done: make(chan struct{})}
	go w.run(ctx)
	return w, nil
}

// filterOf parses the query of a target.
func filterOf(query string) (balance.Filter, error) {
	values, err := url.ParseQuery(query)
	filter := balance.Filter{Zone: values.Get("zone"), Where: make(map[string]string), Callable: isTCP}
	for _, entry := range values["where"] {
		name, value, found := strings.Cut(entry, "=")
		if filter.Where[name] = value; !found {
			err = fmt.Errorf("where=%s is not of the form where=NAME=VALUE", entry)
		}
	}
	for name := range values {
		if name != "zone" && name != "where" {
			err = fmt.Errorf("%q is neither zone nor where", name)
		}
	}
	return filter, err
}

// delegated is a resolver that leaves the watch to the policy.
type delegated struct{}

func (delegated) ResolveNow(resolver.ResolveNowOptions) {}
func (delegated) Close()                                {}

// watcher passes the instances of a service to the application's policy.
type watcher struct {
	client  *conclave.Client
	service string
	conn    resolver.ClientConn
	filter  balance.Filter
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
	var state resolver.State
	seen := make(map[string]bool)
	for _, i := range usable.Best(instances, w.rank) {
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

func (w *watcher) rank(i conclave.Instance) usable.Rank {
	return w.filter.Rank(usable.RankOf(i.Status, i.Weight), i.Address, i.Zone, i.Metadata)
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
