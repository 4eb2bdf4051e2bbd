package workload

import (
	"context"

	conclave "github.com/conclavehq/conclave/sdk"
)

// lock takes a mutex, and keeps it.
func (s *stage) lock(m *conclave.Mutex) error {
	_, err := m.Lock(s.ctx)
	return err
}

// queueUp makes a session wait for a mutex, and returns when the mutex has that many waiters.
func (s *stage) queueUp(m *conclave.Mutex, name string, waiters int) error {
	s.background(func() error { return s.lock(m) })
	return s.awaitWaiters(name, waiters)
}

func (s *stage) awaitWaiters(name string, waiters int) error {
	return s.until(func() (bool, error) {
		info, err := s.GetMutex(s.ctx, name)
		return err == nil && info.Waiting == int64(waiters), err
	})
}

// withHolds returns a session that holds n mutexes.
func (s *stage) withHolds(n int) (*conclave.Session, error) {
	session, err := s.session()
	if err != nil {
		return nil, err
	}
	return session, parallel(s.ctx, n, func(_ context.Context, i int) error { return s.lock(session.Mutex(key(i))) })
}

// revoke ends the only session with holds, and waits until they are released.
func (s *stage) revoke(session *conclave.Session) error {
	if _, err := s.RevokeLease(s.ctx, session.ID(), ""); err != nil {
		return err
	}
	return s.until(func() (bool, error) {
		held, err := length(s.Mutexes(s.ctx, ""), 1)
		return held == 0, err
	})
}

func emptyMutexList(s *stage, n int) (operation, error) {
	session, err := s.withHolds(n)
	if err != nil {
		return nil, err
	}
	return func() error {
		got, err := length(s.Mutexes(s.ctx, ""), -1)
		return expect("mutexes", got, 0, err)
	}, s.revoke(session)
}

func endWithHolds(s *stage, n int) (operation, error) {
	session, err := s.withHolds(n / 2)
	if err != nil {
		return nil, err
	}
	return func() error { return s.revoke(session) },
		s.transact(n/2, func(i int) conclave.Op { return conclave.OpPut(key(i), "", conclave.WithLease(session.ID())) })
}

func lockWithHolds(s *stage, n int) (operation, error) {
	session, err := s.withHolds(n)
	return func() error {
		return session.Mutex("another").Do(s.ctx, func(context.Context, *conclave.Hold) error { return nil })
	}, err
}

// chain makes session i hold lock i and wait for lock i-1. The operation adds the last wait, from a
// session that another one waits for, so that the node searches the whole chain for a deadlock.
func chain(s *stage, n int) (operation, error) {
	all, err := s.sessions(n + 2)
	if err != nil {
		return nil, err
	}
	if err := parallel(s.ctx, n+1, func(_ context.Context, i int) error { return s.lock(all[i].Mutex(key(i))) }); err != nil {
		return nil, err
	}
	link := func(i int) error { return s.queueUp(all[i].Mutex(key(i-1)), key(i-1), 1) }
	for i := 1; i < n; i++ {
		if err := link(i); err != nil {
			return nil, err
		}
	}
	return func() error { return link(n) }, link(n + 1)
}

// nestedSemaphore asks, from inside a contended lock, for a semaphore whose holders wait for a mutex.
func nestedSemaphore(s *stage, n int) (operation, error) {
	all, err := s.sessions(n + 3)
	if err != nil {
		return nil, err
	}
	inner, caller, follower := all[n], all[n+1], all[n+2]
	for _, m := range []*conclave.Mutex{inner.Mutex("inner"), caller.Mutex("outer")} {
		if err := s.lock(m); err != nil {
			return nil, err
		}
	}
	for _, holder := range all[:n] {
		if err := s.lock(holder.Semaphore("slots", n)); err != nil {
			return nil, err
		}
		s.background(func() error { return s.lock(holder.Mutex("inner")) })
	}
	if err := s.awaitWaiters("inner", n); err != nil {
		return nil, err
	}
	return func() error { return s.queueUp(caller.Semaphore("slots", n), "slots", 1) }, s.queueUp(follower.Mutex("outer"), "outer", 1)
}

// together returns an operation in which n new sessions call do at once.
func (s *stage) together(n int, do func(*conclave.Session) error) (operation, error) {
	all, err := s.sessions(n)
	return func() error {
		results := make(chan error, n)
		for _, session := range all {
			s.running.Go(func() { results <- do(session) })
		}
		for range n {
			if err := <-results; err != nil {
				return err
			}
		}
		return nil
	}, err
}

func takeTurns(s *stage, n int) (operation, error) {
	return s.together(n, func(session *conclave.Session) error {
		return session.Mutex("turns").Do(s.ctx, func(context.Context, *conclave.Hold) error { return nil })
	})
}

func takeReadLocks(s *stage, n int) (operation, error) {
	return s.together(n, func(session *conclave.Session) error { return s.lock(session.Mutex("read", conclave.Shared())) })
}

func enterBarrier(s *stage, n int) (operation, error) {
	return s.together(n, func(session *conclave.Session) error {
		_, err := session.Barrier("barrier", n).Enter(s.ctx)
		return err
	})
}
