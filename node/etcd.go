package node

import (
	"context"
	"fmt"
	"net/http"

	"github.com/conclavehq/conclave/internal/config"
	"github.com/conclavehq/conclave/rpc/etcd"
	"github.com/conclavehq/conclave/rpc/etcdv2"
)

// etcdPort serves etcd's clients as etcd does. Without URLs in the settings, it is not open, but the client port serves them, too.
type etcdPort struct {
	sockets []socket
	api     *etcd.Server
	// older is the v2 API, served on the listeners and the client port.
	older *etcdv2.Server
}

func listenEtcd(ctx context.Context, opts Options) ([]socket, error) {
	if opts.Settings.ListenEtcdURLs == "" {
		return nil, nil
	}
	sockets, err := listen(ctx, opts, "--listen-etcd-urls", opts.Settings.ListenEtcdURLs)
	if err != nil {
		return nil, fmt.Errorf("%w, or '' to serve etcd's API only on the client port", err)
	}
	return sockets, nil
}

// open creates the APIs for a running cluster.
func (p *etcdPort) open(n *Node, opts Options) (err error) {
	c := n.rights.Guard
	space, err := openScratch(&opts.Settings)
	if err != nil {
		return err
	}
	p.api, err = etcd.New(etcd.Config{
		Cluster:   c,
		Rights:    c,
		Condition: n.cluster.Condition,
		Namespace: opts.Settings.EtcdNamespace,
		Log:       opts.Log,

		ProgressEvery: opts.Settings.WatchProgressNotifyInterval,
		Budget:        n.clients,
		RangeBytes:    n.buffers.budget.Range,
		Tuning:        tuning(&opts.Settings.Etcd),
		Scratch:       func(bytes int64) (string, error) { return space.make(n, bytes) },
		Size:          func() (total, deleted int64) { return n.cluster.StateBytes(), n.cluster.DeletedBytes() },
		Placement:     n.cluster.Governor().Placement,
		Usage:         n.cluster.NamespaceUsage,
		Quota:         max(0, opts.Settings.QuotaBackendBytes),
	})
	if err != nil {
		return err
	}
	p.older = etcdv2.New(etcdv2.Config{
		Cluster:   c,
		Rights:    c,
		Condition: n.cluster.Condition,
		Guarded:   c.Enabled,
		Namespace: opts.Settings.EtcdNamespace,
		Log:       opts.Log,

		OnEtcdPort: p.api.OnEtcdPort,
		RangeBytes: n.buffers.budget.Range,
	})
	return nil
}

func tuning(s *config.Etcd) etcd.Tuning {
	return etcd.Tuning{
		MaxTxnOps:         s.MaxTxnOps,
		MaxRequestBytes:   s.MaxRequestBytes,
		MaxStreams:        s.MaxConcurrentStreams,
		KeepaliveMinTime:  s.KeepaliveMinTime,
		KeepaliveInterval: s.KeepaliveInterval,
		KeepaliveTimeout:  s.KeepaliveTimeout,
		NoGateway:         !s.EnableGateway,
	}
}

// mount serves both APIs on the client port.
func (p *etcdPort) mount(mux *http.ServeMux) {
	p.api.Mount(mux)
	p.older.Mount(mux)
}

// drain ends the streams of both APIs and waits for them.
func (p *etcdPort) drain() {
	p.api.Drain()
	p.older.Drain()
}

// serve serves ports in the background.
func (p *etcdPort) serve(n *Node, sockets ...socket) {
	for _, s := range sockets {
		n.serving.Go(func() {
			if err := p.api.Serve(s, n.gate(s), n.http); err != nil {
				n.fail(fmt.Errorf("the etcd port %s failed: %w", s.Addr(), err))
			}
		})
	}
}
