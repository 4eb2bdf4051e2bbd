package database

import (
	"bytes"
	"fmt"
	"regexp"
	"syscall"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/format/restored"
	conclave "github.com/conclavehq/conclave/sdk"
	"github.com/conclavehq/conclave/test/rig/profile"
)

// A former holder's new transaction queues behind the successor's Advance, and then fails. It
// begins while the holder is current, so only the database can reject it.
func checkDoesNotOvertake(s *scene) {
	token := s.lock()
	s.do(begin, commit)
	earlier := s.checked()
	advanced := make(chan error, 1)
	go func() { advanced <- s.advanceTo(token + 1) }()
	s.db.awaitWaiting(s, 1)
	s.w.send(s, begin)
	s.db.awaitWaiting(s, 2)
	s.breakLock()
	testkit.Must(s, earlier.Commit())
	testkit.Must(s, <-advanced)
	s.w.receive(s).fails(s, "stale")
	s.wantRow(s.id(), "default", token+1)
}

// A stream of overlapping transactions cannot starve Advance.
func advanceIsNotOvertaken(s *scene) {
	testkit.Must(s, s.advanceTo(1))
	earlier, later := s.checked(), s.transaction()
	token := s.lock()
	s.w.send(s, begin)
	s.db.awaitWaiting(s, 1)
	var seen int64
	checked := make(chan error, 1)
	go func() {
		var err error
		seen, err = s.check(later)
		checked <- err
	}()
	s.db.awaitWaiting(s, 2)
	testkit.Must(s, earlier.Commit())
	testkit.Must(s, <-checked)
	if seen != token {
		s.Fatalf("a later check saw token %d, want %d", seen, token)
	}
	testkit.Must(s, later.Commit())
	s.w.receive(s).value(s)
	s.do(commit)
}

// The database ends the transaction of a stopped process after the TTL.
func frozenHolder(s *scene) {
	token := parse(s, s.do(lock(s.name, 3*time.Second)))
	s.do(begin, add)
	testkit.Must(s, s.w.process.Signal(syscall.SIGSTOP))
	began := time.Now()
	testkit.Must(s, s.advanceTo(token+1))
	if took := time.Since(began); took > 20*time.Second {
		s.Errorf("the successor waited for %v", took)
	}
	testkit.Must(s, s.w.process.Signal(syscall.SIGCONT))
	// The hold is lost and the connection is closed, so the fence may report either.
	if res := s.try(commit); res.Kind != "stale" {
		res.fails(s, "")
	}
	s.wantCounter(0)
}

func idleTimeoutIsRestored(s *scene) {
	timeout := map[*server]string{mariadb: "idle_transaction_timeout", mysql84: "wait_timeout"}[s.db.server]
	show := statement(pick(s.db.server, "SHOW idle_in_transaction_session_timeout",
		"SELECT CONCAT(@@"+timeout+", ' ', IF(@@autocommit, 'ON', 'OFF'))"))
	s.do(statement(pick(s.db.server, "SET idle_in_transaction_session_timeout = '777s'", "SET "+timeout+" = 777")))
	before := s.do(show)
	wantRestored := func(after string) {
		s.Helper()
		if got := s.do(show); got != before {
			s.Fatalf("after %s, the connection's settings are %q, want %q", after, got, before)
		}
	}
	s.lock()
	if got, want := s.do(begin, show), pick(s.db.server, "2min", "120 OFF"); got != want {
		s.Fatalf("inside the transaction, the settings are %q, want %q", got, want)
	}
	s.do(commit)
	wantRestored("a commit")
	s.do(begin)
	s.try(rollback).fails(s, "", "rolled back")
	wantRestored("a rollback")
	testkit.Must(s, s.advanceTo(1<<52))
	s.try(begin).fails(s, "origin")
	wantRestored("a rejection")
}

func (s *scene) useRepeatableRead() {
	if s.db.server == mysql84 {
		return // it is the default
	}
	s.do(statement(pick(s.db.server, "SET default_transaction_isolation = 'repeatable read'",
		"SET SESSION tx_isolation = 'REPEATABLE-READ', innodb_snapshot_isolation = ON")))
}

