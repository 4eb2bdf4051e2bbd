package etcd

import (
	"context"
	"errors"
	"io"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/conclavehq/conclave/cluster"
)

// streaming returns the namespace and the context of a stream. The context is also done
// when the server drains and when this node has known no leader for long. Its cause is then
// etcd's error for clients that require a leader, and for others one that makes them use
// another node. It is also done when the user is mapped to another namespace. The caller
// must call done.
func (s *Server) streaming(ctx context.Context) (_ context.Context, _ cluster.Namespace, done func(), _ error) {
	where, err := s.where(ctx)
	if err != nil {
		return nil, where, nil, s.explain(ctx, err)
	}
	leaderless := rpctypes.ErrGRPCUnhealthy
	if wantsLeader(ctx) {
		leaderless = rpctypes.ErrGRPCNoLeader
	}
	ctx, cancel := context.WithCancelCause(ctx)
	led := context.AfterFunc(s.leaders.Lost(where.Shard), func() { cancel(leaderless) })
	serving := context.AfterFunc(s.draining, func() { cancel(rpctypes.ErrGRPCStopped) })
	if s.config.Rights != nil {
		go func() { // ends with ctx
			if s.config.Rights.Remapped(ctx) != nil {
				// Clients do not retry this error. A watch must not resume in another namespace.
				cancel(rpctypes.ErrGRPCPermissionDenied)
			}
		}()
	}
	return ctx, where, func() {
		led()
		serving()
		cancel(nil)
	}, nil
}

// receive forwards the requests of a stream until ctx is done. It returns nil if the client
// stops sending, since it may still listen.
func receive[Req any](ctx context.Context, next func() (*Req, error), requests chan<- *Req) error {
	for {
		req, err := next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case requests <- req:
		case <-ctx.Done():
			return nil
		}
	}
}
