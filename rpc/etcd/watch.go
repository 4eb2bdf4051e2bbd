package etcd

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// waitingRequests is how many requests of a stream are queued while it is busy.
const waitingRequests = 16

// watchServer is etcd's Watch service.
type watchServer struct {
	*Server
	pb.UnsafeWatchServer
}

var _ pb.WatchServer = watchServer{}

// Watch serves a stream of many watches until the client ends it, the server drains, or the
// node has known no leader for long. One goroutine receives, and this one does everything
// else; see watchStream.
func (s watchServer) Watch(stream pb.Watch_WatchServer) error {
	ctx, where, done, err := s.streaming(stream.Context())
	if err != nil {
		return err
	}
	defer done()
	// Unlike a native watch, this one stays at a slow node: its client would resume it from its last event, which may be compacted.
	w := newWatchStream(ctx, s.Server, where, stream.Send)
	defer w.close()
	requests := make(chan *pb.WatchRequest, waitingRequests)
	received := make(chan error, 1)
	go func() { received <- receive(ctx, stream.Recv, requests) }() // ends with the stream at the latest

	err = w.run(ctx, requests, received)
	var broken brokenStream
	switch {
	case errors.Is(stream.Context().Err(), context.Canceled):
		return rpctypes.ErrGRPCWatchCanceled
	case errors.As(err, &broken):
		return broken.error
	}
	return s.explain(ctx, err)
}

// brokenStream is an error of the stream itself.
type brokenStream struct{ error }

// run serves the stream until ctx is done or the stream fails.
func (w *watchStream) run(ctx context.Context, requests <-chan *pb.WatchRequest, received <-chan error) error {
	quiet := time.NewTicker(w.progressEvery())
	defer quiet.Stop()
	for {
		var err error
		select {
		case req := <-requests:
			err = w.handle(ctx, req)
		case <-w.ready.wake:
			if src := w.ready.take(); src != nil {
				err = w.serve(src)
			}
		case <-quiet.C:
			err = w.notifyProgress()
		case err = <-received:
			received = nil
			if err != nil {
				return brokenStream{err}
			}
		case <-ctx.Done():
			return ctx.Err()
		}
		if err != nil {
			return err
		}
	}
}

// progressEvery returns how often the idle watches of a stream get their progress. It is
// randomized, so that streams that began together do not all send at the same time.
func (s *Server) progressEvery() time.Duration {
	every := s.config.ProgressEvery
	return every + rand.N(every/10+1)
}

// handle carries out a request.
func (w *watchStream) handle(ctx context.Context, req *pb.WatchRequest) error {
	switch r := req.GetRequestUnion().(type) {
	case *pb.WatchRequest_CreateRequest:
		if r.CreateRequest != nil {
			return w.create(ctx, r.CreateRequest)
		}
	case *pb.WatchRequest_CancelRequest:
		if r.CancelRequest != nil {
			return w.cancel(ctx, r.CancelRequest.GetWatchId())
		}
	case *pb.WatchRequest_ProgressRequest:
		return w.tellProgress()
	}
	return nil // like etcd, ignore what is not known
}
