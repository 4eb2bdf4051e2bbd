package workload

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/conclavehq/conclave/internal/pause"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	// lookEvery is how often a worker checks its hold.
	lookEvery = 5 * time.Millisecond
	// doneFollows is how long a context's Done channel may lag after a pause or a suspend (T5), with drift.
	doneFollows = 51 * time.Millisecond
)

// The states of a worker.
const (
	waiting   = "waiting"
	holding   = "holding"
	releasing = "releasing"
	idle      = "idle"
)

// worker is a client process. It may be killed at any time, so its crew adds its records to the history.
type worker struct {
	*crew
	number  int32
	machine Machine
	// last: it arrives after the disruptions, and tries until it has held.
	last bool
	// revocable: its user may lose the permission.
	revocable bool
	// passive: it learns of a loss only from Done. Calling Err would hide a late timer.
	passive bool
	// grace is its release_on_disconnect, or 0. present is the record of its live session with that.
	grace   time.Duration
	present *history.Record
	// proxy is its only endpoint, unless that is empty.
	proxy     string
	killProxy func()

	state   string
	address string // of the namespace of its latest session
	records []*history.Record
	// began is the start of its current turn, and requested that of the turn of each hold.
	began     time.Duration
	requested map[*history.Record]time.Duration

	// These are set by the crew.
	yield            chan struct{}
	resumes          time.Duration // the end of its latest pause or suspend
	disrupted, ended bool
}

// program is the part of a worker that depends on its client library.
type program interface {
	// turn acquires the hold within wait, keeps it with worker.keep, and releases it.
	turn(ctx, wait context.Context) error
	close()
}

func (k *crew) start(last bool) *worker {
	w := &worker{
		crew: k, number: k.load.numbers.Add(1), last: last, revocable: !last && k.chance(2),
		passive: k.recipe.etcd == nil && k.chance(2), state: waiting, yield: make(chan struct{}, 1),
		requested: make(map[*history.Record]time.Duration),
	}
	w.machine = k.load.cfg.Machines.Spawn(fmt.Sprint("c", w.number), w.main)
	if k.disconnects && !k.chance(4) {
		w.grace = (minGrace + k.scale(k.ttl/2-minGrace)).Truncate(time.Millisecond)
		if k.chance(3) {
			w.startProxy()
		}
	}
	k.workers = append(k.workers, w)
	k.load.watchers.Go(func() {
		w.machine.Wait()
		if w.ended = true; w.proxy != "" {
			pause.For(k.load.life, closeArrives)
			w.killProxy()
		}
	})
	return w
}

func (w *worker) main(ctx context.Context) {
	var p program = &sdkWorker{worker: w}
	if w.recipe.etcd != nil {
		p = &etcdWorker{worker: w}
	}
	defer p.close()
	for pause.For(ctx, w.between(10*time.Millisecond, 200*time.Millisecond)) && (w.last || !isClosed(w.ending)) {
		w.state, w.began = waiting, w.now()
		wait, cancel := w.patience(ctx)
		err := p.turn(ctx, wait)
		cancel()
		denied := w.report(err)
		// Another turn would replace a grant that a failed call has left behind.
		if w.last && err == nil || !w.last && err != nil && (w.chance(16) || denied && w.chance(2)) {
			break
		}
	}
	w.state = idle
	<-ctx.Done()
}

// patience returns the context of a call, which may end at any point of that call.
func (w *worker) patience(ctx context.Context) (context.Context, context.CancelFunc) {
	if w.last || w.chance(2) {
		return context.WithCancel(ctx)
	}
	if w.chance(2) {
		return context.WithTimeout(ctx, w.scale(2*time.Second))
	}
	ctx, cancel := context.WithCancel(ctx) // a node cannot foresee this end
	time.AfterFunc(w.scale(2*time.Second), cancel)
	return ctx, cancel
}

// errLost is the result of a turn whose hold has ended by itself.
var errLost = errors.New("the hold was lost")

// report records the failure of a turn, and reports whether it was for a revoked permission.
func (w *worker) report(err error) (denied bool) {
	if err == nil {
		return false
	}
	_, reason := judge(err)
	denied = w.revocable && reason == "PERMISSION_DENIED"
	r := w.record(history.TurnFailed)
	if r.Outcome, r.Reason = history.Unknown, err.Error(); alarming(err) && !denied {
		r.Kind = history.Complaint
	}
	return denied
}

func (w *worker) record(kind history.Kind) *history.Record {
	r := &history.Record{
		Client: w.number, Workload: history.Workers, Kind: kind, Namespace: w.address, Key: w.name, Call: w.now(), Return: w.now(),
	}
	w.records = append(w.records, r)
	return r
}

// held records the start of a hold.
func (w *worker) held(token, lease int64, exclusive bool) *history.Record {
	r := w.record(history.GrantHeld)
	w.requested[r] = w.began
	r.Grant, r.Lease, r.TTL = &history.Grant{Recipe: w.recipe.name, Name: w.name, Token: token, Exclusive: exclusive}, lease, w.ttl
	return r
}

// keep relies on a hold for a while, and extends its record each time that it finds the hold live. It
// returns errLost if the hold ends first.
func (w *worker) keep(ctx, hold context.Context, r *history.Record) error {
	w.state = holding
	defer func() { w.state = releasing }()
	look, end := time.NewTicker(lookEvery), time.After(rand.N(w.longest))
	defer look.Stop()
	// Most holds are shorter than the TTL. A persistent one outlasts a disruption, so its session can expire.
	persistent := w.chance(2)
	for more := true; ; {
		now := w.now()
		if isClosed(hold.Done()) || !w.passive && hold.Err() != nil {
			r.Reason = whyLost(hold)
			return errLost
		}
		if !w.passive || now > w.resumes+doneFollows {
			r.Return, r.Succeeded = now, true
		}
		if !more {
			return nil
		}
		select {
		case <-look.C:
			more = ctx.Err() == nil && !isClosed(w.ending)
		case <-end:
			if more = persistent && w.disrupted; more {
				end = time.After(rand.N(w.longest))
			}
		case <-w.yield:
			more = persistent && w.disrupted
		}
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
