package database

import (
	"fmt"
	"strings"
	"time"

	"github.com/conclavehq/conclave/internal/dev/testkit"
)

func commitAndRollback(s *scene) {
	token := s.lock()
	s.do(begin, add, commit, begin, add)
	s.try(rollback).fails(s, "", "rolled back")
	s.do(begin, add, commit)
	s.wantCounter(2)
	s.wantRow(s.id(), "default", token)
}

// All clients derive the same key, and a name is never part of a statement.
func names(s *scene) {
	if s.db.server != postgres {
		s.do(statement("SET sql_mode = 'STRICT_ALL_TABLES,NO_BACKSLASH_ESCAPES'"))
	}
	for _, kind := range []string{"mutex", "election"} {
		r := lock(s.name+` \'"); -- */ %s ? $1 é🔒`, longTTL)
		r.Kind = kind
		token, id := parse(s, s.do(r)), fenceID(kind, r.Name)
		s.do(begin, commit)
		s.wantRow(id, "default", token)
		var stored string
		testkit.Must(s, s.db.QueryRow(fmt.Sprint("SELECT name FROM conclave_fence WHERE id = ", id)).Scan(&stored))
		if stored != r.Name {
			s.Errorf("the row has the name %q, want %q", stored, r.Name)
		}
	}
}

// A holder's first transactions share one Advance, and do not block each other.
func overlappingTransactions(s *scene) {
	s.lock()
	// Without its row, the table is like that of a second database.
	for range 5 {
		s.do(request{Op: "overlap"})
		s.db.exec(s, "DELETE FROM conclave_fence")
	}
}

func deletedRow(s *scene) {
	token := s.lock()
	s.do(begin, commit)
	s.db.exec(s, "DELETE FROM conclave_fence")
	s.do(begin, commit)
	s.wantRow(s.id(), "default", token)

	// A holder that is broken while its check waits must not create the row again.
	deleting := s.transaction()
	_, err := deleting.Exec("DELETE FROM conclave_fence")
	testkit.Must(s, err)
	s.w.send(s, begin)
	s.db.awaitWaiting(s, 1)
	s.breakLock()
	testkit.Must(s, deleting.Commit())
	s.w.receive(s).fails(s, "stale")
	if n := s.db.number(s, "SELECT count(*) FROM conclave_fence"); n != 0 {
		s.Fatal("a former holder has recorded its token")
	}
}

// One hold fences two tables: the connection switches to another schema.
func secondDatabase(s *scene) {
	token := s.lock()
	s.do(begin, commit)
	s.db.exec(s, "CREATE SCHEMA "+s.name)
	s.db.exec(s, fmt.Sprintf(pick(s.db.server, "CREATE TABLE %s.conclave_fence (LIKE conclave_fence INCLUDING ALL)",
		"CREATE TABLE %s.conclave_fence LIKE conclave_fence"), s.name))
	s.do(statement(pick(s.db.server, "SET search_path = ", "USE "), s.name), begin, commit)
	if got := s.db.number(s, "SELECT token FROM "+s.name+".conclave_fence"); got != token {
		s.Fatalf("the second table has token %d, want %d", got, token)
	}
}

func missingTable(s *scene) {
	s.db.exec(s, "DROP TABLE conclave_fence")
	s.lock()
	s.try(begin).fails(s, "", "conclave_fence", "exist")
	s.db.createFence(s)
	s.do(begin, add, commit)
	s.wantCounter(1)
}

func wrongDialect(s *scene) {
	if s.w.language == "java" {
		s.Skip("does not apply: the fence asks the driver for the dialect")
	}
	for _, dialect := range []string{pick(s.db.server, "mysql", "postgres"), "sqlite"} {
		s.reopen(func(r *request) { r.Dialect = dialect })
		s.do(lock(s.name+dialect, longTTL))
		s.try(begin).fails(s, "", "dialect")
	}
}

func endedHold(s *scene) {
	s.lock()
	s.do(begin, commit, unlock)
	s.try(begin).fails(s, map[string]string{"go": "stale", "java": "stale"}[s.w.language])

	// Whether or not the holder has noticed the break, it cannot lower its successor's token.
	token := s.lock()
	s.breakLock()
	testkit.Must(s, s.advanceTo(token+1))
	s.try(begin).fails(s, "stale")
	s.wantRow(s.id(), "default", token+1)
}

// A commit would be followed by the lock's error, which invites a retry.
func knownLoss(s *scene) {
	s.lock()
	s.do(begin, add)
	s.breakLock()
	s.do(request{Op: "await loss"})
	s.try(commit).fails(s, "stale")
	s.wantCounter(0)
}

// The fence neither commits nor rolls back a transaction that it did not begin.
func openTransaction(s *scene) {
	if s.w.pooled() {
		s.Skip("does not apply: the fence takes an idle connection from the pool")
	}
	s.lock()
	for n := range int64(2) { // before and after Advance
		s.do(request{Op: "begin", Unfenced: true}, add)
		s.try(begin).fails(s, "", "already in a transaction")
		s.wantCounter(n)
		s.do(commit)
		s.wantCounter(n + 1)
		s.do(begin, commit)
	}
}

