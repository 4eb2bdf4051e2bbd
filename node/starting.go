package node

import (
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/internal/etcd/boltfile"
)

// founding reports whether a start will convert etcd's data or wait for other founders, which can
// take long.
func founding(dir string) bool {
	has, err := cluster.Inspect(dir)
	_, etcd := boltfile.Database(dir)
	return err == nil && !has.Member && (has.Prepared || etcd)
}

// startCluster finds the members or converts etcd's data, and starts the cluster, which closes
// peers. A founder or a damaged node answers on ports meanwhile.
func (n *Node) startCluster(ctx context.Context, opts *Options, peers, ports []socket) (cfg cluster.Config, err error) {
	dir, err := opts.Settings.Dir()
	stopAnswering := func() {}
	defer func() { stopAnswering() }()
	answer := sync.OnceFunc(func() { stopAnswering = n.answerUnavailable(ports) })
	if err == nil && founding(dir) {
		answer()
		err = nameFounder(&opts.Settings, dir)
	} else if err == nil {
		err = n.discover(ctx, &opts.Settings)
	}
	if err == nil {
		cfg, err = clusterConfig(*opts, peers, n)
	}
	if err == nil {
		err = adoptEtcdData(ctx, cfg, opts.Convert)
	}
	if err != nil {
		closeAll(peers)
		return cfg, err
	}
	cfg.Rebuilding = answer
	n.cluster, err = cluster.Start(ctx, cfg)
	return cfg, err
}

// answerUnavailable answers on ports until stop is called: /livez succeeds and all else fails at
// once, so that supervisors let the node continue and clients try another one.
func (n *Node) answerUnavailable(sockets []socket) (stop func()) {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true) // a gRPC client that cannot connect sends its calls to other nodes
	server := &http.Server{
		Protocols: protocols, ReadHeaderTimeout: 5 * time.Second, IdleTimeout: 5 * time.Second, MaxHeaderBytes: 64 << 10,
		ErrorLog: log.New(io.Discard, "", 0),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/livez" || r.URL.Path == "/livez/serializable_read" {
				_, _ = io.WriteString(w, "ok\n")
				return
			}
			http.Error(w, "this node is converting or rebuilding its data, or waiting for the other founding members of its cluster, or that cluster was replaced; see its log", http.StatusServiceUnavailable)
		}),
	}
	var serving sync.WaitGroup
	var borrowed []*borrowedListener
	for _, s := range sockets {
		if l, ok := s.Listener.(deadlineListener); ok {
			b := &borrowedListener{deadlineListener: l}
			borrowed = append(borrowed, b)
			gate := n.gate(s)
			gate.Protocols, gate.Refused = []string{"http/1.1"}, func(net.Addr, error) {}
			gated := gate.Listener(b)
			serving.Go(func() { _ = server.Serve(gated) })
		}
	}
	return func() {
		_ = server.Close()
		serving.Wait()
		for _, b := range borrowed {
			b.giveBack()
		}
	}
}

type deadlineListener interface {
	net.Listener
	SetDeadline(time.Time) error
}

// borrowedListener accepts connections until it is closed, and leaves its port open.
type borrowedListener struct {
	deadlineListener
	closed    atomic.Bool
	accepting sync.RWMutex
}

// Accept implements net.Listener.
func (b *borrowedListener) Accept() (net.Conn, error) {
	b.accepting.RLock()
	defer b.accepting.RUnlock()
	if b.closed.Load() {
		return nil, net.ErrClosed
	}
	conn, err := b.deadlineListener.Accept()
	if err != nil && b.closed.Load() {
		return nil, net.ErrClosed
	}
	return conn, err
}

// Close implements net.Listener.
func (b *borrowedListener) Close() error {
	if b.closed.Swap(true) {
		return nil
	}
	return b.SetDeadline(time.Unix(1, 0))
}

// giveBack ends the calls of Accept, and makes the port usable by its owner.
func (b *borrowedListener) giveBack() {
	_ = b.Close()
	b.accepting.Lock()
	defer b.accepting.Unlock()
	_ = b.SetDeadline(time.Time{}) // fails only if the port is closed
}
