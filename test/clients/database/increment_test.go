package database

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/launch"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// method is a way to protect the counter.
type method string

const (
	fenced method = "fence"
	// noToken relies on the lock alone.
	noToken method = "no token"
	// tokenWithWrite makes the write fail if an earlier one had a higher token.
	tokenWithWrite method = "token with each write"
	// plainSelect records the token first, but checks it without a lock.
	plainSelect method = "plain select"
)

// Go, Python and TypeScript workers increment one row while holders are paused and broken, leaders
// are killed, and the cluster is restored.
//
// Promises R2 and R8.
func TestNoUpdateIsLost(t *testing.T) {
	t.Parallel()
	for _, s := range servers {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			if losses := increment(t, s, fenced, mainDrivers); len(losses) > 0 {
				t.Errorf("%s: updates were lost: %v", testtier.ViolationMark, losses)
			}
		})
	}
}

// The same test detects each weaker method, at every one of its faults.
func TestWeakerMethodsLoseUpdates(t *testing.T) {
	testtier.Full(t)
	for m, s := range map[method]*server{noToken: postgres, tokenWithWrite: postgres, plainSelect: mariadb} {
		t.Run(s.name+"/"+string(m), func(t *testing.T) {
			t.Parallel()
			losses := increment(t, s, m, mainDrivers)
			for i, f := range schedule {
				if losses[faultName(i, f)] == 0 {
					t.Errorf("no update was lost at %s", faultName(i, f))
				}
			}
		})
	}
}

func faultName(i int, f fault) string { return fmt.Sprintf("fault %d (%s)", i, f) }

const counterLock = "counter"

// workload is one run of the increment test.
type workload struct {
	*testing.T
	method  method
	cluster *profile.Cluster
	db      *schema
	workers []*worker
	// backup is taken at the start, so the restore returns to tokens that have been used since.
	backup       string
	acknowledged atomic.Int64
}

// increment returns the number of lost updates for each phase that lost any. It uses the three drivers of the server.
func increment(t *testing.T, s *server, m method, drivers []driver) map[string]int64 {
	l := &workload{T: t, method: m, db: newSchema(t, s), cluster: profile.ForTest(t, profile.Config{Binary: conclaveBinary(t)})}
	l.db.exec(t, "CREATE TABLE ledger (n bigint NOT NULL)")
	l.db.exec(t, "CREATE TABLE recorded (token bigint NOT NULL)")
	l.db.exec(t, "INSERT INTO recorded VALUES (0)")
	for _, d := range drivers {
		if d.server == s {
			w := startWorker(t, l.cluster, d)
			w.do(t, w.opening(l.db))
			l.workers = append(l.workers, w)
		}
	}
	l.takeBackup()

	losses, lost := make(map[string]int64), int64(0)
	began := time.Now()
	count := func(phase string) {
		t.Logf("%s ended after %.1f s", phase, time.Since(began).Seconds())
		// The ledger has a row for each committed increment, also if its response was lost.
		if now := l.db.number(t, "SELECT (SELECT count(*) FROM ledger) - n FROM counter"); now != lost {
			losses[phase], lost = now-lost, now
		}
	}
	for i, f := range schedule {
		l.handOver(l.workers[i%3], l.workers[(i+1+i/3%2)%3], f)
		count(faultName(i, f))
		l.contend()
		count("contention after " + faultName(i, f))
	}
	committed := l.db.number(t, "SELECT count(*) FROM ledger")
	t.Logf("%d of %d committed increments were lost", lost, committed)
	if acknowledged := l.acknowledged.Load(); committed < acknowledged || acknowledged < int64(2*len(schedule)) {
		t.Errorf("%d increments were acknowledged, and %d committed", acknowledged, committed)
	}
	if highest := l.db.number(t, "SELECT token FROM counter"); highest < 1e15 {
		t.Errorf("the last token is %d, which is not from after the restore", highest)
	}
	return losses
}