// If two blocks shared a transaction, the commit of one would leave the other unfenced.
func sharedConnection(s *scene) {
	if s.w.pooled() {
		s.Skip("does not apply: each transaction has its own connection")
	}
	if s.w.language == "java" {
		s.Skip("does not apply: FenceTest covers the threads of a JDBC connection")
	}
	s.lock()
	for range 2 { // before and after Advance
		if begun := s.do(request{Op: "compete"}); begun != "1" {
			s.Fatalf("%s blocks ran on one connection at once, want 1", begun)
		}
	}
}

// The statements after an early commit have no fence, so the block must not succeed.
func commitInside(s *scene) {
	s.lock()
	s.do(begin, statement(pick(s.db.server, "COMMIT", "CREATE TABLE implicit_commit (n int)")))
	if s.db.server != postgres || s.w.style == "psycopg" || s.w.language == "java" { // the others are now in autocommit mode
		s.do(add)
	}
	s.try(commit).fails(s, "", "inside its")
	s.wantCounter(0)
	s.do(begin, add, commit)
	s.wantCounter(1)
}

// Work that outlives its block, such as a branch of a rejected Promise.all, must not write unfenced.
func statementAfter(s *scene) {
	if s.w.style == "aio-asyncpg" {
		s.Skip("does not apply: the block's own task keeps the connection")
	}
	s.lock()
	for _, end := range []request{commit, rollback} {
		s.do(begin)
		s.try(end)
		s.try(request{Op: "late", Text: add.Text}).fails(s, "")
	}
	s.wantCounter(0)
}

// The pool would run the statement on another connection, without a fence.
func poolInside(s *scene) {
	if s.w.language != "typescript" || !s.w.pooled() {
		s.Skip("does not apply: only TypeScript's fence knows the callback that uses a pool")
	}
	s.lock()
	s.do(begin)
	const want = "InvalidArgumentError: `pool` is not fenced; use the callback's `tx`"
	if got := s.do(request{Op: "bypass", Text: add.Text}); got != want {
		s.Fatalf("the pool's methods fail with %q, want %q", got, want)
	}
	s.do(commit, add)
	s.wantCounter(1)
}

func preparedStatementAfter(s *scene) {
	if s.w.language != "typescript" || s.db.server == postgres {
		s.Skip("does not apply: only mysql2 and mariadb return statements that the fence must end")
	}
	s.lock()
	execute := request{Op: "execute"}
	for _, end := range []request{commit, rollback} {
		// mysql2 3.11 would take the closed statement from its cache.
		s.do(begin, request{Op: "prepare", Text: add.Text + " -- " + end.Op}, execute)
		s.try(end)
		s.try(execute).fails(s, "", "has ended")
		s.do(request{Op: "close"})
	}
	s.wantCounter(1)
}

// PostgreSQL turns the COMMIT of an aborted transaction into a rollback without an error.
func ignoredError(s *scene) {
	s.lock()
	s.do(begin, add)
	s.try(statement("SELECT missing FROM counter")).fails(s, "")
	if failed := s.try(commit).Error != ""; failed != (s.db.server == postgres) {
		s.Fatalf("the commit failed: %t", failed)
	}
	s.wantCounter(pick[int64](s.db.server, 0, 1))
}

// The loss of a hold cancels its block in the same way.
func canceledTask(s *scene) {
	if !strings.HasPrefix(s.w.style, "aio-") {
		s.Skip("does not apply: only asyncio cancels a running statement")
	}
	token, began := s.lock(), time.Now()
	s.try(request{Op: "cancel", Text: pick(s.db.server, "SELECT pg_sleep(1)", "SELECT SLEEP(1)")}).fails(s, "", "TimeoutError")
	testkit.Must(s, s.advanceTo(token))
	if time.Since(began) > longTTL/2 {
		s.Error("the transaction stayed open until its idle timeout")
	}
	s.wantCounter(0)
}

// The timeout closes the connection of a process that is running, which must survive that.
func idleBlock(s *scene) {
	s.reopen(func(r *request) { r.Idle = time.Second.Milliseconds() })
	token := s.lock()
	s.do(begin)
	testkit.Must(s, s.advanceTo(token))
	s.try(commit).fails(s, "")
	if s.w.pooled() {
		s.do(begin, commit)
	}
}

// A plain with statement on an asyncio connection would never await the fence's statements.
func wrongWith(s *scene) {
	if s.w.language != "python" {
		s.Skip("does not apply: only Python has two kinds of block")
	}
	s.lock()
	s.try(request{Op: "begin", Kind: "wrong with"}).fails(s, "", "with` for a")
}

func wrongConnection(s *scene) {
	driver, _, _ := strings.Cut(s.w.style, " ")
	wrong, ok := map[string]struct{ style, message string }{
		"psycopg":      {"psycopg pool", "take a connection"},
		"aio-asyncpg":  {"aio-asyncpg pool", "take a connection"},
		"aio-aiomysql": {"aio-aiomysql pool", "take a connection"},
		"pg":           {"pg wrapped-pool", "not a single connection"},
		"mysql2":       {"mysql2 callbacks", "mysql2/promise"},
	}[driver]
	if !ok {
		s.Skip("does not apply: the driver has no unsuitable pool")
	}
	s.reopen(func(r *request) { r.Style = wrong.style })
	s.lock()
	s.try(begin).fails(s, "", wrong.message)
}
