package node

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/net/listener"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
)

// monitoring are the paths of the port for monitoring: whoever reaches it sees nothing else.
var monitoring = []string{"/metrics", "/health", "/livez", "/livez/{check}", "/readyz", "/readyz/{check}", "/version"}

// monitorPort serves metrics and health without what the client port asks for, such as a
// client certificate. Without URLs in the settings, it is not open.
type monitorPort struct {
	sockets []socket
	bare    []socket // the same ports, whose Accept does not retry
	http    *http.Server
}

func openMonitoring(ctx context.Context, opts Options) (m monitorPort, err error) {
	m.http = &http.Server{ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 2 * time.Minute, MaxHeaderBytes: 64 << 10}
	if urls := opts.Settings.ListenMetricsURLs; urls != "" {
		m.sockets, err = listen(ctx, opts, "--listen-metrics-urls", urls)
	}
	m.bare = slices.Clone(m.sockets)
	for i := range m.sockets {
		m.sockets[i].Listener = listener.Retrying(m.sockets[i].Listener, acceptFailed(opts.Log))
	}
	return m, err
}

// answer has the port answer with the pages of the client port.
func (m *monitorPort) answer(pages http.Handler) {
	mux := http.NewServeMux()
	for _, path := range monitoring {
		mux.Handle("GET "+path, pages)
	}
	m.http.Handler = mux
	m.http.BaseContext = func(net.Listener) context.Context {
		return context.WithValue(context.Background(), monitorPortKey{}, true)
	}
}

type monitorPortKey struct{}

// onMonitorPort reports whether a request arrived on the port for monitoring.
func onMonitorPort(ctx context.Context) bool { return ctx.Value(monitorPortKey{}) != nil }

// isStranger reports whether a request has reached the metrics port, but could not reach a client port.
// That matters while authentication is disabled, because every client then sees everything.
func (n *Node) isStranger(r *http.Request) bool {
	if !onMonitorPort(r.Context()) || n.rights.Enabled() || n.open.anyClient {
		return false
	}
	if n.rights.certificates {
		return r.TLS == nil || len(r.TLS.PeerCertificates) == 0
	}
	from, err := netip.ParseAddrPort(r.RemoteAddr) // a Unix socket has none
	return err == nil && !from.Addr().Unmap().IsLoopback()
}

// probeRead is the read behind /livez and /readyz. A node that is starting or joining is alive,
// although its replicas may not be open yet.
func (n *Node) probeRead(ctx context.Context, read api.ReadOptions) error {
	select {
	case <-n.ready:
		return n.cluster.ReadShards(ctx, read)
	default:
		return nil // problems keeps it unready
	}
}

// probeSystem is the read behind /readyz with placement.
func (n *Node) probeSystem(ctx context.Context) error {
	select {
	case <-n.ready:
		_, err := n.cluster.Query(ctx, api.SystemShard, api.ReadOptions{}, &queryv1.Query{Body: &queryv1.Query_GetHead{GetHead: &queryv1.GetHead{}}})
		return err
	default:
		return nil // problems keeps it unready
	}
}
