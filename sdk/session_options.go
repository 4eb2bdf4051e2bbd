package conclave

import (
	"cmp"
	"os"
	"path/filepath"
	"time"

	"github.com/conclavehq/conclave/internal/api/leases"
	conclavev1 "github.com/conclavehq/conclave/proto/gen/conclave/v1"
	"github.com/conclavehq/conclave/sdk/internal/worker"
)

// ttlDefault is several times as long as a failover of the service takes.
const ttlDefault = 10 * time.Second

// SessionOption configures a session. Options: WithGrace, WithIdentity,
// WithLabels, WithLeaseID, WithPurpose, WithReleaseOnDisconnect and WithTTL.
//
// A call that takes no session also accepts them, for the session that the client opens. Calls with the
// same options share one.
type SessionOption interface {
	BarrierOption
	CampaignOption
	GroupOption
	MutexOption
	RegisterOption
	WorkOption
	applySession(*sessionConfig)
}

type sessionConfig struct {
	ttl   time.Duration
	grace time.Duration
	id    LeaseID
	card  *conclavev1.Card
	// disconnect is nil if the client's default applies.
	disconnect *time.Duration
}

type sessionOptionFunc func(*sessionConfig)

func (f sessionOptionFunc) applySession(cfg *sessionConfig)   { f(cfg) }
func (f sessionOptionFunc) applyBarrier(b *Barrier)           { b.opens = append(b.opens, f) }
func (f sessionOptionFunc) applyCampaign(cfg *campaign)       { cfg.opens = append(cfg.opens, f) }
func (f sessionOptionFunc) applyGroup(g *Group)               { g.opens = append(g.opens, f) }
func (f sessionOptionFunc) applyMutex(m *Mutex)               { m.opens = append(m.opens, f) }
func (f sessionOptionFunc) applyRegister(cfg *registerConfig) { cfg.opens = append(cfg.opens, f) }
func (f sessionOptionFunc) applyWork(cfg *workConfig)         { cfg.opens = append(cfg.opens, f) }

// newSessionConfig applies opts to the defaults, which describe this process.
func newSessionConfig(opts []SessionOption) *sessionConfig {
	host, err := os.Hostname()
	if err != nil {
		host = "" // the identity is enough
	}
	cfg := &sessionConfig{ttl: ttlDefault, card: &conclavev1.Card{
		Identity: filepath.Base(os.Args[0]),
		Host:     host,
		Pid:      int64(os.Getpid()),
	}}
	for _, opt := range opts {
		opt.applySession(cfg)
	}
	return cfg
}

// WithTTL sets how long the service keeps the session without a renewal: 100 ms
// to 24 h. A shorter TTL frees the holds of a dead process sooner, but leaves
// less time to survive a failover of the service. Default: 10 s.
func WithTTL(ttl time.Duration) SessionOption {
	return sessionOptionFunc(func(cfg *sessionConfig) { cfg.ttl = ttl })
}

// WithGrace gives the application time to stop before the session's grants pass to others: if no
// renewal is acknowledged, the contexts end d, but at most a quarter of the TTL, before the service's
// deadline. A longer grace leaves less time to survive a failover. Default: a tenth of the TTL, at
// most 1 s. For clock drift, they end earlier by another 1 % of the part of the TTL above 90 s.
func WithGrace(d time.Duration) SessionOption {
	return sessionOptionFunc(func(cfg *sessionConfig) { cfg.grace = d })
}

// WithIdentity sets the name that others see for the session, e.g. "worker-7"; up
// to 256 bytes. Default: the name of the program.
func WithIdentity(identity string) SessionOption {
	return sessionOptionFunc(func(cfg *sessionConfig) { cfg.card.Identity = identity })
}

// WithLabels adds labels to the session's owner metadata. By default there are none.
func WithLabels(labels map[string]string) SessionOption {
	return sessionOptionFunc(func(cfg *sessionConfig) { cfg.card.Labels = labels })
}

// WithLeaseID requests a lease ID instead of letting the service choose. The
// grant fails with ErrLeaseExists if the ID is taken. If a lost session of this
// client has the ID and still holds something, NewSession waits for its expiry.
func WithLeaseID(id LeaseID) SessionOption {
	return sessionOptionFunc(func(cfg *sessionConfig) { cfg.id = id })
}

// PurposeOption is an option of sessions, mutexes, campaigns and claims.
type PurposeOption interface {
	SessionOption
	ClaimOption
}

// WithPurpose sets the purpose of a session, hold, candidacy or claim, e.g.
// "invoice run 2026-11". It defaults to the session's purpose, which defaults to
// empty.
func WithPurpose(purpose string) PurposeOption {
	return purposeOption{func(cfg *sessionConfig) { cfg.card.Purpose = purpose }, purpose}
}

type purposeOption struct {
	sessionOptionFunc
	purpose string
}

func (p purposeOption) applyMutex(m *Mutex)            { m.purpose = p.purpose }
func (p purposeOption) applyCampaign(cfg *campaign)    { cfg.purpose = p.purpose }
func (p purposeOption) applyClaim(cfg *worker.Options) { cfg.Purpose = p.purpose }
func (p purposeOption) applyWork(cfg *workConfig)      { p.applyClaim(&cfg.claim) }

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
func WithReleaseOnDisconnect(d time.Duration) DisconnectOption {
	return disconnectOption{func(cfg *sessionConfig) { cfg.disconnect = &d }, d}
}

type disconnectOption struct {
	sessionOptionFunc
	grace time.Duration
}

func (d disconnectOption) apply(cfg *config) { cfg.disconnect = d.grace }

// disconnectGrace returns the grace period of a new session, or 0 if it has none.
func (c *Client) disconnectGrace(cfg *sessionConfig) (time.Duration, error) {
	grace, most := *cmp.Or(cfg.disconnect, &c.disconnect), cmp.Or(cfg.ttl, ttlDefault)/2
	if grace != 0 && (grace < minDisconnectGrace || grace > most) {
		return 0, invalidf("WithReleaseOnDisconnect must be from %v to half the TTL (%v), not %v", minDisconnectGrace, most, grace)
	}
	return grace.Truncate(time.Millisecond), nil
}
