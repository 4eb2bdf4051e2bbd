package workload

import (
	"context"
	"slices"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

// work does a few things under the guard of holds.
func (k *locker) work(h *lockHolds) {
	for range 1 + k.rand.IntN(4) {
		switch k.rand.IntN(8) {
		case 0, 1:
			k.change(h)
		case 2:
			k.nest(h)
		default:
			k.write(h.locks)
		}
		if h.holds == nil {
			return
		}
		k.rest(k.between(0, lockWork))
	}
}

// nest locks something else with the context of the holds, so that a circle of clients who
// do that is found.
func (k *locker) nest(h *lockHolds) {
	if k.session == nil || k.load.stopping.Err() != nil {
		return
	}
	if inner := k.acquire(h.holds.Context(), lockHurry, k.wish()[:1]); inner != nil {
		k.write(slices.Concat(h.locks, inner.locks))
		k.release(inner)
	}
}

// change makes a reader the writer, or a writer a reader.
func (k *locker) change(h *lockHolds) {
	if len(h.holds) > 1 || !h.holds[0].Held() {
		return
	}
	before := h.locks[0]
	after := before
	change := h.holds[0].Upgrade
	if after.Room, after.Upgradable = 0, false; before.Units > 0 {
		after.Units = 0
	} else {
		after.Units, change = 1, h.holds[0].Downgrade
	}
	r := k.begin(history.LockChanged)
	r.Lease, r.Locks = int64(k.session.ID()), []history.Lock{before, after}
	ctx, cancel := context.WithTimeout(k.load.life, lockHurry)
	defer cancel()
	err := change(ctx)
	if err == nil {
		r.Locks = append(r.Locks[:1], locksOf(r.Locks[1:], h.holds)...)
	}
	outcome, reason := asked(err)
	if losses[reason] {
		outcome = history.Unknown // the session may have ended after it was sent
	}
	if outcome != history.Refused {
		h.tenure.stop() // the record of the change ends the old hold
	}
	if outcome == history.OK {
		h.locks = r.Locks[1:]
		k.guardOver(h)
	}
	k.settle(&r, outcome, reason, err)
	if losses[reason] {
		k.lostSince(r.Return, k.loss(h), reason)
		h.holds = nil
		return
	}
	if !cut(ctx, outcome, reason) {
		k.count(err)
	}
	if outcome == history.Unknown {
		if k.unlock(h) != nil {
			k.leave()
		}
		h.holds = nil
	}
}

// unlock gives holds back by the call for one or by that for several.
func (k *locker) unlock(h *lockHolds) error {
	ctx, cancel := k.deadline()
	defer cancel()
	if len(h.holds) == 1 {
		return h.holds[0].Unlock(ctx)
	}
	return h.holds.Unlock(ctx)
}

// release gives holds back, unless they were lost.
func (k *locker) release(h *lockHolds) {
	if h.holds == nil || !h.tenure.end() {
		return
	}
	r := k.begin(history.LocksReleased)
	r.Locks = h.locks
	err := k.unlock(h)
	outcome, reason := asked(err)
	if losses[reason] {
		k.lostSince(r.Call, k.loss(h), reason)
		return
	}
	k.settle(&r, outcome, reason, err)
	k.count(err)
	switch outcome {
	case history.OK:
		k.old.add(h.locks)
	case history.Unknown:
		k.leave()
	}
}

// releaseOld tries to release a hold that is over, which must be refused.
func (k *locker) releaseOld(old history.Lock) {
	r := k.begin(history.LocksReleased)
	r.Locks = []history.Lock{old}
	ctx, cancel := k.deadline()
	defer cancel()
	k.changed(&r, k.sdk.ReleaseHold(ctx, refOf(old)))
}

// writeOn leaves the session to itself and writes until that is refused.
func (k *locker) writeOn(h *lockHolds) {
	if h.tenure.end() {
		k.lost(k.loss(h), deserted)
	}
	ttl := k.session.TTL()
	k.desert()
	for range 20 {
		if !k.rest(ttl/10) || k.write(h.locks) == "GUARD_FAILED" {
			return
		}
	}
}

func refOf(lock history.Lock) conclave.HoldRef {
	return conclave.HoldRef{Name: lock.Name, Slot: int(lock.Slot), Token: conclave.Token(lock.Token)}
}

// write writes under the guard of holds, and returns why it was refused.
func (k *locker) write(locks []history.Lock) string {
	r := k.begin(history.GuardedWrite)
	r.Locks, r.Then = locks, k.guardedOps(locks[0].Name, locks[0].Token)
	var guards []conclave.Condition
	for _, lock := range locks {
		guards = append(guards, refOf(lock).Guard())
	}
	ctx, cancel := k.deadline()
	defer cancel()
	res, err := k.sdk.Txn().If(guards...).Then(opsOf(r.Then)...).Commit(ctx)
	if err == nil {
		answer(&r, res)
	}
	k.changed(&r, err)
	return r.Reason
}

// look records who has a mutex and who waits for it.
func (k *locker) look(name string) {
	_ = k.retried(func(ctx context.Context) error {
		r := k.begin(history.LineSeen)
		r.Key = name
		m, err := k.sdk.GetMutex(ctx, name)
		if err == nil {
			r.Left = m.DelayedFor
			r.Locks, r.Values = holdersOf(m), purposesOf(m.Waiters)
		}
		k.read(&r, err)
		return err
	})
}

func holdersOf(m *conclave.MutexInfo) (locks []history.Lock) {
	holders := m.Sharers
	if len(holders) == 0 && m.Hold != nil {
		holders = []conclave.HoldInfo{*m.Hold}
	}
	for _, h := range holders {
		locks = append(locks, history.Lock{Name: m.Name, Units: h.Units, Slot: int64(h.Slot), Token: int64(h.Token), By: h.Card.Purpose})
	}
	return locks
}

func purposesOf(waiters []conclave.Waiter) (purposes []string) {
	for _, w := range waiters {
		purposes = append(purposes, w.Card.Purpose)
	}
	return purposes
}