// The first read sees what the predecessor commits while Advance waits.
//
// Promise R8.
func snapshotFollowsAdvance(s *scene) {
	s.useRepeatableRead()
	testkit.Must(s, s.advanceTo(1))
	earlier := s.checked()
	_, err := earlier.Exec(add.Text)
	testkit.Must(s, err)
	s.lock()
	s.w.send(s, begin)
	s.db.awaitWaiting(s, 1)
	testkit.Must(s, earlier.Commit())
	s.w.receive(s).value(s)
	if got := s.do(read); got != "1" {
		s.Fatalf("the first read returned %s, want 1", got)
	}
	s.do(commit)
}

// reset runs the statement that an origin error names.
func (s *scene) reset(rejected response) {
	s.Helper()
	s.db.exec(s, regexp.MustCompile(`DELETE FROM conclave_fence WHERE id = -?\d+`).FindString(rejected.Error))
}

func recreatedNamespace(s *scene) {
	create := func() string {
		created, err := s.cluster.Root.CreateNamespace(s.Context(), s.name)
		testkit.Must(s, err)
		s.reopen(func(r *request) { r.Namespace = s.name })
		return created.Address()
	}
	first := create()
	token := s.lock()
	s.do(begin, commit, unlock)
	testkit.Must(s, s.cluster.Root.DeleteNamespace(s.Context(), s.name))
	second := create()
	s.do(lock(unique(), longTTL), unlock) // makes the next token higher in any case
	higher := s.lock()
	rejected := s.try(begin)
	rejected.fails(s, "origin", first, second)
	s.wantRow(s.id(), first, token)
	s.reset(rejected)
	s.do(begin, commit)
	s.wantRow(s.id(), second, higher)
}

func tokenAfterRestore(s *scene) {
	var backup bytes.Buffer
	testkit.Must(s, s.cluster.Root.BackupNamespace(s.Context(), &backup, 0, nil))
	target, err := s.cluster.Dial(s.Context(), profile.ClientPort, profile.Root(), conclave.WithNamespace(s.name))
	testkit.Must(s, err)
	defer target.Close()
	_, err = target.RestoreNamespace(s.Context(), &backup, restored.DefaultBump)
	testkit.Must(s, err)
	s.reopen(func(r *request) { r.Namespace = s.name })
	token := s.lock()
	s.do(begin, add, commit)
	if got := s.db.number(s, fmt.Sprint("SELECT token FROM conclave_fence WHERE id = ", s.id())); got != token || token < 1e15 {
		s.Fatalf("the row has token %d, and the hold %d; want the same, above 10^15", got, token)
	}
}

// If the fence ran the block again, the worker would respond from there instead of failing.
func serializationFailure(s *scene) {
	if s.db.server == mysql84 {
		s.Skip("does not apply: MySQL does not detect the conflict")
	}
	s.useRepeatableRead()
	s.lock()
	s.do(begin, read)
	s.db.exec(s, add.Text)
	conflicting := add
	conflicting.Escape = true
	s.try(conflicting).fails(s, "", pick(s.db.server, "could not serialize", "Record has changed"))
	s.do(begin, add, commit)
	s.wantCounter(2)
}

// An earlier cluster has left a higher token under the same origin.
func newCluster(s *scene) {
	testkit.Must(s, s.advanceTo(1<<52))
	token := s.lock()
	rejected := s.try(begin)
	rejected.fails(s, "origin", fmt.Sprint(token), fmt.Sprint(1<<52))
	s.wantRow(s.id(), "default", 1<<52)
	s.reset(rejected)
	s.do(begin, commit)
	s.wantRow(s.id(), "default", token)
}

func sharedHolds(s *scene) {
	for _, kind := range []string{"shared", "semaphore"} {
		r := lock(s.name+kind, longTTL)
		r.Kind = kind
		s.do(r)
		s.try(begin).fails(s, "", "only an exclusive hold or a term")
	}
}
