package reader

import (
	"context"
	"errors"
	"time"

	"connectrpc.com/connect"

	"github.com/conclavehq/conclave/cluster/internal/peer/peers"
	"github.com/conclavehq/conclave/cluster/internal/raft/replica"
	"github.com/conclavehq/conclave/internal/api/condition"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// checkPause is how often a stream checks that its replica is still usable.
const checkPause = 100 * time.Millisecond

// lastResortFor is how long a stream lasts that begins at a node that has given way. Its reader could not reach
// the leader, or did not know it yet.
const lastResortFor = 3 * time.Second

var errTooSlow = connect.NewError(connect.CodeResourceExhausted, errors.New("the events were not read in time"))

// Follow implements ReplicaService.
func (s *Server) Follow(ctx context.Context, stream *connect.BidiStream[peerv1.FollowRequest, peerv1.FollowResponse]) error {
	first, err := stream.Receive()
	if err != nil {
		return err
	}
	r, err := s.open(ctx, first.GetShardId(), first.GetMinIndex(), true)
	if err != nil {
		return err
	}
	source, _ := r.Feed()
	if s.isolated(r) {
		return errNoReplica
	}
	out := newOutbox(first.GetKeyNamespaces())
	defer source.Relay(out)()
	go func() { // the server ends Receive when this call returns
		for next, err := stream.Receive(); err == nil; next, err = stream.Receive() {
			out.want(next.GetKeyNamespaces())
		}
	}()

	ticker := time.NewTicker(checkPause)
	defer ticker.Stop()
	var lastResortEnds time.Time
	if s.gaveWay(r) {
		lastResortEnds = time.Now().Add(lastResortFor)
	}
	for {
		select {
		case <-out.filled:
			response, err := out.take()
			if err != nil {
				return err
			}
			response.Position = encodePosition(r)
			if err := stream.Send(response); err != nil {
				return err
			}
		case <-ticker.C:
			if !s.usable(r) || s.isolated(r) || s.gaveWay(r) && time.Now().After(lastResortEnds) {
				return errNoReplica
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// gaveWay reports whether this node is unwell and another one leads the shard. That one has its events sooner.
func (s *Server) gaveWay(r *replica.Replica) bool {
	info, _ := r.Leadership()
	return s.Condition() != condition.Well && info.Leader != 0 && info.Leader != r.ID()
}

// isolated reports whether a replica is stale, or has known no leader for so long that the others may have one.
func (s *Server) isolated(r *replica.Replica) bool {
	info, _ := r.Leadership()
	return info.Leader == 0 && time.Since(r.LeaderLost()) > 2*s.ElectionTimeout || s.Stale(r.Shard())
}

// Stream is the events of another node's replica.
type Stream struct {
	stream *connect.BidiStreamForClientSimple[peerv1.FollowRequest, peerv1.FollowResponse]
}

// followRemote opens a stream that begins at or after a log index. Cancel ctx before Close.
func followRemote(ctx context.Context, from *peers.Peer, shard, index uint64, keys []uint32) (*Stream, error) {
	stream, err := from.Replicas().Follow(ctx)
	if err != nil {
		return nil, err
	}
	s := &Stream{stream}
	if err := stream.Send(&peerv1.FollowRequest{ShardId: shard, MinIndex: index, KeyNamespaces: keys}); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Want sets the namespaces whose key events are needed. Until that takes effect, their subscriptions
// are told to read the history. It may be called concurrently with Receive.
func (s *Stream) Want(keys []uint32) error {
	return s.stream.Send(&peerv1.FollowRequest{KeyNamespaces: keys})
}

// Receive waits for the next publications. It calls note with their position, and then passes them to
// a sink.
func (s *Stream) Receive(note func(*peerv1.Position), to feed.Sink) error {
	response, err := s.stream.Receive()
	if err != nil {
		return err
	}
	note(response.GetPosition())
	for _, p := range response.GetPublications() {
		if err := publish(p, to); err != nil {
			return err
		}
	}
	return nil
}

// Close ends a concurrent Receive and releases the stream. Canceling its context is not enough while
// net/http waits for the next request.
func (s *Stream) Close() { _, _ = s.stream.CloseRequest(), s.stream.CloseResponse() }

func publish(p *peerv1.Publication, to feed.Sink) error {
	progress := make([]feed.Progress, len(p.GetProgress()))
	for i, ns := range p.GetProgress() {
		progress[i] = feed.Progress{Namespace: ns.GetNamespaceId(), Revision: ns.GetRevision(), KeysUntold: ns.GetKeysOmitted()}
	}
	switch {
	case p.GetRestart():
		to.Reset(progress, p.GetIndex())
		return nil
	case p.GetDroppedNamespaceId() != 0:
		to.ResetNamespace(p.GetDroppedNamespaceId())
		return nil
	}
	events := make([]*queryv1.Event, len(p.GetEvents()))
	for i, encoded := range p.GetEvents() {
		events[i] = new(queryv1.Event)
		if err := events[i].UnmarshalVT(encoded); err != nil {
			return err
		}
	}
	var omitted []feed.Filter
	for _, keys := range p.GetOmitted() {
		omitted = append(omitted, feed.KV(keys.GetNamespaceId(), keys.GetKey(), keys.GetRangeEnd()))
	}
	to.PublishExcept(omitted, events, progress, p.GetIndex())
	return nil
}
