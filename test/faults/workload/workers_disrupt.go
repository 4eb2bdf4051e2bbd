package workload

import (
	"context"
	"math"
	"slices"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

// disruption affects a worker, or its whole crew, for some time. It returns when that has ended.
type disruption struct {
	name string
	do   func(k *crew, w *worker, d time.Duration)
}

var ofMachines = []disruption{
	{"pause", func(k *crew, w *worker, d time.Duration) {
		w.resumes = k.now() + d
		w.machine.Signal(syscall.SIGSTOP)
		pause.For(k.load.life, d)
		w.machine.Signal(syscall.SIGCONT)
	}},
	{"suspend", func(k *crew, w *worker, d time.Duration) {
		w.resumes = k.now() + d
		w.machine.Suspend(d)
	}},
	{history.Kill, (*crew).replace},
	{"terminate", func(k *crew, w *worker, _ time.Duration) {
		w.machine.Signal(syscall.SIGTERM)
		k.start(false)
	}},
	{"power loss", func(k *crew, w *worker, _ time.Duration) {
		w.machine.PowerLoss()
		k.start(false)
	}},
	{"wall clock", func(k *crew, w *worker, _ time.Duration) { w.machine.MoveWallClock(k.between(-time.Hour, time.Hour)) }},
	{"reset", func(k *crew, w *worker, _ time.Duration) { k.reset(w, true, true) }},
	{"partition", func(k *crew, w *worker, d time.Duration) { k.cut(w, d, 1) }},
	// A deadline that is counted from a response instead of its request is now too late.
	{"slow responses", func(k *crew, w *worker, d time.Duration) {
		w.machine.DelayResponses(k.between(0, k.ttl/2))
		defer w.machine.DelayResponses(0)
		pause.For(k.load.life, k.ttl)
		k.cut(w, d, 1)
	}},
	{"partial partition", func(k *crew, w *worker, d time.Duration) { k.cut(w, d, 2) }},
}

// disrupt draws a few kinds of disruptions, and applies them for some time.
func (k *crew) disrupt(length time.Duration) {
	kinds := slices.Clone(ofMachines)
	if k.recipe.etcd == nil {
		kinds = append(kinds, disruption{"quota", (*crew).limit}, disruption{"recreate", (*crew).recreate})
	}
	k.rand.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	kinds = kinds[:1+k.rand.IntN(4)]
	if k.recipe.etcd == nil && k.load.cfg.Profile != nil && k.chance(2) {
		kinds[0] = disruption{"revoke", (*crew).revoke}
	}
	if k.chance(2) { // only the holder's own clock can end its hold in time
		kinds = append(kinds, disruption{"expiry", func(k *crew, w *worker, d time.Duration) { k.cut(w, k.ttl+d, 1) }})
	}
	if k.disconnects {
		for _, i := range k.rand.Perm(len(ofConnections))[:3] {
			kinds = append(kinds, ofConnections[i])
		}
	}
	for end := k.now() + length; k.now() < end && k.rest(k.between(0, time.Second)); {
		w, kind := k.victim(), kinds[k.rand.IntN(len(kinds))]
		if w == nil {
			continue
		}
		if k.chance(2) { // races with a grant
			time.AfterFunc(k.scale(50*time.Millisecond), k.handOff)
			k.rest(k.scale(50 * time.Millisecond))
		}
		w.disrupted = true
		k.disruptions.Go(func() {
			r := k.begin(history.WorkerDisrupted)
			kind.do(k, w, []time.Duration{k.scale(k.ttl), k.between(0, 2*k.ttl)}[k.rand.IntN(2)])
			pause.For(k.load.life, closeArrives) // or the next disruption could pause the worker before it sees a close
			r.Client, r.Key, r.Value, r.Return, w.disrupted = w.number, k.name, kind.name, k.now(), false
			k.load.history.Add(r)
		})
	}
	k.disruptions.Wait()
}

// victim draws a worker that is not disrupted, or nil. It prefers holders.
func (k *crew) victim() (victim *worker) {
	for _, i := range k.rand.Perm(len(k.workers)) {
		if w := k.workers[i]; !w.ended && !w.disrupted && (victim == nil || w.state == holding && k.chance(2)) {
			victim = w
		}
	}
	return victim
}

// scale draws a duration from three orders of magnitude, each with equal probability.
func (c *client) scale(most time.Duration) time.Duration {
	return time.Duration(float64(most) / math.Pow(1000, c.rand.Float64()))
}

// handOff makes the current holders release.
func (k *crew) handOff() {
	for _, w := range k.workers {
		if w.state == holding && len(w.yield) == 0 {
			w.yield <- struct{}{}
		}
	}
}

// cut disconnects a worker from one in so many nodes, in one direction or both.
func (k *crew) cut(w *worker, d time.Duration, oneIn int) {
	directions := 1 + k.rand.IntN(3)
	for node := range k.load.cfg.Endpoints {
		if k.chance(oneIn) {
			w.machine.Cut(node, directions&1 != 0, directions&2 != 0)
			defer w.machine.Cut(node, false, false)
		}
	}
	pause.For(k.load.life, d)
}

// administer makes a call whose failure has no consequence: crew.run restores everything in the end.
func (k *crew) administer(call func(ctx context.Context) error) (succeeded bool) {
	ctx, cancel := k.deadline()
	defer cancel()
	err := call(ctx)
	k.count(err)
	return err == nil
}

// limit puts the namespace over its size quota or its write rate.
func (k *crew) limit(_ *worker, d time.Duration) {
	change := []conclave.QuotaChange{{MaxBytes: new(int64(1))}, {MaxWrites: new(int64(1))}}[k.rand.IntN(2)]
	k.administer(func(ctx context.Context) error {
		_, err := k.sdk.SetQuota(ctx, k.space, change)
		return err
	})
	pause.For(k.load.life, d)
	k.count(k.restore())
}

// revoke takes the role from the user of half of the workers.
func (k *crew) revoke(_ *worker, d time.Duration) {
	name, p := revocableWorker(k.index).Name, &period{k.now(), math.MaxInt64}
	k.revocations = append(k.revocations, p)
	time.AfterFunc(k.between(k.roleChange/2, 2*k.roleChange+time.Millisecond), k.handOff) // before the waits are canceled
	revoked := k.administer(func(ctx context.Context) error { return k.sdk.RevokeRole(ctx, name, name) })
	pause.For(k.load.life, d/8)
	if k.administer(k.grantRole) && revoked { // otherwise the revocation may still take effect
		p.to = k.now()
	}
}

func (k *crew) grantRole(ctx context.Context) error {
	if k.load.cfg.Profile == nil {
		return nil
	}
	name := revocableWorker(k.index).Name
	defer func(began time.Duration) { k.roleChange = k.now() - began }(k.now())
	return k.sdk.GrantRole(ctx, name, name)
}

// recreate deletes the namespace, and creates one of the same name.
func (k *crew) recreate(w *worker, _ time.Duration) {
	if k.dropping || w.address == "" {
		return
	}
	k.dropping = true
	defer func() { k.dropping = false }()
	r := k.begin(history.GrantBroken)
	r.Namespace = w.address // if that is an earlier namespace, it is gone already
	k.administer(func(ctx context.Context) error {
		err := k.sdk.DeleteNamespace(ctx, k.space)
		if r.Return = k.now(); err == nil {
			k.drops = append(k.drops, r)
		}
		return err
	})
	k.count(k.restore())
}
