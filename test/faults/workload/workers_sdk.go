package workload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

// workerRecipes are used only by workers, in addition to the recipes that have a rival.
var workerRecipes = []recipe{
	{name: "changing-lock", acquire: lockUpgradable, rival: lockMutex, find: findHold, changes: true},
	{name: "short-claim", exclusive: true, offer: enqueueJob, acquire: claimJob(shortClaim), rival: claimJob(shortClaim), find: findClaim},
	{name: "lead", exclusive: true, acquire: leadTerm, rival: campaign, find: findTerm},
	{name: "etcd-lock", etcd: etcdLock},
	{name: "etcd-campaign", etcd: etcdCampaign},
}

// shortClaim is below every TTL, so that a claim can expire before its session.
const shortClaim = 800 * time.Millisecond

func leadTerm(ctx context.Context, s *conclave.Session, name string) (*grant, error) {
	return during(ctx, func(ctx context.Context, hold func(*grant)) error {
		return s.Election(name).Lead(ctx, "leader", func(ctx context.Context, t *conclave.Term) error {
			hold(&grant{token: t.Number(), guard: t.Guard(), ctx: ctx})
			return nil
		})
	})
}

func lockUpgradable(ctx context.Context, s *conclave.Session, name string) (*grant, error) {
	return grantOf(s.Mutex(name, conclave.Upgradable()).Lock(ctx))
}

// sdkWorker uses the Go SDK with its default timeouts. It keeps its session for as long as it can.
type sdkWorker struct {
	*worker
	sdk     *conclave.Client
	session *conclave.Session
}

func (w *sdkWorker) dial(ctx context.Context) (err error) {
	pool := w.load.pool
	opts := []conclave.Option{conclave.WithNamespace(w.space), conclave.WithLogger(slog.New(slog.DiscardHandler))}
	if p, user := w.load.cfg.Profile, steadyWorker; p != nil {
		if w.revocable {
			user = revocableWorker(w.index)
		}
		secure := cheap(p.TLS())
		if w.proxy != "" {
			secure.ServerName = "127.0.0.1" // in the certificate of every node
		}
		opts = append(append(opts, p.DialOptions(user)...), conclave.WithTLS(secure))
	}
	endpoints := pool.endpoints(route{node: everyNode, etcdPort: w.chance(4)})
	if w.proxy != "" {
		endpoints, opts = []string{w.proxy}, append(opts, conclave.WithFixedEndpoints())
	} else if w.chance(3) {
		w.record(history.WorkerDisrupted).Value = "rare errors"
		opts = append(opts, conclave.WithoutPipeline(), conclave.WithHTTPClient(&http.Client{Transport: rareErrors{pool.newTransport(), w.crew}}))
	}
	w.sdk, err = conclave.Dial(ctx, endpoints, opts...)
	return err
}

// join makes sure that there is a session, and a job if the recipe needs one.
func (w *sdkWorker) join(ctx context.Context) (err error) {
	if w.session != nil && w.session.Context().Err() == nil {
		return nil
	}
	if w.sdk == nil {
		err = w.dial(ctx)
	}
	if err == nil && w.recipe.offer != nil {
		_, _, err = w.sdk.Queue(w.name).EnqueueUnique(ctx, "only", []byte("job"),
			conclave.WithMaxAttempts(1000), conclave.WithBackoff(time.Millisecond, time.Millisecond))
	}
	requested := w.now()
	if err == nil {
		w.session, err = w.sdk.NewSession(ctx, conclave.WithTTL(w.ttl), conclave.WithReleaseOnDisconnect(w.grace))
	}
	if _, reason := judge(err); reason == "NAMESPACE_NOT_FOUND" {
		w.close() // a client never moves to a recreated namespace
	} else if err == nil {
		if w.address = w.sdk.NamespaceAddress(); w.grace > 0 {
			w.watchSession(w.session, requested)
		}
	}
	return err
}

