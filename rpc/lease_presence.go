package rpc

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/api/leases"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/rpc/apierror"
	"github.com/conclavehq/conclave/rpc/internal/translate"
)

// maxHeartbeat is below the usual idle timeouts of proxies, which would cut both streams of a session at once.
const maxHeartbeat = 10 * time.Second

func (c *check) presence(p *conclavev1.Presence) {
	switch {
	case p == nil:
		return
	case p.GetId() == 0:
		c.invalid("presence.id", "is required: a random number that both streams of the session share")
	case p.GetIndex() >= leases.Streams:
		c.invalid("presence.index", "must be 0 or 1, not %d", p.GetIndex())
	case p.GetNumber() == 0:
		c.invalid("presence.number", "is required: 1 for the first stream at this index, and higher for each later one")
	case p.GetReleaseOnDisconnect() == nil:
		c.invalid("presence.release_on_disconnect", "is required: %d ms to half the TTL", leases.MinGraceMs)
	}
	c.duration("presence.release_on_disconnect", p.GetReleaseOnDisconnect(), leases.MinGraceMs*time.Millisecond, maxTTL/2)
	c.text("presence.avoid_node", p.GetAvoidNode(), maxTextBytes)
}

// attachments caches this node's confirmation, because every heartbeat repeats it.
type attachments struct {
	mu   sync.Mutex
	last *conclavev1.Attachment
	read time.Time
}

// attachment returns the confirmation of a presence stream. The caller must not modify it.
func (s *core) attachment() *conclavev1.Attachment {
	cache := &s.attachments
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if cache.last == nil || time.Since(cache.read) > time.Second {
		status := s.cluster.Status()
		cache.last = &conclavev1.Attachment{Node: status.Name, OnlyNode: len(status.Members)+len(status.Unstarted) == 1, ClusterId: s.clusterID}
		cache.read = time.Now()
	}
	return cache.last
}

// avoided reports whether a presence stream asks for another node than this one.
func (s *core) avoided(p *conclavev1.Presence) bool {
	if p.GetAvoidNode() == "" {
		return false
	}
	self := s.attachment()
	return p.GetAvoidNode() == self.GetNode() && !self.GetOnlyNode()
}

// attachedBefore reports whether this node's replica knows of an earlier presence stream of a session.
func (s *core) attachedBefore(ctx context.Context, req *conclavev1.WatchLeaseRequest) bool {
	where, err := s.cluster.Namespace(ctx, req.GetNamespace())
	if err != nil {
		return false
	}
	answer, err := s.ask(ctx, where, local, &queryv1.Query{Body: &queryv1.Query_GetLease{GetLease: &queryv1.GetLease{LeaseId: req.GetLeaseId()}}})
	return err == nil && answer.GetGetLease().GetLease().GetGraceMs() > 0
}

// servePresence attaches the stream to its session, and reports it when the client's side closes it.
func (w *leaseWatch) servePresence(ctx context.Context, p *conclavev1.Presence) error {
	stream := &logv1.PresenceStream{PresenceId: p.GetId(), Index: p.GetIndex(), Number: p.GetNumber(), StreamId: rand.Uint64()}
	attach := &logv1.Command{NamespaceId: w.where.ID, Body: &logv1.Command_RenewLease{RenewLease: &logv1.RenewLease{
		LeaseId: w.leaseID, Attach: stream, GraceMs: translate.Millis(p.GetReleaseOnDisconnect()),
	}}}
	result, err := w.cluster.Propose(ctx, w.where.Shard, attach) // it sets attach.User
	result, err = apierror.Decided(ctx, result, err)
	switch _, rejected := errors.AsType[*api.RefusedError](err); {
	case rejected:
		return err
	case err == nil:
		w.heartbeat = min(time.Duration(result.GetRenewLease().GetTtlMs())*time.Millisecond/3, maxHeartbeat)
		if err = w.confirm(); err == nil {
			err = w.follow(ctx)
		}
	}
	if err == nil || !w.closedByClient(ctx) {
		return err
	}
	w.presence.Await(w.presence.Report(w.where, &logv1.DetachStream{LeaseId: w.leaseID, Stream: stream, User: attach.GetUser()}))
	// A client that has closed only one direction still reads this. Another reason would tell it that nothing was reported.
	return apierror.From(api.ErrOutcomeUnknown).EndedBy(ctx)
}

func (w *leaseWatch) confirm() error {
	return w.send(&conclavev1.WatchLeaseResponse{Attached: w.attachment()})
}

// closedByClient reports whether the client's side has ended the stream. It has not if this node is
// stopping or aside, has no leader, or has timed out the request or the connection.
func (w *leaseWatch) closedByClient(ctx context.Context) bool {
	cause := context.Cause(ctx)
	return (errors.Is(cause, context.Canceled) || cause == nil && w.sendFailed) && connectionOf(ctx).EndedByPeer() && w.edge.Aside() == nil
}
