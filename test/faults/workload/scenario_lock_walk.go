package workload

import (
	"cmp"
	"context"
	"slices"

	conclave "github.com/conclavehq/conclave/sdk"
)

// lockRequest is the only request of a session for the lock of a lockWalk.
type lockRequest struct {
	session *conclave.Session
	units   int // 0 is exclusive
	slot    int
	result  func() (*conclave.Hold, error)
	cancel  context.CancelFunc
}

// lockWalk takes random steps on a mutex, a shared lock or a semaphore, and predicts its holders and waiters.
type lockWalk struct {
	*trial
	slots            int // of a semaphore, or 0
	units            []int
	idle             []*conclave.Session
	holders, waiters []*lockRequest
}

func walkLock(t *trial) {
	w := anyOf(t, &lockWalk{units: []int{0}}, &lockWalk{units: []int{0, 1, 1}}, &lockWalk{slots: 3, units: []int{1, 1, 1, 2, 3}})
	w.trial = t
	for range 20 {
		switch requests := len(w.holders) + len(w.waiters); {
		case t.rand.IntN(8) >= requests:
			w.request()
		case len(w.waiters) > 0 && t.chance(3):
			w.giveUp()
		default:
			w.release()
		}
		for len(w.waiters) > 0 && w.fits(w.waiters[0]) {
			w.grant(w.waiters[0])
			w.waiters = w.waiters[1:]
		}
		w.compare()
	}
}

func (w *lockWalk) fits(r *lockRequest) bool {
	used := r.units
	for _, h := range w.holders {
		if used += h.units; h.units == 0 || r.units == 0 {
			return false
		}
	}
	return w.slots == 0 || used <= w.slots
}

func (w *lockWalk) grant(r *lockRequest) {
	for slices.ContainsFunc(w.holders, func(h *lockRequest) bool { return h.slot == r.slot }) {
		r.slot++
	}
	w.holders = append(w.holders, r)
}

// line returns the sessions that hold the lock, by ID, and those that wait, in order.
func (w *lockWalk) line() (holders, waiters []conclave.LeaseID) {
	info := must(w.sdk.GetMutex(w.ctx, "m"))
	if info.Hold != nil && len(info.Sharers) == 0 {
		info.Sharers = append(info.Sharers, *info.Hold)
	}
	for _, h := range info.Sharers {
		holders = append(holders, h.Lease)
	}
	for _, waiter := range info.Waiters {
		waiters = append(waiters, waiter.Lease)
	}
	slices.Sort(holders)
	return holders, waiters
}

func (w *lockWalk) listed(r *lockRequest) bool {
	return slices.Contains(slices.Concat(w.line()), r.session.ID())
}

func sessionsOf(requests []*lockRequest) (ids []conclave.LeaseID) {
	for _, r := range requests {
		ids = append(ids, r.session.ID())
	}
	return ids
}

func (w *lockWalk) compare() {
	holders, waiters := w.line()
	w.Equal("M2", "the holders", holders, slices.Sorted(slices.Values(sessionsOf(w.holders))))
	w.Equal("R4", "the waiters", waiters, sessionsOf(w.waiters))
}

func (w *lockWalk) request() {
	if len(w.idle) == 0 {
		w.idle = append(w.idle, w.session("contender"))
	}
	r := &lockRequest{session: w.idle[0], units: anyOf(w.trial, w.units...)}
	m := r.session.Mutex("m")
	if w.slots > 0 {
		m = r.session.Semaphore("m", w.slots, conclave.Take(r.units))
	} else if r.units > 0 {
		m = r.session.Mutex("m", conclave.Shared())
	}
	if (len(w.waiters) > 0 || !w.fits(r)) && w.chance(3) {
		w.Rejected("M4", "a request that does not wait for its turn", errOf(m.TryLock(w.ctx)), conclave.ErrHeld)
	}
	ctx, cancel := context.WithCancel(w.ctx)
	r.cancel, r.result = cancel, async(w.trial, func(context.Context) (*conclave.Hold, error) {
		hold, err := m.Lock(ctx)
		return hold, cmp.Or(ctx.Err(), err)
	})
	w.until(func() bool { return w.listed(r) })
	w.idle, w.waiters = w.idle[1:], append(w.waiters, r)
}

// giveUp cancels a wait, or ends its session.
func (w *lockWalk) giveUp() {
	i := w.rand.IntN(len(w.waiters))
	r := w.waiters[i]
	if w.waiters = slices.Delete(w.waiters, i, i+1); w.chance(2) {
		must(w.sdk.RevokeLease(w.ctx, r.session.ID(), ""))
		w.Rejected("M5", "the wait of a revoked session", errOf(r.result()), conclave.ErrSessionLost)
		return
	}
	r.cancel()
	w.eventually("M5", "the end of a canceled wait", func() bool { return !w.listed(r) })
}

// release ends a hold by a release, a break or the end of its session.
func (w *lockWalk) release() {
	i := w.rand.IntN(len(w.holders))
	r := w.holders[i]
	hold := must(r.result())
	if w.holders = slices.Delete(w.holders, i, i+1); w.slots > 0 {
		w.Equal("M18", "the slot", hold.Slot(), r.slot)
	}
	switch w.rand.IntN(5) {
	case 0:
		w.OK(r.session.Close(w.ctx))
	case 1:
		only := []conclave.BreakOption{conclave.OnlyToken(hold.Token()), conclave.Immediately()}
		if r.units > 0 {
			only = append(only, conclave.OnlySlot(hold.Slot()))
		}
		must(w.sdk.BreakMutex(w.ctx, "m", "stuck", "operator", only...))
	default:
		w.OK(hold.Unlock(w.ctx))
		w.idle = append(w.idle, r.session)
	}
}
