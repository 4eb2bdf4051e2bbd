package workload

import (
	"context"
	"sync"
	"time"

	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/faults/history"
)

const (
	lockClients = 14
	lockTurns   = 120 // per second
	semaphore   = "locks/slots"
	lockSlots   = 3 // of the semaphore
	// lockWork is how long a holder rests at most after each thing that it does.
	lockWork = 5 * time.Millisecond
	// lockPatience bounds a wait in line, and lockHurry that of who holds something meanwhile.
	lockPatience, lockHurry = 3 * time.Second, 300 * time.Millisecond
	// lockSloppy: one hold in so many writes on after its session was left.
	lockSloppy = 100
)

// lockNames are the mutexes of the workload.
var lockNames = []string{"locks/a", "locks/b", "locks/c", semaphore}

// locks: readers and writers share mutexes, take some slots of a semaphore or several
// mutexes at once, become writers and readers again, lock more while they hold something,
// and write under the guard of what they hold or held. Others look at the lines.
func locks(l *Load) finish {
	old := &oldLocks{}
	for _, c := range l.hire(history.Locks, mix{clients: lockClients, rate: lockTurns}) {
		k := &locker{member: member{client: c}, old: old}
		l.clients.Go(func() {
			defer k.leave()
			for k.next() {
				k.turn()
			}
		})
	}
	return l.free(history.Locks, lockNames, nil, nil)
}

// oldLocks are holds whose release was acknowledged.
type oldLocks struct {
	mu    sync.Mutex // protects holds
	holds [][]history.Lock
}

func (o *oldLocks) add(locks []history.Lock) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.holds = append(o.holds, locks)
	o.holds = o.holds[max(0, len(o.holds)-oldTokens):]
}

func (o *oldLocks) any(c *client) []history.Lock {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.holds) == 0 {
		return nil
	}
	return o.holds[c.rand.IntN(len(o.holds))]
}

// locker is a client of shared mutexes.
type locker struct {
	member
	old *oldLocks
}

// lockHolds are holds that one request was granted.
type lockHolds struct {
	holds  conclave.Holds
	locks  []history.Lock
	tenure *vigil
}

// turn is a look at a line, or one request with what is done under its holds.
func (k *locker) turn() {
	if k.chance(3) {
		k.look(lockNames[k.rand.IntN(len(lockNames))])
		return
	}
	if !k.join() {
		return
	}
	if old := k.old.any(k.client); old != nil && k.chance(8) {
		k.releaseOld(old[0])
	}
	wish := k.wish()
	h := k.acquire(k.load.stopping, lockPatience, wish)
	if h == nil {
		k.look(wish[0].Name) // who waited behind this client has to have what there is
		return
	}
	if k.chance(lockSloppy) {
		k.writeOn(h)
		return
	}
	k.work(h)
	k.release(h)
	if k.chance(2) {
		k.write(h.locks)
	}
	if old := k.old.any(k.client); old != nil && k.chance(4) {
		k.write(old)
	}
}

// wish is what a client wants next.
func (k *locker) wish() []history.Lock {
	mode := func(name string) history.Lock {
		lock := history.Lock{Name: name}
		switch {
		case name == semaphore && !k.chance(8):
			lock.Units, lock.Room = 1+k.rand.Int64N(lockSlots), lockSlots
		case !k.chance(3):
			lock.Units, lock.Upgradable = 1, k.chance(4)
		}
		return lock
	}
	order := k.rand.Perm(len(lockNames))
	if k.chance(6) {
		return []history.Lock{mode(lockNames[order[0]]), mode(lockNames[order[1]])}
	}
	return []history.Lock{mode(lockNames[order[0]])}
}

// mutex is how a part of a request is made with the SDK.
func (k *locker) mutex(lock history.Lock, opts []conclave.MutexOption) *conclave.Mutex {
	switch {
	case lock.Room > 0:
		return k.session.Semaphore(lock.Name, int(lock.Room), append(opts, conclave.Take(int(lock.Units)))...)
	case lock.Upgradable:
		opts = append(opts, conclave.Upgradable())
	case lock.Units > 0:
		opts = append(opts, conclave.Shared())
	}
	return k.session.Mutex(lock.Name, opts...)
}

// acquire asks in one of the ways of holder.acquire. It returns nil when there is no hold.
func (k *locker) acquire(ctx context.Context, patience time.Duration, wish []history.Lock) *lockHolds {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	r := k.begin(history.LocksTaken)
	r.Value, r.Lease, r.TTL, r.Locks = k.load.value(), int64(k.session.ID()), k.session.TTL(), wish
	opts, try := []conclave.MutexOption{conclave.WithPurpose(r.Value)}, false
	switch k.rand.IntN(8) {
	case 0:
		try = true
	case 1:
		var hurry context.CancelFunc
		ctx, hurry = context.WithTimeout(ctx, k.between(time.Millisecond, 40*time.Millisecond))
		defer hurry()
	case 2:
		opts = append(opts, conclave.WithWait(k.between(5*time.Millisecond, 100*time.Millisecond)))
	case 3:
		opts = append(opts, conclave.WithLockDelay(k.between(5*time.Millisecond, 300*time.Millisecond)))
	}
	var mutexes []*conclave.Mutex
	for _, lock := range wish {
		mutexes = append(mutexes, k.mutex(lock, opts[:len(opts):len(opts)]))
	}
	holds, err := k.lock(ctx, mutexes, try)
	var h *lockHolds
	if err == nil {
		r.Locks = locksOf(wish, holds)
		h = &lockHolds{holds: holds, locks: r.Locks}
		k.guardOver(h)
	}
	outcome, reason := asked(err)
	k.settle(&r, outcome, reason, err)
	if cut(ctx, outcome, reason) {
		return nil // the SDK gives the place up
	}
	k.count(err)
	if outcome == history.Unknown {
		k.leave()
	}
	return h
}

// lock locks one mutex by the call that is made for it, as programs before shared mutexes
// do, or by that for several.
func (k *locker) lock(ctx context.Context, mutexes []*conclave.Mutex, try bool) (conclave.Holds, error) {
	one, all := (*conclave.Mutex).Lock, (*conclave.Locks).Lock
	if try {
		one, all = (*conclave.Mutex).TryLock, (*conclave.Locks).TryLock
	}
	if len(mutexes) > 1 || k.chance(4) {
		return all(k.session.All(mutexes...), ctx)
	}
	hold, err := one(mutexes[0], ctx)
	return conclave.Holds{hold}, err
}

// locksOf adds what was granted to what was asked for.
func locksOf(wish []history.Lock, holds conclave.Holds) []history.Lock {
	locks := make([]history.Lock, len(wish))
	for i, lock := range wish {
		ref := holds[i].Ref()
		lock.Slot, lock.Token = int64(ref.Slot), int64(ref.Token)
		locks[i] = lock
	}
	return locks
}

// guardOver watches for the loss of holds.
func (k *locker) guardOver(h *lockHolds) { h.tenure = k.watch(h.holds.Context(), k.loss(h)) }

func (k *locker) loss(h *lockHolds) history.Record {
	r := k.begin(history.LocksLost)
	r.Locks = h.locks
	return r
}
