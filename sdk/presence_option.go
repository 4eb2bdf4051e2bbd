package conclave

import (
	"cmp"
	"context"
	"time"

	"github.com/conclavehq/conclave/internal/leases"
	"github.com/conclavehq/conclave/internal/procedures"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
)

const minDisconnectGrace = leases.MinGraceMs * time.Millisecond

// DisconnectOption is an option of a session, or of a client for all of its sessions.
type DisconnectOption interface {
	Option
	SessionOption
}

// WithReleaseOnDisconnect makes a session expire once its connections to the cluster have been closed for the
// grace period d, from 50 ms to half the TTL. The locks, terms, partitions, jobs and instances of a killed process
// then pass on after d instead of the TTL. Pauses and partitions close no connection, so the TTL still applies to
// them. Use 100 ms for direct connections. Behind a proxy, use at least 1 s, and more than its restart takes.
//
// The session keeps streams to two nodes. If both break, and neither is replaced within three quarters of d, it ends with
// ErrSessionExpired. Its code then has an eighth of d to stop, even with WithGrace. A process that is paused
// meanwhile, or whose ends of the connections stay open, may learn of the loss after the next holder has started.
//
// Given to Dial, it is the default for the client's sessions. It has no effect on GrantLease and AttachSession, and
// AttachSession cannot take such a session over. Default: 0, which turns it off.
func WithReleaseOnDisconnect(d time.Duration) DisconnectOption { return disconnectOption(d) }

type disconnectOption time.Duration

func (d disconnectOption) apply(cfg *config)               { cfg.disconnect = time.Duration(d) }
func (d disconnectOption) applySession(cfg *sessionConfig) { cfg.disconnect = new(time.Duration(d)) }
func (disconnectOption) runOption()                        {}

// disconnectGrace returns the grace period of a new session, or 0 if it has none.
func (c *Client) disconnectGrace(cfg *sessionConfig) (time.Duration, error) {
	grace, most := *cmp.Or(cfg.disconnect, &c.presences.grace), cmp.Or(cfg.ttl, ttlDefault)/2
	if grace != 0 && (grace < minDisconnectGrace || grace > most) {
		return 0, invalid("WithReleaseOnDisconnect must be from %v to half the TTL (%v), not %v", minDisconnectGrace, most, grace)
	}
	return grace.Truncate(time.Millisecond), nil
}

// checkTransferable rejects a lease with presence streams. It expires when another client's connections
// close, which this client would not notice in time.
func (c *Client) checkTransferable(ctx context.Context, id LeaseID) error {
	res, err := read(ctx, c, procedures.GetLease, &conclavev1.GetLeaseRequest{Namespace: c.namespaceAddress(), LeaseId: int64(id)})
	if res.GetLease().GetReleaseOnDisconnect().AsDuration() > 0 {
		return &Error{Reason: reasonWrongState, Message: "the session ends with the connections of the client that opened it; " +
			"open it without release_on_disconnect to hand it over"}
	}
	return err
}

// disconnected returns the cause of a session that was lost by a disconnect.
func disconnected(detail string) *Error {
	return &Error{Reason: reasonSessionExpired, Message: "the session expired because it was disconnected: " + detail}
}

// lostByDisconnect records such a loss of a session that the service may still have, and returns its cause.
func (s *Session) lostByDisconnect(detail string) *Error {
	cause := disconnected(detail)
	s.client.log.Warn(cause.Message, "session", s.id)
	s.client.lapsed.add(s.id, s.card)
	return cause
}
