package auth

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/conclavehq/conclave/cluster"
	"github.com/conclavehq/conclave/cluster/api"
	"github.com/conclavehq/conclave/internal/security/oidc"
	logv1 "github.com/conclavehq/conclave/proto/gen/conclave/log/v1"
	peerv1 "github.com/conclavehq/conclave/proto/gen/conclave/peer/v1"
	queryv1 "github.com/conclavehq/conclave/proto/gen/conclave/query/v1"
	"github.com/conclavehq/conclave/statemachine/entry"
	"github.com/conclavehq/conclave/statemachine/feed"
)

// Config has the settings of a Guard.
type Config struct {
	// Audit gets what happens; may be nil.
	Audit *Audit
	// TokenTTL is how long a login lasts without JWTs.
	TokenTTL time.Duration
	// BcryptCost is that of new passwords.
	BcryptCost int
	// Time returns the range of the time on all nodes. Tokens are issued by the latest and checked by the
	// earliest, so that each node accepts a new one. Default: the system clock.
	Time func() (earliest, latest time.Time)
	// JWTs may be nil.
	JWTs *JWTs
	// Issuers verify ID tokens; may be nil.
	Issuers oidc.Issuers
	// Required permits clients nothing while authentication is disabled; see AwaitRequired.
	Required bool
	// OnlyAuthenticated is Required, except that the node does not enable authentication itself.
	OnlyAuthenticated bool
	// OpenPorts are those of this node; may be nil.
	OpenPorts *peerv1.OpenPorts
	// IsPeer reports whether a client's certificate is that of a peer; may be nil.
	IsPeer func(*x509.Certificate) bool
	// IgnoreCertificates is set in etcd mode without --client-cert-auth, where etcd has no users
	// by certificate; see certificate.ignored.
	IgnoreCertificates bool
	Log                zerolog.Logger
}

// Guard has the methods of a cluster that a node's APIs use, and carries out what the caller
// in the context may do. It is safe for concurrent use.
type Guard struct {
	cluster *cluster.Cluster
	cfg     Config
	log     zerolog.Logger
	audit   *Audit
	// unidentified logs certificates that identify no user.
	unidentified zerolog.Logger
	logins       *logins
	// passwords are those of requests with basic authentication.
	passwords remembered
	recent    recent

	table atomic.Pointer[table]
	// loading is held while the table is replaced, so that no older one follows a newer.
	loading sync.Mutex
	// settled is the floor of the rights up to which this node has looked for places in line that
	// nobody has a right to.
	settled atomic.Uint64
}

// NewGuard returns a Guard that knows no users until Follow.
func NewGuard(c *cluster.Cluster, cfg Config) *Guard {
	if cfg.Time == nil {
		cfg.Time = func() (earliest, latest time.Time) { return time.Now(), time.Now() }
	}
	g := &Guard{cluster: c, cfg: cfg, log: cfg.Log, audit: cfg.Audit, logins: newLogins(cfg.BcryptCost)}
	g.unidentified = cfg.Log.Sample(&zerolog.BurstSampler{Burst: 5, Period: 10 * time.Second})
	g.publish(newTable(&queryv1.Rights{}))
	return g
}

// Follow keeps the copy of the rights up to date until ctx is done.
func (g *Guard) Follow(ctx context.Context) {
	changes, err := g.cluster.Subscribe(ctx, api.SystemShard, feed.System())
	if err != nil {
		g.log.Error().Err(err).Msg("cannot watch users and roles for changes")
		return
	}
	defer changes.Close()
	for {
		if err := g.load(ctx, api.ReadOptions{Serializable: true}); err != nil && ctx.Err() == nil {
			g.log.Warn().Err(err).Msg("cannot read the users and roles")
		}
		if _, err := changes.Next(ctx); ctx.Err() != nil || errors.Is(err, feed.ErrClosed) {
			return
		}
	}
}

// load replaces the table if there is a newer one.
func (g *Guard) load(ctx context.Context, read api.ReadOptions) error {
	known := g.table.Load()
	rights, err := g.cluster.Tables().Rights(ctx, read, &queryv1.GetRights{Known: known.GetRevision(), KnownEnabled: known.GetEnabled()})
	if err != nil || rights.GetSame() {
		return err
	}
	g.loading.Lock()
	defer g.loading.Unlock()
	now := g.table.Load()
	if rights.GetRevision() < now.GetRevision() || rights.GetRevision() == now.GetRevision() && now.GetEnabled() {
		return nil // another call has read it later
	}
	if rights.GetChanges() { // since a revision that is not after now's
		g.publish(now.after(rights))
	} else {
		g.publish(newTable(rights))
	}
	close(now.replaced)
	return nil
}

// publish makes a new table the current one.
func (g *Guard) publish(t *table) {
	t.required = g.cfg.Required || g.cfg.OnlyAuthenticated
	g.table.Store(t)
}

// latest returns the table as it is after everything that was acknowledged before the call.
func (g *Guard) latest(ctx context.Context) (*table, error) {
	if err := g.load(ctx, api.ReadOptions{}); err != nil {
		return nil, err
	}
	return g.table.Load(), nil
}

// decide runs a decision on the table that the node has and, if that denies something, again
// on the latest: what was granted a moment ago on another node counts here, too. If there are
// later rights that the node cannot read, it permits nothing. A denial that it cannot confirm
// becomes a retryable error, because clients treat a denial as final.
func (g *Guard) decide(ctx context.Context, decision func(*table) *logv1.Refusal) (*table, *logv1.Refusal) {
	t, refusal, current := g.evaluate(ctx, decision)
	if refusal != nil && current {
		g.refused(ctx, t, refusal)
	}
	return t, refusal
}