// handOver injects a fault between a holder's read and its write. The holder then writes as late as
// the database allows: after its successor's read, or while the fence delays that read.
func (l *workload) handOver(holder, successor *worker, f fault) {
	ttl := longTTL
	if f == pause {
		ttl = 2 * time.Second
	}
	former := l.mustEnter(holder, ttl)
	resume := l.inject(f, former)

	var next *attempt
	var done atomic.Bool
	var entering sync.WaitGroup
	defer entering.Wait()
	entering.Go(func() {
		defer done.Store(true)
		next = l.mustEnter(successor, longTTL)
	})
	if !testkit.Poll(launch.Patience, func() bool { return done.Load() || f != pause && l.db.waiting(l) > 0 }) {
		l.Fatalf("%s: the successor neither reads nor waits", f)
	}
	resume()
	former.finish()
	if entering.Wait(); next == nil || !next.finish() {
		l.Fatalf("%s: the successor %s did not commit", f, successor.driver)
	}
}

// contend lets all workers compete. Half of the holds are broken, before or after their read.
func (l *workload) contend() {
	var workers sync.WaitGroup
	for _, w := range l.workers {
		workers.Go(func() {
			for range 2 {
				a, step := l.acquire(w, longTTL), rand.N(4)
				if a == nil {
					continue
				}
				if step == 0 {
					l.breakHold(a)
				}
				if !a.read() {
					continue
				}
				if step == 1 {
					l.breakHold(a)
				}
				a.finish()
			}
		})
	}
	workers.Wait()
}

// attempt is one increment by the holder of a token.
type attempt struct {
	*workload
	w     *worker
	token conclave.Token
	// seen is the counter's value, once open is set.
	seen int64
	open bool
}

// mustEnter repeats an attempt until it has read, because a session may not survive a fault.
func (l *workload) mustEnter(w *worker, ttl time.Duration) (a *attempt) {
	if !testkit.Poll(launch.Patience, func() bool { a = l.acquire(w, ttl); return a != nil && a.read() }) {
		l.Fatalf("%s cannot read the counter", w.driver)
	}
	return a
}

func (l *workload) acquire(w *worker, ttl time.Duration) *attempt {
	res := w.try(l, lock(counterLock, ttl))
	if res.Error != "" {
		l.Logf("%s cannot lock: %s", w.driver, res.Error)
		return nil
	}
	return &attempt{workload: l, w: w, token: conclave.Token(parse(l, res.Value))}
}

// step runs a request. If that fails, it ends the attempt.
func (a *attempt) step(r request) (value string, ok bool) {
	res := a.w.try(a, r)
	if res.Error == "" {
		return res.Value, true
	}
	a.end()
	switch res.Kind {
	case "origin":
		a.Errorf("%s: %s", a.w.driver, res.Error)
	case "": // the idle timeout has closed the connection
		a.Logf("%s reconnects: %s", a.w.driver, res.Error)
		a.w.do(a, a.w.opening(a.db))
	}
	return "", false
}

func (a *attempt) end() {
	if a.open {
		a.w.try(a, rollback)
	}
	a.w.try(a, unlock) // fails if the hold was lost
}

func (a *attempt) read() (ok bool) {
	if a.method == plainSelect {
		a.w.do(a, statement("UPDATE recorded SET token = GREATEST(token, ", a.token, ")"))
	}
	if _, a.open = a.step(request{Op: "begin", Unfenced: a.method != fenced}); !a.open {
		return false
	}
	if a.method == plainSelect && a.w.do(a, statement("SELECT token FROM recorded")) != a.token.String() {
		a.end()
		return false
	}
	value, ok := a.step(read)
	if ok {
		a.seen = parse(a, value)
	}
	return ok
}

// finish writes, commits and unlocks. It reports whether the increment was acknowledged.
func (a *attempt) finish() bool {
	write := fmt.Sprintf("UPDATE counter SET n = %d, token = %d", a.seen+1, a.token)
	if a.method == tokenWithWrite {
		write += fmt.Sprintf(" WHERE token <= %d", a.token)
	}
	if _, ok := a.step(statement(write)); !ok {
		return false
	}
	written, ok := a.step(statement("SELECT token FROM counter"))
	if !ok {
		return false
	}
	if written != a.token.String() {
		a.end()
		return false
	}
	if _, ok := a.step(statement("INSERT INTO ledger VALUES (", a.seen+1, ")")); !ok {
		return false
	}
	a.open = false
	if _, ok := a.step(commit); !ok {
		return false
	}
	a.acknowledged.Add(1)
	a.end()
	return true
}