func (w *sdkWorker) turn(ctx, wait context.Context) error {
	if err := w.join(ctx); err != nil {
		return err
	}
	acquire, exclusive := w.recipe.acquire, w.recipe.exclusive
	if w.last || w.chance(3) {
		acquire, exclusive = w.recipe.rival, true
	}
	g, err := acquire(wait, w.session, w.name)
	if err != nil {
		w.checkFailedWait(wait, err)
		return err
	}
	lost := w.use(ctx, g, exclusive)
	if lost != nil {
		w.checkFence(ctx, g)
	}
	ctx, cancel := w.patience(ctx)
	defer cancel()
	if w.last && g.finish != nil {
		return cmp.Or(lost, g.finish(ctx))
	}
	// The session stays open, so a grant that outlives a failed transaction blocks the other workers (K6).
	if g.end != nil && w.chance(3) {
		_, err := w.sdk.Txn().Then(conclave.OpPut("committed", ""), g.end()).Commit(ctx)
		return cmp.Or(lost, err)
	}
	return cmp.Or(lost, g.release(ctx))
}

// endsWait has the reasons for which a wait may fail although its context and its session are live.
var endsWait = []string{"NAMESPACE_NOT_FOUND", "PERMISSION_DENIED", "NO_SPACE", "QUOTA_EXCEEDED"}

// checkFailedWait requires that a wait survives all faults (R4).
func (w *sdkWorker) checkFailedWait(wait context.Context, err error) {
	_, reason := judge(err)
	if reason == "WAIT_CANCELED" && w.revocable && len(w.revocations) > 0 { // by the revocation
		return
	}
	// The node releases a grant that races with a revocation. A resent request then finds it lost.
	if reason == "LOST" && w.revocable && slices.ContainsFunc(w.revocations, func(p *period) bool { return w.began <= p.to }) {
		return
	}
	if errors.Is(err, conclave.ErrPermissionDenied) && reason == "OUTCOME_UNKNOWN" { // a retried confirmation
		reason = "PERMISSION_DENIED"
	}
	switch {
	case wait.Err() != nil || w.session.Context().Err() != nil || slices.Contains(endsWait, reason):
	case w.grace > 0 && (reason == "SESSION_LOST" || reason == "LEASE_NOT_FOUND"): // the checker requires an event of R7
		r := w.record(history.SessionTaken)
		r.Lease, r.Reason = int64(w.session.ID()), err.Error()
	default:
		w.record(history.Complaint).Reason = fmt.Sprintf("the wait of a live session ended with %s: %v", reason, err)
	}
}

// checkFence uses the guard of a lost grant, which must fail once another session had an exclusive hold (R3).
func (w *sdkWorker) checkFence(ctx context.Context, g *grant) {
	token, guard := g.token, g.guard
	if g.hold != nil {
		token, guard = g.hold.Token(), g.hold.Guard()
	}
	if guard == nil || !slices.ContainsFunc(w.workers, func(other *worker) bool {
		return other != w.worker && slices.ContainsFunc(other.records, func(r *history.Record) bool {
			return r.Kind == history.GrantHeld && r.Namespace == w.address && r.Grant.Exclusive && r.Grant.Token > int64(token)
		})
	}) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_, err := w.sdk.Txn().If(guard).Then(conclave.OpPut("fenced", "")).Commit(ctx)
	if w.report(err); err == nil {
		w.record(history.Complaint).Reason = fmt.Sprintf("a write with the token %d was accepted after a later grant", token)
	}
}

// use keeps a grant. It upgrades and downgrades it if the recipe permits that.
func (w *sdkWorker) use(ctx context.Context, g *grant, exclusive bool) error {
	r := w.held(int64(g.token), int64(w.session.ID()), exclusive)
	for {
		if err := w.keep(ctx, g.ctx, r); err != nil || !w.recipe.changes || isClosed(w.ending) || w.chance(4) {
			return err
		}
		change := g.hold.Upgrade
		if exclusive {
			change = g.hold.Downgrade
		}
		call, cancel := context.WithTimeout(ctx, w.scale(300*time.Millisecond))
		if err := change(call); err == nil {
			exclusive = !exclusive
			r = w.held(int64(g.hold.Token()), r.Lease, exclusive)
		} else {
			w.report(err)
		}
		cancel()
	}
}

func (w *sdkWorker) close() {
	if w.sdk != nil {
		_ = w.sdk.Close() // it cannot fail
	}
	w.sdk, w.session = nil, nil
}
