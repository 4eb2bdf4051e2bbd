package workload

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	// crews is the number of concurrent rounds, and crewSize the number of processes in each.
	crews, crewSize = 3, 4
	// servedWithin is the liveness bound of a round in a healthy cluster. It covers the TTL of a dead
	// holder, and a request timeout at a node that has lost the connection.
	servedWithin = 15 * time.Second
	// stalledAfter is how long a round waits for its workers before it asks for a healthy cluster.
	stalledAfter = 8 * time.Second
)

// Machines runs clients as simulated processes. They share memory with the harness. That needs no locks,
// because only one goroutine runs at a time.
type Machines interface {
	// Spawn starts a process on a new machine, whose clocks drift. SIGTERM cancels ctx.
	Spawn(name string, main func(ctx context.Context)) Machine
	// Now returns the true time, in any process.
	Now() time.Duration
}

// Machine has one client process.
type Machine interface {
	Signal(syscall.Signal)
	Wait() syscall.WaitStatus
	// Suspend returns when the machine has resumed.
	Suspend(time.Duration)
	MoveWallClock(by time.Duration)
	PowerLoss()
	// Cut holds back or passes the data to and from the node with an index.
	Cut(node int, requests, responses bool)
	// DelayResponses delays the data from all nodes.
	DelayResponses(by time.Duration)
	// Reset resets one end or both of its connections to a node.
	Reset(node int, clientEnds, nodeEnds bool)
	// StartProxy starts a TCP proxy for some addresses on the machine. It always has the same address.
	StartProxy(targets []string) (address string, kill func())
}

// workers: in each round, client processes compete for one hold while they are paused, killed, suspended
// and disconnected, and while an administrator changes their quota, permissions and namespace. They record
// in true time how long they believe that they hold it. Then the disruptions end: every waiter must be
// served, and so must a new process, although the others keep their sessions.
func workers(l *Load) finish {
	origin := l.cfg.Machines.Now() - l.history.Now()
	for index := range crews {
		c, err := l.dial(history.Workers, history.SDK, everyNode, "default", l.rng(history.Workers, index))
		if err != nil {
			continue // dial has recorded it
		}
		l.clients.Go(func() {
			for c.next() && newCrew(c, index, origin).run() {
			}
		})
	}
	return nil
}

// crew is one round. Its client is the administrator.
type crew struct {
	*client
	index  int
	origin time.Duration // the true time at which the history began
	recipe recipe
	// space is the name of the namespace, and name that of the hold.
	space, name  string
	ttl, longest time.Duration // of sessions and holds
	// disconnects is set if most workers use release_on_disconnect.
	disconnects bool

	workers []*worker // all that were started
	// ending is closed when the workers are to finish their turns.
	ending chan struct{}
	// disruptions are those in progress.
	disruptions sync.WaitGroup
	// revocations are the periods in which the role may have been revoked.
	revocations []*period
	// roleChange is how long the last grant of the role took.
	roleChange time.Duration
	// drops are the requests to delete a namespace, by its address.
	drops    []history.Record
	dropping bool
}

type period struct{ from, to time.Duration }

func newCrew(c *client, index int, origin time.Duration) *crew {
	all := slices.Concat(slices.DeleteFunc(slices.Clone(recipes), func(r recipe) bool { return r.rival == nil }), workerRecipes)
	k := &crew{
		client: c, index: index, origin: origin, recipe: all[c.rand.IntN(len(all))], space: fmt.Sprint("workers-", index),
		ttl: time.Duration(1+c.rand.IntN(4)) * time.Second, longest: c.between(50*time.Millisecond, 4*time.Second),
		ending: make(chan struct{}),
	}
	if k.name = fmt.Sprintf("line/%s/%s", k.recipe.name, c.load.value()); k.recipe.etcd != nil {
		k.space, k.ttl = "default", max(k.ttl, foreignTTL)
	} else {
		k.disconnects = c.chance(2)
	}
	return k
}

// now returns the history's time, in any process.
func (k *crew) now() time.Duration { return k.load.cfg.Machines.Now() - k.origin }

// run reports whether the round was completed.
func (k *crew) run() bool {
	defer k.end()
	if !k.await("the namespace is not usable", func() bool { return k.restore() == nil }) {
		return false
	}
	for range crewSize {
		k.start(false)
	}
	k.disrupt(k.between(3*time.Second, 12*time.Second))
	close(k.ending)
	var last *worker
	restored := -time.Hour
	return k.await("a waiter is not served", func() bool {
		// A change with an unknown outcome may take effect late.
		if k.now()-restored > 2*time.Second && k.restore() == nil {
			restored = k.now()
		}
		if last == nil && len(k.busy()) == 0 {
			last = k.start(true)
		}
		return last != nil && last.state == idle
	})
}

// await waits for a condition, and records a violation if a healthy cluster does not meet it in time.
func (k *crew) await(failure string, met func() bool) bool {
	l, began, stalled := k.load, k.now(), false
	for !met() {
		if healthy := time.Duration(l.healthySince.Load()); healthy > 0 && k.now()-max(began, healthy) > servedWithin {
			k.complain("%s after %v in a healthy cluster: %q in %s; %s", failure, servedWithin, k.name, k.space, strings.Join(k.busy(), "; "))
			return false
		}
		if !stalled && k.now()-began > stalledAfter {
			stalled = true
			l.stalled.Add(1)
			defer l.stalled.Add(-1)
		}
		if !pause.For(l.life, 50*time.Millisecond) {
			return false
		}
	}
	return true
}

// busy describes the workers that have not finished.
func (k *crew) busy() (all []string) {
	for _, w := range k.workers {
		if w.state != idle && !w.ended {
			all = append(all, fmt.Sprintf("c%d is %s", w.number, w.state))
		}
	}
	return all
}

// restore undoes the administrator's disruptions. It is idempotent.
func (k *crew) restore() error {
	ctx, cancel := context.WithTimeout(k.load.life, 2*time.Second)
	defer cancel()
	if k.recipe.etcd != nil {
		return nil
	}
	if err := k.grantRole(ctx); err != nil {
		return err
	}
	_, err := k.sdk.SetQuota(ctx, k.space, conclave.QuotaChange{MaxBytes: new(int64(0)), MaxWrites: new(int64(0))})
	if _, reason := judge(err); reason == "NAMESPACE_NOT_FOUND" {
		_, err = k.sdk.CreateNamespace(ctx, k.space)
	}
	return err
}

// end kills the workers, and adds their records. The events of R7 count as breaks.
func (k *crew) end() {
	for _, w := range k.workers {
		k.kill(w)
		for _, r := range w.records {
			if r.Kind == history.WorkerDisrupted { // by its own transport
				r.Return = k.now()
			}
			k.load.history.Add(*r)
			if r.Kind != history.GrantHeld {
				continue
			}
			breaks := slices.DeleteFunc(slices.Clone(k.drops), func(drop history.Record) bool { return drop.Namespace != r.Namespace })
			for _, p := range k.revocations {
				if w.revocable && w.requested[r] <= p.to {
					b := k.begin(history.GrantBroken)
					b.Call, b.Return, b.Outcome = p.from, p.from, history.Unknown
					breaks = append(breaks, b)
				}
			}
			for _, b := range breaks {
				if b.Namespace, b.Grant = r.Namespace, r.Grant; b.Call <= r.Return {
					k.load.history.Add(b)
				}
			}
		}
	}
}
