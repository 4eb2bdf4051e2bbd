package etcd

import (
	"context"
	"errors"
	"io"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/rpc/internal/leaders"
)

// streaming returns the namespace and the context of a stream. The context is also done
// when the server drains, the node steps aside, or the shard is stale or has long had no leader.
// Its cause then makes clients use another node, except that those that require a leader get
// etcd's error if there is none. It is also done when the user is mapped to another namespace.
// The caller must call done.
func (s *Server) streaming(ctx context.Context) (_ context.Context, _ api.Namespace, done func(), _ error) {
	where, err := s.where(ctx)
	if err != nil {
		return nil, where, nil, s.explain(ctx, err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	lost := s.leaders.Lost(where.Shard)
	led := context.AfterFunc(lost, func() {
		if wantsLeader(ctx) && !errors.Is(context.Cause(lost), leaders.ErrStale) {
			cancel(rpctypes.ErrGRPCNoLeader) // etcd's client does not resume a watch after this
		}
		cancel(rpctypes.ErrGRPCUnhealthy)
	})
	serving := context.AfterFunc(s.serving.Period(), func() { cancel(rpctypes.ErrGRPCStopped) })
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
