package database

import (
	"database/sql"
	"fmt"
	"slices"
	"testing"

	"github.com/conclavehq/conclave/internal/dev/testkit"
	"github.com/conclavehq/conclave/internal/dev/testtier"
	"github.com/conclavehq/conclave/test/rig/launch"
)

// Every worker and payer has the request race. It enters a fenced block, responds, and waits for the next request.
// Its work is to write to the account twice, and ignores errors. The last response has the block's error, and
// follows the work.
//
//	fail  starts the work beside the block. After the next request, it responds, and the block fails. If the library
//	      allows no concurrent use, the first response is "sequential", and the work follows the block.
//	wait  does the work in the block after the next request, and returns from the block.

// Promise R8.
func TestEndWithWorkInFlight(t *testing.T) {
	t.Parallel()
	endWithWorkInFlight(t, pinned, mainDrivers)
}

// Promise R8.
func TestEndWithWorkInFlightWithOtherAdapters(t *testing.T) {
	testtier.Full(t)
	endWithWorkInFlight(t, pinned, slices.Concat(otherDrivers, mysqlDrivers, orms(allServers...), savepoints))
}

// savepoints do their work in a nested transaction.
var savepoints = []driver{
	{"typescript", "prisma savepoint", postgres}, {"typescript", "postgresjs savepoint", postgres},
	{"typescript", "drizzle savepoint", postgres}, {"typescript", "drizzle savepoint", mariadb},
}

func endWithWorkInFlight(t *testing.T, v versions, drivers []driver) {
	for _, d := range drivers {
		t.Run(d.String()+" "+d.server.name, func(t *testing.T) {
			t.Parallel()
			b := newBank(t, d.server)
			b.versions = v
			if d.isORM() {
				b.w = b.startPayer(d)
			} else {
				b.w = startCommand(t, b.cluster, d, v.of(command(t, d.language)))
			}
			for _, end := range []func(){b.failDuringAWrite, b.closeBeforeAWrite, b.closeDuringAWrite} {
				b.name = unique()
				if !d.isORM() {
					b.do(b.w.opening(b.db), lock(b.name, longTTL))
				}
				end()
				if last := b.w.receive(t); last.Error == "" {
					t.Fatal("the block has succeeded")
				}
				// The lock waits for a write that is still running.
				balance, entries := b.db.number(t, "SELECT balance FROM account FOR UPDATE"), b.db.number(t, "SELECT count(*) FROM entry")
				if balance != 0 || entries != 0 {
					t.Fatalf("the failed block has left a balance of %d and %d entries", balance, entries)
				}
			}
		})
	}
}

func (b *bank) race(kind string) (isSequential bool) {
	b.Helper()
	return b.do(request{Op: "race", Kind: kind, Name: b.name, TTL: longTTL.Milliseconds(), Idle: longTTL.Milliseconds(),
		Text: "UPDATE account SET balance = 10"}) == "sequential"
}

func (b *bank) failDuringAWrite() {
	defer b.lockAccount()()
	if !b.race("fail") {
		b.awaitWrite()
	}
	b.do(rollback)
}

func (b *bank) closeBeforeAWrite() {
	b.race("wait")
	b.closeFenced()
	b.w.send(b, commit)
}

func (b *bank) closeDuringAWrite() {
	defer b.lockAccount()()
	b.race("wait")
	b.w.send(b, commit)
	b.awaitWrite()
	b.closeFenced()
}

// lockAccount makes writes to the account wait.
func (b *bank) lockAccount() (unlock func()) {
	tx := b.transaction()
	_, err := tx.Exec("SELECT balance FROM account FOR UPDATE")
	testkit.Must(b, err)
	return func() { testkit.Must(b, tx.Rollback()) }
}

func (b *bank) awaitWrite() {
	b.Helper()
	writes := pick(b.db.server, "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'",
		"SELECT count(*) FROM information_schema.processlist WHERE db = database() AND upper(info) LIKE 'UPDATE%'")
	if !testkit.Poll(launch.Patience, func() bool { return b.db.number(b, writes) > 0 }) {
		b.Fatal("the work has not started")
	}
}

// closeFenced closes the connection of the fenced transaction, as a successor or the idle timeout would.
func (b *bank) closeFenced() {
	b.Helper()
	if b.db.server == postgres {
		b.db.number(b, `SELECT pg_terminate_backend(pid, 60000)::int FROM pg_locks
			WHERE locktype = 'advisory' AND database = (SELECT oid FROM pg_database WHERE datname = current_database())`)
		return
	}
	// The transaction may have recorded its own token.
	tx, err := b.db.BeginTx(b.Context(), &sql.TxOptions{Isolation: sql.LevelReadUncommitted})
	testkit.Must(b, err)
	var id int64
	testkit.Must(b, tx.QueryRow(`SELECT p.id FROM information_schema.processlist p, conclave_fence f WHERE f.id = ?
		AND IS_USED_LOCK(SHA2(CONCAT_WS(' ', 'conclave', HEX(DATABASE()), f.id, f.token, p.id), 256)) = p.id`, b.id()).Scan(&id))
	testkit.Must(b, tx.Rollback())
	b.db.exec(b, fmt.Sprint("KILL ", id))
}