// evaluate is decide without the audit record. current is false if the latest table was needed, but
// could not be read.
func (g *Guard) evaluate(ctx context.Context, decision func(*table) *logv1.Refusal) (t *table, refusal *logv1.Refusal, current bool) {
	t = g.table.Load()
	refusal = decision(t)
	if refusal == nil && !t.behind(g.cluster.Floor(api.SystemShard)) {
		return t, nil, true
	}
	now, err := g.latest(ctx)
	if err != nil {
		if refusal == nil || callerOf(ctx).hasCredentials() {
			refusal = &logv1.Refusal{Reason: logv1.Reason_REASON_STALE_RIGHTS, Detail: "this node cannot read the latest permissions"}
		}
		return t, refusal, false
	}
	if now != t {
		refusal = decision(now)
	}
	return now, refusal, true
}

// allow decides whether the caller has some rights in a namespace.
func (t *table) allow(ctx context.Context, namespace uint32, needs func(found func(entry.Need))) (*user, *logv1.Refusal) {
	if t.closed() {
		return t.allowClosed(ctx)
	}
	if !t.GetEnabled() {
		return theNode, nil
	}
	u, refusal := t.who(ctx)
	if refusal == nil {
		refusal = u.checkMapping(ctx)
	}
	if refusal != nil {
		return nil, refusal
	}
	check := func(need entry.Need) {
		if refusal == nil && !u.may(namespace, need) {
			refusal = denied(u, need)
		}
	}
	needs(check)
	waited(ctx, check)
	return u, refusal
}

// require returns the latest table if the caller has a right by it. What it is for has no stamp,
// or is not done by a command at all.
func (g *Guard) require(ctx context.Context, need entry.Need) (*table, error) {
	t, err := g.latest(ctx)
	if err != nil {
		return nil, err
	}
	if _, refusal := t.allow(ctx, 0, func(found func(entry.Need)) { found(need) }); refusal != nil {
		g.refused(ctx, t, refusal)
		return nil, &api.RefusedError{Refusal: refusal}
	}
	return t, nil
}

// denied says which permission a user lacks.
func denied(u *user, need entry.Need) *logv1.Refusal {
	detail := fmt.Sprintf("user %q may not ", u.GetName())
	if need.Thing == logv1.Thing_THING_BACKUP {
		return &logv1.Refusal{Reason: logv1.Reason_REASON_PERMISSION_DENIED, Detail: detail + "save backups, which requires the permission `read backup` or `admin cluster`"}
	}
	thing := strings.ToLower(strings.TrimPrefix(need.Thing.String(), "THING_"))
	switch right := strings.ToLower(strings.TrimPrefix(need.Right.String(), "RIGHT_")); right {
	case "admin":
		detail += "administer "
	case "read_write":
		detail += "read and write "
	case "user":
		return &logv1.Refusal{Reason: logv1.Reason_REASON_PERMISSION_DENIED, Detail: fmt.Sprintf("user %q has no permission in this namespace", u.GetName())}
	case "nobody":
		return &logv1.Refusal{Reason: logv1.Reason_REASON_PERMISSION_DENIED, Detail: "this operation is internal to the cluster"}
	default:
		detail += right + " "
	}
	switch {
	case need.Thing == logv1.Thing_THING_CLUSTER:
		detail += "the cluster"
	case len(need.Name) == 0, string(need.Name) == "\x00" && string(need.RangeEnd) == "\x00": // no key is shorter
		detail += "all " + plural(thing)
	case len(need.RangeEnd) == 0:
		detail += fmt.Sprintf("%s %q", thing, need.Name)
	case len(need.RangeEnd) == 1 && need.RangeEnd[0] == 0:
		detail += fmt.Sprintf("the %s from %q on", plural(thing), need.Name)
	default:
		detail += fmt.Sprintf("the %s from %q to %q", plural(thing), need.Name, need.RangeEnd)
	}
	return &logv1.Refusal{Reason: logv1.Reason_REASON_PERMISSION_DENIED, Detail: detail}
}

func plural(thing string) string {
	if thing == "mutex" {
		return "mutexes"
	}
	return thing + "s"
}

// measured are the resource types that metrics name or count.
var measured = []logv1.Thing{
	logv1.Thing_THING_MUTEX, logv1.Thing_THING_ELECTION, logv1.Thing_THING_QUEUE, logv1.Thing_THING_SERVICE, logv1.Thing_THING_LEASE,
}

// SeesMetrics returns whether the caller may see the names in the metrics of a namespace. It uses this
// node's copy of the permissions, so it needs no quorum, and it audits nothing.
func (g *Guard) SeesMetrics(ctx context.Context) func(namespace uint32) bool {
	v, ok := g.scraper(ctx)
	return func(namespace uint32) bool { return ok && v.SeesMetrics(namespace) }
}

// SeesUsers is SeesMetrics for the names of users.
func (g *Guard) SeesUsers(ctx context.Context) func(name string) bool {
	v, ok := g.scraper(ctx)
	return func(name string) bool { return ok && v.seesUser(name) }
}

// scraper returns the caller, unless it is no user or this node's copy of the permissions is outdated.
func (g *Guard) scraper(ctx context.Context) (_ Viewer, ok bool) {
	t := g.table.Load()
	outdated := t.behind(g.cluster.Floor(api.SystemShard))
	u, refusal := t.allow(ctx, 0, func(func(entry.Need)) {})
	return Viewer{user: u}, !outdated && refusal == nil
}
