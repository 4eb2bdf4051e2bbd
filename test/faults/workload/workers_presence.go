package workload

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	minGrace = 50 * time.Millisecond
	// watchKilledFor is how long after its grace period the session of a killed worker is observed.
	watchKilledFor = time.Second
	// closeArrives is longer than a close takes from a proxy to its worker.
	closeArrives = 5 * time.Millisecond
)

// ofConnections are the further disruptions of a round with release_on_disconnect.
var ofConnections = []disruption{
	{history.Kill, (*crew).replace},
	{"disconnect", func(k *crew, w *worker, d time.Duration) {
		k.reset(w, true, true)
		k.cut(w, d, 1)
	}},
	// The session must last for its TTL, although the stream cannot be replaced.
	{"disconnect from one node", func(k *crew, w *worker, d time.Duration) {
		w.machine.Reset(k.rand.IntN(len(k.load.cfg.Endpoints)), true, true)
		k.cut(w, d, 1)
	}},
	{"reset of the client's ends", func(k *crew, w *worker, d time.Duration) {
		k.reset(w, true, false)
		k.cut(w, d, 2)
	}},
	{history.NodeEnds, func(k *crew, w *worker, _ time.Duration) {
		w.record(history.ConnectionsCut).Value = history.NodeEnds
		k.reset(w, false, true)
	}},
	{history.WhilePaused, func(k *crew, w *worker, d time.Duration) {
		w.resumes = k.now() + d + closeArrives
		w.machine.Signal(syscall.SIGSTOP)
		pause.For(k.load.life, closeArrives)
		r := w.record(history.ConnectionsCut)
		k.reset(w, true, true)
		pause.For(k.load.life, d)
		r.Value, r.Return = history.WhilePaused, k.now()
		w.machine.Signal(syscall.SIGCONT)
		k.cut(w, d, 1+k.rand.IntN(4)) // perhaps no node can tell it
	}},
	{"proxy restart", func(k *crew, w *worker, d time.Duration) {
		if w.proxy != "" {
			w.killProxy()
			if pause.For(k.load.life, d); !w.ended {
				w.startProxy()
			}
		}
	}},
}

// reset resets ends of all connections of a worker.
func (k *crew) reset(w *worker, clientEnds, nodeEnds bool) {
	for node := range k.load.cfg.Endpoints {
		w.machine.Reset(node, clientEnds, nodeEnds)
	}
}

// startProxy puts all nodes behind one endpoint.
func (w *worker) startProxy() {
	var scheme string
	targets := slices.Clone(w.load.cfg.Endpoints)
	for i := range targets {
		scheme, targets[i], _ = strings.Cut(targets[i], "://")
	}
	address, kill := w.machine.StartProxy(targets)
	w.proxy, w.killProxy = scheme+"://"+address, kill
}

// endedByServer has parts of the SDK's messages for a session that the cluster has ended, or has found disconnected.
var endedByServer = []string{"the server has ended", "the nodes saw", "session ended"}

// watchSession records a session with a grace period, and whether the cluster ends it while the worker relies on it.
func (w *worker) watchSession(s *conclave.Session, requested time.Duration) {
	opened := w.record(history.SessionOpened)
	opened.Call, opened.Lease, opened.TTL, opened.Grace = requested, int64(s.ID()), w.ttl, w.grace
	w.present = opened
	context.AfterFunc(s.Context(), func() {
		if w.present == opened {
			w.present = nil
		}
		cause := context.Cause(s.Context())
		byServer := strings.HasPrefix(cause.Error(), "session expired") ||
			slices.ContainsFunc(endedByServer, func(part string) bool { return strings.Contains(cause.Error(), part) })
		// Right after a pause, a message can overtake the timer of a hold-until that has passed.
		if byServer && !errors.Is(cause, conclave.ErrNamespaceNotFound) && w.now() > w.resumes+doneFollows {
			r := w.record(history.SessionTaken)
			r.Namespace, r.Lease, r.Reason = opened.Namespace, opened.Lease, cause.Error()
		}
	})
}

// replace kills a worker, and starts another one.
func (k *crew) replace(w *worker, _ time.Duration) {
	k.kill(w)
	k.start(false)
}

// kill kills a worker. If it has a session with a grace period, it records how long that and its grant remain.
func (k *crew) kill(w *worker) {
	session, alive := w.present, !w.ended
	if w.machine.Signal(syscall.SIGKILL); session == nil || !alive {
		return
	}
	w.present = nil
	r := *session
	r.Kind, r.Call, r.Return = history.SessionOrphaned, k.now(), k.now()
	for _, held := range w.records {
		if held.Kind == history.GrantHeld && held.Lease == r.Lease && w.state == holding {
			r.Token = held.Grant.Token
		}
	}
	k.load.clients.Go(func() {
		admin, err := k.load.pool.sdkClient(route{workload: history.Workers, node: everyNode, namespace: r.Namespace, user: observer.Name})
		if err != nil {
			k.complain("a client cannot be created: %v", err)
			return
		}
		ctx, cancel := context.WithTimeout(k.load.life, r.Grace+watchKilledFor)
		defer cancel()
		for wait := r.Grace; !r.Succeeded && pause.For(ctx, wait); wait = 25 * time.Millisecond {
			asked := k.now()
			remains, err := k.remains(ctx, admin, &r)
			if r.Succeeded = err == nil && !remains; remains {
				r.Return = asked
			}
		}
		k.load.history.Add(r)
	})
}

// remains reports whether the cluster still has the session of a killed worker, or its grant.
func (k *crew) remains(ctx context.Context, admin *conclave.Client, orphan *history.Record) (bool, error) {
	if _, err := admin.GetLease(ctx, conclave.LeaseID(orphan.Lease)); !errors.Is(err, conclave.ErrLeaseNotFound) {
		return err == nil, err
	}
	if orphan.Token == 0 {
		return false, nil
	}
	current, err := k.recipe.find(ctx, admin, k.name)
	// Readers that were granted together have the same token.
	return current != nil && k.recipe.exclusive && int64(current.token) == orphan.Token, err
}
