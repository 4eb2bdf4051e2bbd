package workload

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
)

// workerRecipes are used only by workers, in addition to the recipes that have a rival.
var workerRecipes = []recipe{
	{name: "changing-lock", acquire: lockUpgradable, rival: lockMutex, changes: true},
	{name: "etcd-lock", etcd: etcdLock},
	{name: "etcd-campaign", etcd: etcdCampaign},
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
			user = revocableWorker(w.lane)
		}
		opts = append(append(opts, p.DialOptions(user)...), conclave.WithTLS(cheap(p.TLS())))
	}
	if w.chance(3) {
		opts = append(opts, conclave.WithoutPipeline(), conclave.WithHTTPClient(&http.Client{Transport: rareErrors{pool.newTransport(), w.crew}}))
	}
	w.sdk, err = conclave.Dial(ctx, pool.endpoints(lane{node: everyNode, etcdPort: w.chance(4)}), opts...)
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
	if err == nil {
		w.session, err = w.sdk.NewSession(ctx, conclave.WithTTL(w.ttl))
	}
	if _, reason := judge(err); reason == "NAMESPACE_NOT_FOUND" {
		w.close() // a client never moves to a recreated namespace
	} else if err == nil {
		w.address = w.sdk.NamespaceAddress()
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
		return err
	}
	lost := w.use(ctx, g, exclusive)
	ctx, cancel := w.patience(ctx)
	defer cancel()
	if w.last && g.finish != nil {
		return cmp.Or(lost, g.finish(ctx))
	}
	if err = g.release(ctx); err != nil && lost == nil && ctx.Err() == nil {
		// Only an interrupted release continues in the background.
		_ = w.session.Close(ctx) // the session expires otherwise
	}
	return cmp.Or(lost, err)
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
